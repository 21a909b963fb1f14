package forest

import "github.com/tokengrove/grove/fsm/token"

// Revoke revokes r and all its descendants by marking one node. It has no effect unless r is
// active.
func (f *Forest) Revoke(r Ref) {
	if f.nodes.get(r).state == Active {
		f.mark(r, Revoking)
		f.queue.pushBack(tokenItem(r))
	}
}

// RevokeOrphan revokes only r. Its children are orphans immediately, and Reclaim detaches them
// later. It has no effect if r or an ancestor is revoked, because it would revive the children. The
// forest has no clock, so the caller must check the deadlines with Alive.
func (f *Forest) RevokeOrphan(r Ref) {
	if f.ancestorsAlive(r, 0) {
		f.mark(r, Orphaning)
		f.queue.pushBack(tokenItem(r))
	}
}

// mark gives the active token r another state.
func (f *Forest) mark(r Ref, s State) {
	f.notifyActive(r, -1)
	f.deadlines.remove(r)
	n := f.nodes.mutable(r)
	n.state = s
	f.paths.edit(n.path).active--
}

// RevokePrefix revokes all tokens whose source path starts with prefix, and their descendants. Its
// cost depends on the number of paths, not of tokens.
//
// It returns the number of active tokens at these paths. That includes unreclaimed tokens with a
// dead ancestor, because excluding them would require visiting every token.
func (f *Forest) RevokePrefix(prefix string) (count uint64) {
	for _, i := range f.paths.order.removePrefix(prefix) {
		f.paths.markDead(i)
		f.queue.pushBack(pathItem(i))
		count += uint64(f.paths.at(i).active)
	}
	return count
}

// RevokeBelow is RevokePrefix for whole path segments: "a/b" covers "a/b" and "a/b/c", but not
// "a/bc".
func (f *Forest) RevokeBelow(path string) (count uint64) {
	if i := f.paths.find(path); i != 0 {
		f.queue.revokePath(i)
		count = uint64(f.paths.at(i).active)
	}
	return count + f.RevokePrefix(path+"/")
}

// Expire revokes at most limit tokens whose deadline is at or before until, in the order of
// (deadline, hash), and returns their number.
func (f *Forest) Expire(until token.Instant, limit int) int {
	n := 0
	for ; n < limit && f.deadlines.anyDue(until); n++ {
		f.Revoke(f.deadlines.heap.at(0).ref)
	}
	return n
}

// NextDue returns the token that Expire would revoke next, 0 if no deadline is at or before until.
func (f *Forest) NextDue(until token.Instant) Ref {
	if !f.deadlines.anyDue(until) {
		return 0
	}
	return f.deadlines.heap.at(0).ref
}
