package hosting

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
)

// A call that is fenced halfway may have changed a password that it can no longer store. So a planned change first
// closes the mount, and leaves the epoch alone until the owner has finished its calls.

// DrainVersion is the cluster version from which a mount drains before its process is fenced.
const DrainVersion = 10

// DrainPlugins closes all enabled mounts of plugins before a restore or a switchover. The merge of a restore opens them.
type DrainPlugins struct {
	// Reopen opens them after a change that has failed.
	Reopen bool `cbor:"1,keyasint,omitempty"`
}

func (*DrainPlugins) Kind() core.Kind                      { return KindDrainPlugins }
func (*DrainPlugins) GoingBack(*core.Machine) core.Outcome { return core.Undone }

func (*DrainPlugins) Needs() core.Requirement {
	return core.Since(DrainVersion, refusal.PluginsUnsupported)
}

func (c *DrainPlugins) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	os := OwnersOf(m)
	for _, mt := range ordered.All(m.Mounts.Enabled) {
		if mt.Type != mount.PluginType {
			continue
		}
		o, known := ordered.Get(os.byMount, mt.UUID)
		if !known {
			o = PluginOwner{Mount: mt.UUID, Epoch: x.Index}
		}
		o.Drain = x.Index
		if c.Reopen {
			o.Drain = 0
		}
		os.put(o)
	}
	return core.Result{}
}

// leaveMount lets the process of a mount that is disabled drain. The mount keeps its storage until the next epoch.
func leaveMount(m *core.Machine, mt mount.Mount, to string) {
	os := OwnersOf(m)
	o, known := ordered.Get(os.byMount, mt.UUID)
	switch _, hasLeases := ordered.Get(m.Mounts.Disabled, mt.UUID); {
	case !known || to != "":
	case o.Node != "" && m.Meta.Supports(DrainVersion):
		o.Disabled, o.Drain = true, m.Meta.Index
		os.put(o)
		core.PutCounted(&m.Mounts.Disabled, mt.UUID, mt, mount.Footprint)
	case hasLeases:
		os.put(PluginOwner{Mount: o.Mount, Epoch: m.Meta.Index, Paths: o.Paths})
	default:
		os.byMount = ordered.Delete(os.byMount, mt.UUID)
	}
}

// drains implements core.Hooks.MountDrains.
func drains(m *core.Machine, uuid string) bool { return OwnersOf(m).Of(uuid).Drain != 0 }

// endDrain follows a new epoch of a disabled mount. It removes the mount if that has no leases.
func endDrain(m *core.Machine, o PluginOwner) {
	os := OwnersOf(m)
	o.Drain = 0
	os.put(o)
	leases.Of(m).FinishDisabledMount(o.Mount)
	if _, kept := ordered.Get(m.Mounts.Disabled, o.Mount); !kept {
		os.byMount = ordered.Delete(os.byMount, o.Mount)
	}
}
