package forest

import "fmt"

// checkedSlots is the number of slots in one step of CheckIndexes, which takes about 0.3 ms.
const checkedSlots = 1024

// CheckIndexes verifies that a bounded number of tokens are in all their indexes: those by hash,
// accessor and deadline, and the lists of their parent, path and entity. Lookups, expiry and
// revocations depend on them. A snapshot has none of these indexes, so their damage shows only in
// the running forest.
//
// The first step starts at 0, and each returns the start of the next, or 0 after the last. The
// forest may change between steps.
func (f *Forest) CheckIndexes(from Ref) (next Ref, err error) {
	for r := from; r < from+checkedSlots; r++ {
		if !hasItem(&f.nodes.arena, uint32(r)) {
			continue
		}
		if index := f.indexWithout(r); index != "" {
			return 0, fmt.Errorf("token %s is not found by its %s", f.nodes.detail(r).hash, index)
		}
	}
	next = from + checkedSlots
	if uint32(next) >= arenaSize(&f.nodes.arena) {
		return 0, nil
	}
	return next, nil
}

// indexWithout names an index that lacks r, or returns "".
func (f *Forest) indexWithout(r Ref) string {
	n, d := f.nodes.get(r), f.nodes.detail(r)
	switch {
	case f.Find(d.hash) != r:
		return "hash"
	case f.FindAccessor(f.Record(r).Accessor) != r:
		return "accessor"
	case n.parent != 0 && !f.listedByParent(r):
		return "parent"
	case !f.listedByPath(r):
		return "path"
	case n.state == Active && n.deadline != 0 && !f.deadlines.has(r, n.deadline):
		return "deadline"
	case n.state == Active && f.owners.at(r).newer == 0 && f.owners.isTop(r, f.owners.entityOf(r)):
		return "entity"
	}
	return ""
}

// listedByParent reports whether the predecessor of r in the list of its siblings leads to r.
func (f *Forest) listedByParent(r Ref) bool {
	parent, newer := f.nodes.get(r).parent, f.nodes.detail(r).links.newer
	if newer == 0 {
		return hasItem(&f.nodes.arena, uint32(parent)) && f.nodes.detail(parent).links.child == r
	}
	return hasItem(&f.nodes.arena, uint32(newer)) && f.nodes.get(newer).parent == parent &&
		f.nodes.detail(newer).links.older == r
}

// listedByPath is listedByParent for the list of r's source path.
func (f *Forest) listedByPath(r Ref) bool {
	path, newer := f.nodes.get(r).path, f.nodes.detail(r).source.newer
	if newer == 0 {
		return f.paths.at(path).first == r
	}
	return hasItem(&f.nodes.arena, uint32(newer)) && f.nodes.get(newer).path == path &&
		f.nodes.detail(newer).source.older == r
}
