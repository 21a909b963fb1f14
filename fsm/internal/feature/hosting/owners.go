package hosting

import (
	"cmp"
	"fmt"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
)

// PluginOwner records where the plugin of a mount runs. The CBOR keys are on disk: never reuse one.
type PluginOwner struct {
	Mount string `cbor:"1,keyasint"`           // UUID
	Node  string `cbor:"2,keyasint,omitempty"` // "" while the mount has no owner
	// Epoch is the log index of the last change of the owner, so no two processes have the same one.
	Epoch uint64 `cbor:"3,keyasint"`
	// Disabled reports that the mount was disabled. Its process drains, or only revokes leases.
	Disabled bool `cbor:"4,keyasint,omitempty"`
	// Paths is nil until a process has described itself. It outlasts the owner.
	Paths *PluginPaths `cbor:"5,keyasint,omitempty"`
	// Drain is the log index from which the mount takes no calls, or 0. The process may finish those that it has.
	Drain uint64 `cbor:"6,keyasint,omitempty"`
}

// PluginPaths are the patterns of the paths that a plugin wants admitted in a special way.
type PluginPaths struct {
	Sudo            []string `cbor:"1,keyasint,omitempty"`
	Unauthenticated []string `cbor:"2,keyasint,omitempty"`
}

// Bounds and estimates of a PluginOwner.
const (
	maxPathBytes = 256 << 10
	maxNodeID    = 1 << 10
	ownerBytes   = 256
)

func (p *PluginPaths) footprint() int {
	if p == nil {
		return 0
	}
	return footprint.Lists(p.Sudo, p.Unauthenticated)
}

func (o PluginOwner) footprint() int {
	return ownerBytes + footprint.Texts(o.Mount, o.Node) + o.Paths.footprint()
}

// Owners holds the owners of mounts. A copy is immutable. The row of a mount that is gone stays until the leader
// releases it.
type Owners struct{ byMount ordered.Tree[PluginOwner] }

// OwnersOf returns the owners of mounts.
func OwnersOf(m *core.Machine) *Owners { return core.AreaOf[*Owners](m) }

// Of returns the owner of the mount with that UUID. It is zero if the mount never had one.
func (os Owners) Of(uuid string) PluginOwner { return ordered.At(os.byMount, uuid) }

// All returns the rows in the order of their UUIDs.
func (os Owners) All() []PluginOwner { return ordered.Values(os.byMount) }

func (os *Owners) put(o PluginOwner) { core.PutCounted(&os.byMount, o.Mount, o, PluginOwner.footprint) }

// Holds reports whether the process with that epoch may act for a mount.
func Holds(m *core.Machine, uuid string, epoch uint64) bool {
	o := OwnersOf(m).Of(uuid)
	if o.Node == "" || o.Epoch != epoch {
		return false
	}
	_, disabled := ordered.Get(m.Mounts.Disabled, uuid)
	return disabled == o.Disabled
}

// findMount returns the mount of a plugin by its UUID, even if it is disabled. It reads all mounts.
func findMount(m *core.Machine, uuid string) (disabled, ok bool) {
	mt, disabled := ordered.Get(m.Mounts.Disabled, uuid)
	if !disabled {
		mt = m.Mounts.MountByUUID(uuid)
	}
	return disabled, mt.Type == mount.PluginType
}

// SetPluginOwner gives a mount a new epoch, which fences the process of the old one. A node claims a mount with
// it before each start of a plugin. Result.Index is the new epoch.
type SetPluginOwner struct {
	Mount    string `cbor:"1,keyasint"`           // UUID
	Replaces uint64 `cbor:"2,keyasint,omitempty"` // the epoch that the proposer has read
	Node     string `cbor:"3,keyasint,omitempty"` // "" releases the mount
}

func (*SetPluginOwner) Kind() core.Kind                      { return KindSetPluginOwner }
func (*SetPluginOwner) Needs() core.Requirement              { return requirement() }
func (*SetPluginOwner) GoingBack(*core.Machine) core.Outcome { return core.Undone }

