package redlock

// Renewed is the former name of [RenewDone].
//
// Deprecated: Use [RenewDone].
type Renewed = RenewDone

// Released is the former name of [ReleaseDone].
//
// Deprecated: Use [ReleaseDone].
type Released = ReleaseDone

// Reclaimed is the former name of [CleanedUp].
//
// Deprecated: Use [CleanedUp]. The field Undone is now Deleted.
type Reclaimed = CleanedUp

// NodeVote is the former name of the elements of an event's Votes.
//
// Deprecated: Use [NodeError]. The field Node is now Addr.
type NodeVote = NodeError //nolint:errname // Existing programs use this name.
