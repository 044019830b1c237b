package settings

import (
	"os"

	"github.com/redquorum/go-redlock/internal/config"
)

// ChoiceOfVariable returns what REDLOCK_NO_GUARD chooses. It is the one variable that every constructor
// reads, so that a test needs no change to the program. A malformed value leaves the guard on.
func ChoiceOfVariable() config.GuardChoice {
	if off, _ := parseBool(os.Getenv(Variable(NoGuard))); off {
		return config.OffByVariable
	}
	return config.DefaultGuard
}

// choice returns what the flags and variables choose for the current list.
func (s *Source) choice() config.GuardChoice {
	switch {
	case s.Has(RestartGuard), s.Has(FailoverGuard):
		return config.ExplicitGuard
	case !s.isOn(NoGuard):
		return config.DefaultGuard
	case s.isFlag(NoGuard):
		return config.OffByOption
	}
	return config.OffByVariable
}

// ApplyPreviousGuards turns the guards of the current list into those of the previous one. Each stays
// as it is, unless its companion is given. An empty companion stands for a setting that the earlier
// processes lack, so it can leave them the default guard.
func (s *Source) ApplyPreviousGuards(c *config.Locker) {
	for _, g := range guardFields(&c.Node) {
		if s.GivesPrevious(g.name) {
			*g.value = s.Duration(Previous + g.name)
		}
	}

	givesGuard := s.GivesPrevious(RestartGuard) || s.GivesPrevious(FailoverGuard)
	switch {
	case s.Has(Previous + RestartGuard), s.Has(Previous + FailoverGuard), c.Node.RestartGuard > 0, c.Node.FailoverGuard > 0:
		c.Guard = config.ExplicitGuard
	case s.isOn(NoGuard) && (givesGuard || c.Guard == config.OffByVariable):
		c.Guard = config.OffByOption // A warning about the variable is the current list's business.
	case givesGuard && c.Guard == config.ExplicitGuard:
		c.Guard = config.DefaultGuard
	}

	// A list without a guard inherits no delay.
	if c.Guard == config.ExplicitGuard && c.Node.FailoverGuard == 0 && c.Node.RestartGuard == 0 && !s.GivesPrevious(FailoverDelay) {
		c.Node.FailoverDelay = 0
	}
}

// noGuardLabel returns the setting that turns the list's default guard off, or "" for the library's words.
func (r listReader) noGuardLabel() string {
	switch {
	case r.previous:
		return r.Spell(Previous+FailoverGuard, 0)
	case r.flags != nil:
		return "--" + NoGuard + " or " + Variable(NoGuard) + "=true"
	}
	return ""
}
