package storage

import (
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// PerToken maps tokens to non-empty Stores. Like a Store, it is immutable. The zero value is empty.
type PerToken struct {
	stores  ordered.Tree[Store] // by the hash of the token
	entries int
	bytes   int
}

// Len returns the number of owners.
func (o PerToken) Len() int { return ordered.Len(o.stores) }

// Entries returns the number of entries of all owners.
func (o PerToken) Entries() int { return o.entries }

// Bytes returns the size of the keys and values of all owners.
func (o PerToken) Bytes() int { return o.bytes }

// Of returns the Store of one token.
func (o PerToken) Of(owner token.Hash) Store { return ordered.At(o.stores, string(owner[:])) }

// ByHash returns the Stores by the bytes of the hashes.
func (o PerToken) ByHash() ordered.Tree[Store] { return o.stores }

// With returns a copy in which owner has the Store s.
func (o PerToken) With(owner token.Hash, s Store) PerToken {
	old := o.Of(owner)
	if old.Len() == 0 && s.Len() == 0 {
		return o
	}
	if s.Len() == 0 {
		o.stores = ordered.Delete(o.stores, string(owner[:]))
	} else {
		o.stores = ordered.Put(o.stores, string(owner[:]), s, 0)
	}
	o.entries, o.bytes = o.entries+s.Len()-old.Len(), o.bytes+s.Bytes()-old.Bytes()
	return o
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
	ordered.From(o.stores, "", func(key string, s Store) bool { return yield(token.Hash([]byte(key)), s) })
}
