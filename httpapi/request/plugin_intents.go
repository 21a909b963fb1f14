package request

import (
	"iter"

	"github.com/tokengrove/grove/fsm"
)

// UnansweredIntents yields the requests on which a plugin may have acted without an answer. It holds no lock.
func (s Scope) UnansweredIntents() (all iter.Seq[fsm.PluginIntent]) {
	s.View(func(v fsm.ScopeView) { all = v.UnansweredIntents(s.LocalInstant()) })
	return all
}
