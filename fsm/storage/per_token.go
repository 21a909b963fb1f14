package storage

import (
	iradix "github.com/hashicorp/go-immutable-radix/v2"

	"github.com/tokengrove/grove/fsm/token"
)

// PerToken maps tokens to non-empty Stores. Like a Store, it is immutable. The zero value is empty.
type PerToken struct {
	tree    *iradix.Tree[Store]
	entries int
	bytes   int
}

// Len returns the number of owners.
func (o PerToken) Len() int {
	if o.tree == nil {
		return 0
	}
	return o.tree.Len()
}

// Entries returns the number of entries of all owners.
func (o PerToken) Entries() int { return o.entries }

// Bytes returns the size of the keys and values of all owners.
func (o PerToken) Bytes() int { return o.bytes }

// Of returns the Store of one token.
func (o PerToken) Of(owner token.Hash) Store {
	if o.tree == nil {
		return Store{}
	}
	s, _ := o.tree.Get(owner[:])
	return s
}

// With returns a copy in which owner has the Store s.
func (o PerToken) With(owner token.Hash, s Store) PerToken {
	old := o.Of(owner)
	if old.Len() == 0 && s.Len() == 0 {
		return o
	}
	if o.tree == nil {
		o.tree = iradix.New[Store]()
	}
	tree := o.tree
	if s.Len() == 0 {
		tree, _, _ = tree.Delete(owner[:])
	} else {
		tree, _, _ = tree.Insert(owner[:], s)
	}
	return PerToken{tree: tree, entries: o.entries + s.Len() - old.Len(), bytes: o.bytes + s.Bytes() - old.Bytes()}
}

// CapVersions returns a copy in which no version is above the given one.
func (o PerToken) CapVersions(version uint64) PerToken {
	after := o
	o.Walk(func(owner token.Hash, s Store) bool {
		if capped := s.CapVersions(version); capped != s {
			after = after.With(owner, capped)
		}
		return true
	})
	return after
}

// Walk yields the Store of each owner, sorted by hash.
func (o PerToken) Walk(yield func(owner token.Hash, s Store) bool) {
	if o.tree == nil {
		return
	}
	it := o.tree.Root().Iterator()
	for k, s, ok := it.Next(); ok; k, s, ok = it.Next() {
		if !yield(token.Hash(k), s) {
			return
		}
	}
}
