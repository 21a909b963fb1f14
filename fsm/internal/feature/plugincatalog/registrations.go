package plugincatalog

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/mount"
)

// Registrations is the area of the catalog. A copy is immutable.
type Registrations struct{ table catalog.Table }

func of(m *core.Machine) *Registrations { return core.AreaOf[*Registrations](m) }

// TableOf returns the catalog.
func TableOf(m *core.Machine) catalog.Table { return of(m).table }

// replace takes the result of a change of the table.
func (rs *Registrations) replace(t catalog.Table, err error) core.Result {
	if err != nil {
		return core.RefuseFor(core.Invalid, err)
	}
	rs.table = t
	return core.Result{}
}

func forgetMount(m *core.Machine, mt mount.Mount, to string) {
	if to == "" {
		of(m).table = TableOf(m).WithMountReload(catalog.MountReload{Mount: mt.UUID})
	}
}

// Check does not demand a registration for every mount: one can be removed while its mounts have no leases.
func (rs *Registrations) Check(m *core.Machine) error {
	enabled := m.Mounts.UUIDs()
	for _, r := range rs.table.MountReloads() {
		if !enabled[r.Mount] {
			return fmt.Errorf("reloads of the unknown mount %s", r.Mount)
		}
	}
	return rs.table.Check()
}

// BelongsTo lets a standby take the catalog of its primary, whose mounts need it.
func (*Registrations) BelongsTo() core.Side { return core.Data }

// Merge keeps the present catalog of the same cluster. It describes the binaries that the nodes have now, and an
// earlier one could bring back a plugin that was withdrawn. The snapshot of another cluster brings its own
// catalog, together with the keys of the environments.
func (rs *Registrations) Merge(mg *core.RestoreMerge) {
	if !mg.SameCluster {
		return
	}
	rs.table = TableOf(mg.Present)
	enabled := mg.Restored.Mounts.UUIDs()
	for _, r := range rs.table.MountReloads() {
		if !enabled[r.Mount] {
			rs.table = rs.table.WithMountReload(catalog.MountReload{Mount: r.Mount})
		}
	}
}

func (rs *Registrations) Memory() []core.MemoryCount {
	return core.CountedAs("plugin_catalog", func() int { return rs.table.Footprint() })
}

// The kinds of the snapshot rows of the catalog. Pins follow their registrations.
const (
	RowPlugin      core.RowKind = 251
	RowPluginPin   core.RowKind = 252
	RowMountReload core.RowKind = 253
)

func (rs *Registrations) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{
		core.NewRowType(RowPlugin, "plugins", func(p catalog.Plugin) (err error) {
			if _, exists := rs.table.Get(p.Ref); exists {
				return fmt.Errorf("a second row of the %s", p.Ref)
			}
			rs.table, err = rs.table.Put(p)
			return err
		}),
		core.NewRowType(RowPluginPin, "plugin_pins", func(r catalog.Ref) (err error) {
			rs.table, err = rs.table.Pin(r)
			return err
		}),
		core.NewRowType(RowMountReload, "plugin_reloads", func(r catalog.MountReload) error {
			rs.table = rs.table.WithMountReload(r)
			return nil
		}),
	}
}

func (rs *Registrations) Freeze(*core.Machine) core.FrozenArea { return *rs }
func (Registrations) Portable() core.FrozenArea                { return nil }

func (rs Registrations) Rows() []core.RowSet {
	return []core.RowSet{
		core.RowsOf(RowPlugin, rs.table.All()), core.RowsOf(RowPluginPin, rs.table.Pins()),
		core.RowsOf(RowMountReload, rs.table.MountReloads()),
	}
}

// Compare lists what the snapshot of another cluster changes.
func (rs Registrations) Compare(c *core.RestoreComparison) {
	present := core.FrozenOf[Registrations](c.Present).table
	core.CompareByName(&c.Changes, "plugin", rs.table.All(), present.All(), func(p catalog.Plugin) (string, uint64) {
		p.Revision = 0
		return p.Ref.String(), catalog.Table{}.Generation(p, "")
	})
}
