package view

import (
	"iter"
	"slices"

	"github.com/tokengrove/grove/fsm/internal/feature/hosting"
	"github.com/tokengrove/grove/fsm/token"
)

// PluginOwner returns the owner of the mount with that UUID. It is zero if the mount never had one.
func (v Scope) PluginOwner(uuid string) hosting.PluginOwner {
	if v.hidesMount(uuid) {
		return hosting.PluginOwner{}
	}
	return copyOf(hosting.OwnersOf(v.m).Of(uuid))
}

// PluginOwners returns the owners of all mounts, and of some that are gone.
func (v Scope) PluginOwners() []hosting.PluginOwner {
	hidden := func(o hosting.PluginOwner) bool { return v.hidesMount(o.Mount) }
	return slices.DeleteFunc(copyOf(hosting.OwnersOf(v.m).All()), hidden)
}

// PluginHolds reports whether the process with that epoch may act for the mount with that UUID.
func (v Scope) PluginHolds(uuid string, epoch uint64) bool {
	return hosting.Holds(v.m, v.mountUUID(uuid), epoch)
}

// UnansweredIntents returns the calls of plugins that have ended without an answer. The result stays valid after
// its view.
func (v Scope) UnansweredIntents(now token.Instant) iter.Seq[hosting.PluginIntent] {
	all := hosting.IntentsOf(v.m).Unanswered(*hosting.OwnersOf(v.m), v.Now(now))
	if seesRoot(v.in) {
		return all
	}
	hidden := func(in hosting.PluginIntent) bool { return v.hidesMount(in.Mount) && !v.reachesKey(in.MountPath) }
	return slices.Values(slices.DeleteFunc(slices.Collect(all), hidden))
}

// UnlistedIntents returns the counts of the unanswered intents that have found the list of their mount full.
func (v Scope) UnlistedIntents() []hosting.UnlistedIntents {
	hidden := func(u hosting.UnlistedIntents) bool { return v.hidesMount(u.Mount) }
	return slices.DeleteFunc(hosting.UsesOf(v.m).Unlisted(), hidden)
}

// PluginUses returns the callers of the mounts of plugins. The result stays valid after its view,
// and is empty outside of the root namespace.
func (v Scope) PluginUses(now token.Instant) hosting.Uses {
	if !seesRoot(v.in) {
		return hosting.Uses{}
	}
	return hosting.KnownUses(v.m, v.Now(now))
}
