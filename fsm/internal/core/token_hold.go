package core

import (
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
)

// holdLock is the name under which a hold appears among the locks of a token. A hold is a temporary
// refusal of the token; see Hooks.HoldToken. The name cannot collide with that of an
// administrator's lock, which has no slash.
const holdLock = "migration/hold"

// withHolds appends the holds of the token ref, which may be 0, to its locks.
func (ts *Tokens) withHolds(locks []Lock, ref forest.Ref, now token.Instant) []Lock {
	for _, hold := range ts.machine.Hooks.HoldToken {
		if reason := hold(ts.machine, ref, now); reason != "" {
			locks = append(locks, Lock{Name: holdLock, Reason: reason, Descendants: true})
		}
	}
	return locks
}

// OnlyHeld reports whether a hold is the only reason to refuse the token.
func (s *TokenStatus) OnlyHeld() bool {
	return len(s.Locks) == 1 && s.Locks[0].Name == holdLock && s.Entity == identity.Active
}
