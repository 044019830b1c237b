package admin

import "github.com/redquorum/go-redlock/internal/node/survey"

func init() { maxListed = 2000 } // fewer than a test can make

// JudgeRoster returns what Check makes of a roster.
func JudgeRoster(r survey.Roster, guarded bool) (_ []Member, _ []Finding, fragile bool) {
	c := newCrew("node", r, guarded)
	return c.members, c.findings(), c.fragile()
}
