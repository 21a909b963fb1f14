package leasecount

import (
	"fmt"
	"maps"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/unicode15"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/token"
)

// Counter counts the subjects of one key.
type Counter struct {
	Key      Key
	total    int
	byEntity map[identity.ID]int // nil unless Key.PerEntity
	// wrappedBy counts the subjects by Subject.WrappedBy. It is nil but for the Max of a global quota.
	wrappedBy map[token.Accessor]int
}

// Total returns the number of subjects.
func (c *Counter) Total() int { return c.total }

// OfEntity returns the number of subjects that were made with that entity ID. The key must be
// PerEntity.
func (c *Counter) OfEntity(id identity.ID) int { return c.byEntity[id] }

// WrappedBy returns the number of wrapping tokens of a tree in a global quota, and 0 in any other.
func (c *Counter) WrappedBy(tree token.Accessor) int { return c.wrappedBy[tree] }

// Tally counts tokens and leases for a fixed list of keys.
type Tally struct {
	keys             []Key
	counters         map[Key]*Counter
	total, perEntity quota.Index[Counter]
	mountsWithPaths  map[string]bool // the mounts of the keys that have a suffix
	// owners has the leases of each token, by the number that the lease table gives it. The end of
	// a token thus frees all its leases in one step, and needs no look at the token.
	owners  map[uint64]*owner
	entries int // of the maps that grow with the subjects
}

type owner struct {
	entity identity.ID
	leases map[*Counter]int
}

// NewTally returns a tally without subjects. It keeps keys, which must be distinct.
func NewTally(keys []Key) *Tally {
	t := &Tally{
		keys: keys, counters: map[Key]*Counter{}, mountsWithPaths: map[string]bool{}, owners: map[uint64]*owner{},
	}
	for _, k := range keys {
		c := &Counter{Key: k}
		t.counters[k] = c
		if k.PerEntity {
			c.byEntity = map[identity.ID]int{}
			t.perEntity.Add(k.Scope, c)
		} else {
			t.total.Add(k.Scope, c)
		}
		if k == (Key{}) {
			c.wrappedBy = map[token.Accessor]int{}
		}
		if k.Scope.Suffix != "" {
			t.mountsWithPaths[k.Scope.Mount] = true
		}
	}
	return t
}

// Keys returns the keys of NewTally. A nil Tally has none.
func (t *Tally) Keys() []Key {
	if t == nil {
		return nil
	}
	return t.keys
}

// Counter returns the counter of a key, or nil. A nil Tally has none.
func (t *Tally) Counter(k Key) *Counter {
	if t == nil {
		return nil
	}
	return t.counters[k]
}

// Match returns the counters of s: one for all subjects, and one for each entity. Each may be nil.
func (t *Tally) Match(s Subject) [2]*Counter {
	path := t.foldSuffix(s.Path)
	if s.Entity.IsZero() {
		return [2]*Counter{t.total.Find(path, s.Role)}
	}
	return [2]*Counter{t.total.Find(path, s.Role), t.perEntity.Find(path, s.Role)}
}

// foldSuffix folds the part of a path below its mount, if a key depends on that part.
func (t *Tally) foldSuffix(path string) string {
	for i := 0; i < len(path) && len(t.mountsWithPaths) > 0; i++ {
		if path[i] == '/' && t.mountsWithPaths[path[:i+1]] {
			return path[:i+1] + unicode15.Fold(path[i+1:])
		}
	}
	return path
}

// AddToken adds a token if n is 1, and removes it if n is -1.
func (t *Tally) AddToken(s Subject, n int) {
	for _, c := range t.Match(s) {
		if c == nil {
			continue
		}
		if t.add(c, s.Entity, n); s.WrappedBy != "" && c.wrappedBy != nil {
			t.entries += addCount(c.wrappedBy, token.Accessor(strings.Clone(string(s.WrappedBy))), n)
		}
	}
}

// AddLease adds a lease of an owner if n is 1, and removes it if n is -1.
func (t *Tally) AddLease(number uint64, s Subject, n int) {
	for _, c := range t.Match(s) {
		if c == nil {
			continue
		}
		o := t.owners[number]
		if o == nil {
			o = &owner{s.Entity, map[*Counter]int{}}
			t.owners[number] = o
		}
		t.add(c, s.Entity, n)
		if t.entries += addCount(o.leases, c, n); len(o.leases) == 0 {
			delete(t.owners, number)
		}
	}
}

// RemoveOwner removes all leases of an owner.
func (t *Tally) RemoveOwner(number uint64) {
	o := t.owners[number]
	if o == nil {
		return
	}
	for c, n := range o.leases { // order: sums
		t.add(c, o.entity, -n)
	}
	t.entries -= len(o.leases)
	delete(t.owners, number)
}

func (t *Tally) add(c *Counter, entity identity.ID, n int) {
	c.total += n
	if c.Key.PerEntity {
		t.entries += addCount(c.byEntity, entity, n)
	}
}

// addCount changes a count, deletes it at zero, and returns the change of the map's length.
func addCount[K comparable](counts map[K]int, key K, n int) int {
	before := len(counts)
	if counts[key] += n; counts[key] == 0 {
		delete(counts, key)
	}
	return len(counts) - before
}

// Footprint returns the estimated memory of the counts of entities and owners. A nil Tally has none.
func (t *Tally) Footprint() int {
	const entryBytes, ownerBytes = 56, 256
	if t == nil {
		return 0
	}
	return t.entries*entryBytes + len(t.owners)*ownerBytes
}

// Compare returns an error if the counts differ from those of want, which has the same keys.
func (t *Tally) Compare(want *Tally) error {
	for _, k := range t.keys {
		if c, w := t.counters[k], want.counters[k]; c.total != w.total || !maps.Equal(c.byEntity, w.byEntity) ||
			!maps.Equal(c.wrappedBy, w.wrappedBy) {
			return fmt.Errorf("%+v counts %d for %d entities, but has %d for %d",
				k, c.total, len(c.byEntity), w.total, len(w.byEntity))
		}
	}
	if t.entries != want.entries || len(t.owners) != len(want.owners) {
		return fmt.Errorf("%d entries and %d owners are counted, but %d and %d exist",
			t.entries, len(t.owners), want.entries, len(want.owners))
	}
	return nil
}
