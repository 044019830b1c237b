package pool

// Sick is the former name of [Failed].
//
// Deprecated: Use [Failed].
const Sick = Failed

// Well is the former name of [Connected].
//
// Deprecated: Use [Connected].
const Well = Connected
