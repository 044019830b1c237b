// Package ruletest contains only tests. They feed the metrics of real Lockers into Prometheus's own
// query engine, and check the alert rules and the dashboard of redlockprom against them. The
// package is a separate module, so that users of redlockprom do not depend on the Prometheus
// server.
package ruletest
