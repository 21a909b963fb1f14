package fsm

import "github.com/tokengrove/grove/fsm/revokedpath"

// revokedPaths holds the source paths whose batch tokens are revoked. A copy is immutable.
type revokedPaths struct{ revokedpath.Table }

// revoke revokes the batch tokens that e covers.
func (p *revokedPaths) revoke(e revokedpath.Entry, md *metadata) {
	if md.supports(fairEvictionVersion) {
		p.MergeLargestMount()
	}
	p.Add(e)
}

func (p *revokedPaths) check(m *Machine) error { return p.Check(m.StateVersion()) }

func (p *revokedPaths) memory() []memoryCount {
	return []memoryCount{{"revoked_paths", func() int { return p.Footprint() }}}
}

// merge invalidates the batch tokens that were issued between the snapshot and the restore.
func (p *revokedPaths) merge(mg *restoreMerge) {
	from := mg.snapshotVersion
	if !mg.sameCluster && !mg.snapshotHasKeys {
		from = revokedpath.Version{} // the present keys have sealed no token of the snapshot
	}
	p.AddLostRange(revokedpath.LostRange{From: from, To: mg.restored.StateVersion(), At: mg.restored.meta.at})
	if mg.sameCluster {
		p.keepJoins(mg)
	}
}

// The kinds of the snapshot rows of revoked paths.
const (
	RowRevokedPath RowKind = 101
	RowLostRange   RowKind = 102
)

func (p *revokedPaths) rowTypes(*Restorer) []rowType {
	return []rowType{
		{RowRevokedPath, "revoked_paths", decoding(p.Restore)},
		{RowLostRange, "lost_ranges", decoding(p.RestoreLostRange)},
	}
}

func (p *revokedPaths) freeze(*Machine) frozenArea { return *p }
func (revokedPaths) portable() frozenArea          { return nil }

func (p revokedPaths) rows() []rowSet {
	return []rowSet{rowsOf(RowRevokedPath, p.All()), rowsOf(RowLostRange, p.LostRanges())}
}

// compare adds the paths that were revoked since the snapshot. The batch tokens that
// they had issued before the snapshot work again, and cannot be listed.
func (p revokedPaths) compare(c *restoreComparison) {
	if c.restored.header.Salt != c.present.header.Salt {
		return
	}
	present := frozenOf[revokedPaths](c.present)
	known := make(map[revokedpath.Entry]bool, p.Len())
	for _, e := range p.All() {
		known[e] = true
	}
	for _, e := range present.All() {
		if !known[e] && !isJoin(e) {
			c.changes.add("batch_tokens_of_path", RestoreReturns, e.Prefix)
		}
	}
}
