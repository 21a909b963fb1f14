package view

import (
	"iter"

	"github.com/tokengrove/grove/fsm/internal/feature/hosting"
	"github.com/tokengrove/grove/fsm/token"
)

// PluginOwner returns the owner of the mount with that UUID. It is zero if the mount never had one.
func (v Scope) PluginOwner(uuid string) hosting.PluginOwner { return hosting.OwnersOf(v.m).Of(uuid) }

// PluginOwners returns the owners of all mounts, and of some that are gone.
func (v Scope) PluginOwners() []hosting.PluginOwner { return hosting.OwnersOf(v.m).All() }

// PluginHolds reports whether the process with that epoch may act for the mount with that UUID.
func (v Scope) PluginHolds(uuid string, epoch uint64) bool { return hosting.Holds(v.m, uuid, epoch) }

// UnansweredIntents returns the calls of plugins that have ended without an answer. The result stays valid after
// its view.
func (v Scope) UnansweredIntents(now token.Instant) iter.Seq[hosting.PluginIntent] {
	return hosting.IntentsOf(v.m).Unanswered(*hosting.OwnersOf(v.m), v.Now(now))
}

// UnlistedIntents returns the counts of the unanswered intents that have found the list of their mount full.
func (v Scope) UnlistedIntents() []hosting.UnlistedIntents { return hosting.UsesOf(v.m).Unlisted() }

// PluginUses returns the callers of the mounts of plugins. The result stays valid after its view.
func (v Scope) PluginUses(now token.Instant) hosting.Uses { return hosting.KnownUses(v.m, v.Now(now)) }
