package core

import (
	"slices"

	"github.com/tokengrove/grove/fsm/revokedpath"
)

// revokedPaths holds the source paths and the filters whose batch tokens are revoked. A copy is
// immutable.
type revokedPaths struct {
	revokedpath.Table
	filters revokedFilters
}

// revoke revokes the batch tokens that e covers.
func (p *revokedPaths) revoke(e revokedpath.Entry, m *Machine) {
	if m.Meta.Supports(FairEvictionVersion) {
		p.MakeRoom(m.Namespaces.Table)
	}
	p.Add(e)
}

// keep adds entries of another state. They keep their own versions, because the next restore
// compares these with the version of its snapshot.
func (p *revokedPaths) keep(entries []revokedpath.Entry, m *Machine) {
	if len(entries) == 0 {
		return
	}
	entries = append(p.All(), entries...)
	slices.SortStableFunc(entries, func(a, b revokedpath.Entry) int { return a.Version.Compare(b.Version) })
	p.ClearEntries()
	for _, e := range entries {
		p.revoke(e, m)
	}
}

func (p *revokedPaths) Check(m *Machine) error { return p.Table.Check(m.StateVersion()) }

func (p *revokedPaths) Memory() []MemoryCount {
	return CountedAs("revoked_paths", func() int {
		return p.Footprint() + p.filters.footprint()
	})
}

func (*revokedPaths) BelongsTo() Side { return Data }
func (*revokedPaths) Scoped()         {}

// Merge invalidates the batch tokens that were issued between the snapshot and the restore.
func (p *revokedPaths) Merge(mg *RestoreMerge) {
	lost := revokedpath.LostRange{From: mg.SnapshotVersion, To: mg.Restored.StateVersion(), At: mg.Restored.Meta.At}
	if !mg.SameCluster && !mg.SnapshotHasKeys {
		lost.From = revokedpath.Version{} // the present keys have sealed no token of the snapshot
	} else if mg.Restored.Meta.Supports(EndedCredentialsVersion) {
		lost.FromAt = mg.Snapshot.At
	}
	p.AddLostRange(lost)
	if mg.SameCluster {
		p.keepJoins(mg)
		mg.Restored.keepBatchLocks(mg.Present.RevokedPaths.filters)
	}
}

// The kinds of the snapshot rows of revoked paths.
const (
	RowRevokedPath   RowKind = 101
	RowLostRange     RowKind = 102
	RowRevokedFilter RowKind = 104
)

func (p *revokedPaths) RowTypes(*Restorer) []RowType {
	return []RowType{
		NewRowType(RowRevokedPath, "revoked_paths", p.Restore),
		NewRowType(RowLostRange, "lost_ranges", p.RestoreLostRange),
		NewRowType(RowRevokedFilter, "revoked_filters", p.filters.restore),
	}
}

func (p *revokedPaths) Freeze(*Machine) FrozenArea { return *p }
func (revokedPaths) Portable() FrozenArea          { return nil }

func (p revokedPaths) Rows() []RowSet {
	return []RowSet{
		RowsOf(RowRevokedPath, p.All()), RowsOf(RowLostRange, p.LostRanges()), RowsOf(RowRevokedFilter, p.filters.rows()),
	}
}

// Compare adds the paths and filters that were revoked since the snapshot, and whose batch tokens work
// again. These are not stored, so the report cannot name them.
func (p revokedPaths) Compare(c *RestoreComparison) {
	if c.Restored.header.Salt != c.Present.header.Salt {
		return
	}
	present := FrozenOf[revokedPaths](c.Present)
	revokedUntil := make(map[string]revokedpath.Version, p.Len())
	for _, e := range p.All() {
		revokedUntil[e.Prefix] = e.Version
	}
	for _, e := range present.All() {
		if revokedUntil[e.Prefix].Before(e.Version) && !isJoin(e) {
			c.Changes.Add(ChangeOfBatchPath, RestoreReturns, e.Prefix)
		}
	}
	kept := map[revokedpath.Version]bool{}
	for _, r := range p.filters.rows() {
		kept[r.Version] = true
	}
	for _, r := range present.filters.rows() {
		if !kept[r.Version] && !r.isLock() {
			c.Changes.Add(ChangeOfBatchFilter, RestoreReturns, r.nameInReport())
		}
	}
}
