// Package toy is the smallest complete feature: a set of mounts that admit guests. Only tests register it.
package toy

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{new(PutPass), new(DeletePass)},
	Areas:    func() []core.Area { return []core.Area{new(passes)} },
	AddHooks: func(h *core.Hooks) {
		h.MountLeft = append(h.MountLeft, func(m *core.Machine, mt mount.Mount, _ string) { of(m).remove(mt.Path) })
	},
}

// PutPass admits guests to a mount.
type PutPass struct {
	Mount string `cbor:"1,keyasint"`
}

func (*PutPass) Kind() core.Kind { return 65000 }

// GoingBack is not Undone, because the command can give again what DeletePass has taken.
func (*PutPass) GoingBack(*core.Machine) core.Outcome { return core.RemovalsHold }

func (c *PutPass) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	if _, enabled := m.Mounts.Get(c.Mount); !enabled {
		return core.Result{Code: core.NotFound}
	}
	core.PutCounted(&of(m).paths, c.Mount, c.Mount, size)
	return core.Result{}
}

// DeletePass closes a mount to guests.
type DeletePass struct {
	Mount string `cbor:"1,keyasint"`
}

func (*DeletePass) Kind() core.Kind { return 65001 }

func (c *DeletePass) GoingBack(*core.Machine) core.Outcome {
	return core.DeletionHolds(c, "pass "+c.Mount, func(m *core.Machine) bool { return of(m).has(c.Mount) })
}

func (c *DeletePass) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	of(m).remove(c.Mount)
	return core.Result{}
}

// passes is the area of the feature. A copy is immutable.
type passes struct{ paths ordered.Tree[string] }

const rowPass core.RowKind = 250

func of(m *core.Machine) *passes { return core.AreaOf[*passes](m) }
func size(path string) int       { return len(path) }

func (p *passes) has(path string) bool { return ordered.At(p.paths, path) != "" }
func (p *passes) remove(path string)   { p.paths = ordered.Delete(p.paths, path) }

func (*passes) BelongsTo() core.Side                   { return core.Data }
func (*passes) Memory() []core.MemoryCount             { return nil } // the number of mounts is bounded
func (p *passes) Freeze(*core.Machine) core.FrozenArea { return *p }
func (p passes) Portable() core.FrozenArea             { return p }

func (p passes) Rows() []core.RowSet {
	return []core.RowSet{core.RowsOf(rowPass, ordered.Values(p.paths))}
}

func (p *passes) RowTypes(*core.Restorer) []core.RowType {
	add := func(path string) error { return core.PutUnique(&p.paths, path, path, size) }
	return []core.RowType{core.NewRowType(rowPass, "passes", add)}
}

func (p *passes) Check(m *core.Machine) error {
	for path := range ordered.All(p.paths) {
		if _, enabled := m.Mounts.Get(path); !enabled {
			return fmt.Errorf("pass of the missing mount %s", path)
		}
	}
	return nil
}
