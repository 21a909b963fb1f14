package jwt

import (
	"slices"
	"sync"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/tokengrove/grove/fsm/namespace"
)

// teamKey is the key of an entry that belongs to a team, or to the root namespace.
type teamKey interface {
	comparable
	team() namespace.ID
}

// teamCache is a cache in which one team cannot evict the entries of those that have fewer. Their logins
// depend on them: a code is exchanged only once, and cached keys outlast an outage.
type teamCache[K teamKey, V any] struct {
	entries     *lru.Cache[K, V]
	size, share int // the entries of all, and those of one team
	adding      sync.Mutex
}

// newTeamCache returns an empty cache. onEvict may be nil.
func newTeamCache[K teamKey, V any](size, share int, onEvict func(K, V)) *teamCache[K, V] {
	entries, err := lru.NewWithEvict(size, onEvict)
	if err != nil {
		panic(err) // the size is not positive
	}
	return &teamCache[K, V]{entries: entries, size: size, share: share}
}

func (c *teamCache[K, V]) get(key K) (V, bool) { return c.entries.Get(key) }

// add stores a value unless the key has one, and returns the stored value.
func (c *teamCache[K, V]) add(key K, value V) V {
	c.adding.Lock()
	defer c.adding.Unlock()
	if present, ok := c.entries.Peek(key); ok {
		return present
	}
	c.makeRoom(key.team())
	c.entries.Add(key, value)
	return value
}

// makeRoom evicts the oldest entry of a team that has used up its share, or else of the team with the most
// entries if the cache is full.
func (c *teamCache[K, V]) makeRoom(team namespace.ID) {
	keys, counts, largest := c.entries.Keys(), map[namespace.ID]int{}, team
	for _, k := range keys {
		owner := k.team()
		if counts[owner]++; counts[owner] > counts[largest] {
			largest = owner
		}
	}
	if team != namespace.Root && counts[team] >= c.share {
		largest = team
	} else if len(keys) < c.size {
		return
	}
	c.entries.Remove(keys[slices.IndexFunc(keys, func(k K) bool { return k.team() == largest })])
}
