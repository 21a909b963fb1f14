package forest

import "slices"

// Attach makes the orphan tree[0] the newest child of parent. Both must be alive, and tree is the
// result of SubtreesWithin for the orphan. The tokens of the tree keep their Refs and their order,
// but get new creation numbers, because a child's number must be above its parent's.
//
// Attach updates the covered sets of the locks in place. A lock keeps the tokens that it has
// covered, and covers the whole tree if inherits reports that the lock suspends parent.
//
// Attach returns false and changes nothing if parent is in the tree, or while a revocation still
// depends on the old links or numbers.
func (f *Forest) Attach(tree []Ref, parent Ref, locks []*Lock, inherits func(*Lock) bool) bool {
	top := tree[0]
	if f.nodes.get(top).parent != 0 { // still linked to the revoked parent that has orphaned it
		return false
	}
	preventsMove := func(r Ref) bool {
		return r == parent || f.revoked.has(r) || f.paths.isDead(f.nodes.get(r).path)
	}
	if slices.ContainsFunc(tree, preventsMove) {
		return false
	}
	new(f.unfrozen()).SortByCreation(tree)
	f.nodes.linkChild(parent, top)
	f.owners.remove(top)
	f.owners.update(top, f.owners.entityOf(top))
	for _, r := range tree {
		before := *f.nodes.get(r)
		above := f.Parent(r)
		f.renumber(r)
		for _, l := range locks {
			switch {
			case l.Covered.has(r, &before), // r was covered under its former creation number
				r == top && inherits(l),
				above != 0 && l.Covered.has(above, f.nodes.get(above)):
				*l = l.Covering(f.Token(r))
			}
		}
	}
	if f.MayBeCovered(parent) {
		f.HintLock(nil, tree)
	}
	return true
}

// renumber makes r the newest token. A running Census counts it as removed and inserted.
func (f *Forest) renumber(r Ref) {
	n := f.nodes.mutable(r)
	if n.state == Active {
		f.notifyActive(r, -1)
		defer f.notifyActive(r, 1)
	}
	f.paths.removeToken(r)
	n.seq = f.nextSeq
	f.nextSeq++
	f.paths.addToken(n.path, r)
}