func (c *SetPluginOwner) Conflicts(m *core.Machine) bool {
	return OwnersOf(m).Of(c.Mount).Epoch != c.Replaces
}

func (c *SetPluginOwner) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	os := OwnersOf(m)
	switch disabled, exists := findMount(m, c.Mount); {
	case exists && len(c.Node) <= maxNodeID:
		o := os.Of(c.Mount)
		o.Mount, o.Node, o.Epoch, o.Disabled = c.Mount, c.Node, x.Index, disabled
		os.put(o)
		if disabled {
			endDrain(m, o)
		}
	case c.Node == "":
		os.byMount = ordered.Delete(os.byMount, c.Mount)
	default:
		return core.Refuse(core.NotFound, refusal.PluginMountGone)
	}
	return core.Result{}
}

// DescribePlugin publishes the special paths of a process, by which every node admits the requests of its mount.
type DescribePlugin struct {
	Mount string      `cbor:"1,keyasint"` // UUID
	Epoch uint64      `cbor:"2,keyasint"`
	Paths PluginPaths `cbor:"3,keyasint"`
}

func (*DescribePlugin) Kind() core.Kind                      { return KindDescribePlugin }
func (*DescribePlugin) Needs() core.Requirement              { return requirement() }
func (*DescribePlugin) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }

func (c *DescribePlugin) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	switch {
	case !Holds(m, c.Mount, c.Epoch):
		return core.Refuse(core.Conflict, refusal.PluginFenced)
	case c.Paths.footprint() > maxPathBytes:
		return core.Refuse(core.Invalid, refusal.TooManyPluginPaths, maxPathBytes)
	}
	o := OwnersOf(m).Of(c.Mount)
	o.Paths = new(c.Paths)
	OwnersOf(m).put(o)
	return core.Result{}
}

// Check verifies that the next epoch is a new one.
func (os *Owners) Check(m *core.Machine) error {
	for uuid, o := range ordered.All(os.byMount) {
		if o.Mount != uuid || o.Epoch == 0 || o.Epoch > m.Meta.Index || !m.Meta.Supports(version) {
			return fmt.Errorf("the owner of mount %s has epoch %d at index %d and cluster version %d",
				uuid, o.Epoch, m.Meta.Index, m.Meta.Version)
		}
		if o.Drain != 0 && (o.Drain > m.Meta.Index || !m.Meta.Supports(DrainVersion)) {
			return fmt.Errorf("mount %s drains from index %d at index %d and cluster version %d",
				uuid, o.Drain, m.Meta.Index, m.Meta.Version)
		}
	}
	return core.CheckCounted("owners of mounts", os.byMount, PluginOwner.footprint)
}

func (os *Owners) Memory() []core.MemoryCount {
	return core.CountedAs("plugin_owners", func() int { return ordered.Weight(os.byMount) })
}

func (*Owners) BelongsTo() core.Side { return core.Site }

// Merge releases all mounts. A process would otherwise go on with what it has cached of the present storage.
func (os *Owners) Merge(mg *core.RestoreMerge) {
	restored, present := *os, OwnersOf(mg.Present)
	os.byMount = ordered.Tree[PluginOwner]{}
	for _, o := range restored.All() {
		leases.Of(mg.Restored).FinishDisabledMount(o.Mount) // it may have been draining
	}
	for _, mt := range pluginMounts(mg.Restored) {
		if paths := cmp.Or(present.Of(mt.UUID).Paths, restored.Of(mt.UUID).Paths); paths != nil {
			os.put(PluginOwner{Mount: mt.UUID, Epoch: mg.Restored.Meta.Index, Paths: paths})
		}
	}
}

func (os *Owners) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{core.NewRowType(RowPluginOwner, "plugin_owners", func(o PluginOwner) error {
		return core.PutUnique(&os.byMount, o.Mount, o, PluginOwner.footprint)
	})}
}

func (os *Owners) Freeze(*core.Machine) core.FrozenArea { return *os }
func (Owners) Portable() core.FrozenArea                { return nil }
func (os Owners) Rows() []core.RowSet                   { return []core.RowSet{core.RowsOf(RowPluginOwner, os.All())} }
