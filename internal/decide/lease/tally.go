package lease

// Tally counts the votes of Nodes nodes on one question. Those that have not voted are Outstanding.
type Tally struct {
	Nodes, Granted, Refused int
	Failed                  int // These nodes did not answer, or answered with an error.
}

// Quorum returns how many grants win.
func (t Tally) Quorum() int { return Quorum(t.Nodes) }

// Outstanding returns how many nodes have not voted.
func (t Tally) Outstanding() int { return t.Nodes - t.Granted - t.Refused - t.Failed }

// CannotWin reports whether no quorum can grant, whatever the others say.
func (t Tally) CannotWin() bool { return t.Granted+t.Outstanding() < t.Quorum() }

// Denied reports whether so many nodes refused that no quorum can grant.
func (t Tally) Denied() bool { return t.Refused > t.Nodes-t.Quorum() }

// Unavailable reports whether so many nodes failed that no quorum can grant.
func (t Tally) Unavailable() bool { return t.Failed > t.Nodes-t.Quorum() }

// MayBeUnavailable reports whether some nodes have failed, and the tally is Unavailable or may still be.
func (t Tally) MayBeUnavailable() bool {
	return t.Failed > 0 && t.Failed+t.Outstanding() > t.Nodes-t.Quorum()
}

// Split reports whether exactly a quorum granted or refused, and the outcome is open.
func (t Tally) Split() bool {
	return t.Granted+t.Refused == t.Quorum() && !t.Certain()
}

// Certain reports whether a quorum granted, or it is known why none can: a mixture of refused and
// failed votes waits for the last vote, for the caller does different things depending on which of
// them prevails.
func (t Tally) Certain() bool {
	return t.Granted >= t.Quorum() || t.Denied() || t.Unavailable() || t.Outstanding() == 0
}

// Heard reports whether a quorum has granted or refused, or it is known that none will.
func (t Tally) Heard() bool { return t.Granted+t.Refused >= t.Quorum() || t.Unavailable() }

// Worse reports whether t is further from winning than u, which is the tally of another list. The
// worse one can speak for both: it wins only if both do, and it fails as soon as either does.
func (t Tally) Worse(u Tally) bool {
	for _, bad := range [...]func(Tally) bool{Tally.Unavailable, Tally.Denied, Tally.CannotWin, Tally.MayBeUnavailable, Tally.lacksQuorum} {
		if bad(t) != bad(u) {
			return bad(t)
		}
	}
	return t.Outstanding() > u.Outstanding()
}

func (t Tally) lacksQuorum() bool { return t.Granted < t.Quorum() }
