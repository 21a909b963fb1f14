package undo

import (
	"slices"

	"github.com/tokengrove/grove/fsm/internal/core"
)

const maxUndoneRequests = 256

// UndoneRequests has the IDs of the last undone requests, the oldest first. An operator has
// called them mistakes, so they keep nothing away from the undo of an earlier request. A copy is immutable.
type UndoneRequests []string

// Undone returns the undone requests of m.
func Undone(m *core.Machine) *UndoneRequests { return core.AreaOf[*UndoneRequests](m) }

func (u *UndoneRequests) add(id string) {
	if !slices.Contains(*u, id) {
		*u = append(slices.Clone((*u)[max(0, len(*u)+1-maxUndoneRequests):]), id)
	}
}

// RowUndoneRequest is the kind of the snapshot rows of UndoneRequests.
const RowUndoneRequest core.RowKind = 213

func (u *UndoneRequests) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{core.NewRowType(RowUndoneRequest, "undone_requests", func(id string) error {
		u.add(id)
		return nil
	})}
}

func (*UndoneRequests) Check(*core.Machine) error              { return nil }
func (*UndoneRequests) BelongsTo() core.Side                   { return core.Data }
func (*UndoneRequests) Memory() []core.MemoryCount             { return nil }
func (u *UndoneRequests) Freeze(*core.Machine) core.FrozenArea { return *u }
func (u UndoneRequests) Portable() core.FrozenArea             { return u }

func (u UndoneRequests) Rows() []core.RowSet { return []core.RowSet{core.RowsOf(RowUndoneRequest, u)} }
