package core

import (
	"slices"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
)

// ReleaseKeys frees the hash and the keys of a token that is about to be brought back, in case dead
// tokens still occupy them. It returns false if a living token has one of them. keys may be nil.
func (ts *Tokens) ReleaseKeys(h token.Hash, keys *Rotation) bool {
	release := func(h token.Hash) bool {
		ts.releaseDeadHash(h, "")
		return ts.Forest.Find(h) == 0 && ts.releaseKey(h)
	}
	if !release(h) {
		return false
	}
	if keys == nil {
		return true
	}
	return release(keys.Key) && release(keys.Previous) && !ts.Rotations.LineageTaken(keys)
}

// ReturnToken is InsertToken for a token that has lived before. Call ReleaseKeys first.
func (m *Machine) ReturnToken(rec *token.Record, parent forest.Ref, keys *Rotation, own []HolderLock) (forest.Ref, Result) {
	ts := &m.Tokens
	if r, ok := ts.CheckRoom(rec); !ok {
		return 0, r
	}
	ref, r := m.InsertToken(rec, parent, 0)
	if r.Code != 0 {
		return 0, r
	}
	if m.Dedup.Answers.Len() > 0 {
		m.Dedup.Answers.Drop(rec.Hash)
	}
	if keys != nil {
		current := *keys
		current.Epoch = m.Rules.Epoch
		ts.Rotations.Put(current)
	}
	for _, l := range own {
		l.Ref = ref
		ts.HolderLocks.Put(&l)
	}
	if len(own) > 0 {
		refs := []forest.Ref{ref}
		ts.Forest.HintLock(refs, refs)
	}
	return ref, Result{}
}

// AttachTree calls forest.Forest.Attach, which also updates the tokens that the locks with
// Descendants cover.
func (ts *Tokens) AttachTree(tree []forest.Ref, parent forest.Ref) bool {
	var locks []*forest.Lock
	ts.FilterLocks = slices.Clone(ts.FilterLocks)
	for i, l := range ts.FilterLocks {
		if l.Descendants {
			ts.FilterLocks[i] = new(*l)
			locks = append(locks, &ts.FilterLocks[i].Selector)
		}
	}
	lost := ts.newestLostByAttaching(tree[0])
	if !ts.Forest.Attach(tree, parent, locks, new(ts.subject(parent, ts.Meta.At)).LockedBy) {
		return false
	}
	ts.EndBatchTokensBelow(tree[0], lost)
	return true
}
