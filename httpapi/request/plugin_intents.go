package request

import (
	"iter"

	"github.com/tokengrove/grove/fsm"
)

// UnansweredIntents yields the listed intents: requests that a plugin has not answered, but may have
// acted on. The iteration holds no lock.
func (s ScopeReader) UnansweredIntents() (all iter.Seq[fsm.PluginIntent]) {
	s.View(func(v fsm.ScopeView) { all = v.UnansweredIntents(s.LocalInstant()) })
	return all
}

// UnlistedIntents returns the counts of the unanswered requests that are not listed, because the list
// of their mount was full.
func (s ScopeReader) UnlistedIntents() (all []fsm.UnlistedIntents) {
	s.View(func(v fsm.ScopeView) { all = v.UnlistedIntents() })
	return all
}

// PluginUses returns the callers of the mounts of plugins.
func (s ScopeReader) PluginUses() (uses fsm.PluginUses) {
	s.View(func(v fsm.ScopeView) { uses = v.PluginUses(s.LocalInstant()) })
	return uses
}
