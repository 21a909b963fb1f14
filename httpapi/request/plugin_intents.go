package request

import (
	"iter"

	"github.com/tokengrove/grove/fsm"
)

// UnansweredIntents yields the listed requests on which a plugin may have acted without an answer. It holds no lock.
func (s ScopeReader) UnansweredIntents() (all iter.Seq[fsm.PluginIntent]) {
	s.View(func(v fsm.ScopeView) { all = v.UnansweredIntents(s.LocalInstant()) })
	return all
}

// UnlistedIntents returns the counts of further such requests, which have found the list of their mount full.
func (s ScopeReader) UnlistedIntents() (all []fsm.UnlistedIntents) {
	s.View(func(v fsm.ScopeView) { all = v.UnlistedIntents() })
	return all
}

// PluginUses returns the callers of the mounts of plugins.
func (s ScopeReader) PluginUses() (uses fsm.PluginUses) {
	s.View(func(v fsm.ScopeView) { uses = v.PluginUses(s.LocalInstant()) })
	return uses
}
