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
