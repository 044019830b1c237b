package exporter

import (
	"slices"

	"github.com/redquorum/go-redlock/redlock/admin"
)

// The text of check and the status page both draw their conclusions here, so that they agree.

// Unjudged reports whether a verdict on exclusion is unknown, and people must be told so. A node that is
// down leaves these verdicts unknown too, but that is an error already. It gets no second remark, unless
// another node hides its INFO. The loss of a server does not count, because "unknown" is the best answer
// to that for any setup with replicas.
func Unjudged(r *admin.Report) bool {
	var down, hidesInfo bool
	for i := range r.Findings {
		if f := &r.Findings[i]; f.List != admin.ListPrevious { // During a move, the verdict is about the new list only.
			down, hidesInfo = down || f.Kind == admin.FindingUnreachable, hidesInfo || f.What == "info"
		}
	}
	v := &r.Verdict
	return (hidesInfo || !down) && slices.Contains([]admin.Survival{v.Restart, v.Failover, v.Flush, v.FullMemory}, admin.SurvivalUnknown)
}

// bypassesSentinels ignores the previous list, because a move is one way to leave such an address.
func bypassesSentinels(f admin.Finding) bool {
	return f.What == "sentinels" && f.List != admin.ListPrevious
}

// FailoverRemark returns what people must read beside a yes for failovers, or nothing.
func FailoverRemark(v *admin.Verdict, findings []admin.Finding) string {
	switch {
	case v.Failover == admin.SurvivalYes && slices.ContainsFunc(findings, bypassesSentinels):
		return " (only if the address never leads to a replaced master: use the Sentinels' URL)"
	case v.NoReplicas:
		return " (no node has a replica)"
	}
	return ""
}
