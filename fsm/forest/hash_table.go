package forest

import (
	"fmt"
	"iter"
	"slices"
)

// The index is an extendible hash table of item numbers: a directory, indexed by the
// top bits of the hash, of small open-addressing tables (shards) that split and merge
// one at a time. One big table would have to move all its entries at once when it
// doubles: half a second at five million tokens.
//
//	hash: | directory: depth bits ... | ... | tag: 7 bits | slot: 10 bits |

const (
	shardSlots = 1024
	shardFull  = shardSlots / 8 * 7 // largest number of non-empty slots
	shardSmall = shardSlots / 8     // the two halves of a split (buddies) merge if both are below this size

	// shardReserved is the average load that reserve plans for. Few shards exceed it enough to
	// split.
	shardReserved = shardFull - shardFull/8

	tagEmpty   = 0
	tagDeleted = 1
)

// index finds items by key. It stores no keys: when a shard is rebuilt, hash recomputes the hash of
// each item.
type index struct {
	dir   []*shard
	depth uint
	count int
	hash  func(uint32) uint64
}

// shard has no pointers, so that the garbage collector does not scan it.
type shard struct {
	depth uint16
	used  uint16 // slots that are not empty
	live  uint16
	tags  [shardSlots]uint8
	items [shardSlots]uint32
}

func newIndex(hash func(uint32) uint64) index {
	return index{dir: []*shard{new(shard)}, hash: hash}
}

func tagOf(h uint64) uint8 { return uint8(h>>10) | 0x80 }

// at returns the directory position of h. At depth 0, the shift by 64 gives 0.
func (x *index) at(h uint64) uint64 { return h >> (64 - x.depth) }

// find returns the item with hash h for which same reports true, or 0.
func (x *index) find(h uint64, same func(uint32) bool) uint32 {
	s := x.dir[x.at(h)]
	tag := tagOf(h)
	for i := h % shardSlots; ; i = (i + 1) % shardSlots {
		switch s.tags[i] {
		case tagEmpty:
			return 0
		case tag:
			if same(s.items[i]) {
				return s.items[i]
			}
		}
	}
}

// prefetchGroup is the number of keys whose slots are loaded together.
const prefetchGroup = 32

// prefetch loads the slots of hashes into the processor's cache. In this short loop the cache misses
// overlap, whereas find and add wait for each one. The result only keeps the compiler from removing
// the loads.
//
//go:noinline
func (x *index) prefetch(hashes []uint64) (sum uint32) {
	for _, h := range hashes {
		s := x.dir[x.at(h)]
		sum += uint32(s.used) + uint32(s.tags[h%shardSlots]) + s.items[h%shardSlots]
	}
	return sum
}

// firstMissing returns the first of items that find does not return for its own key, or 0.
func (x *index) firstMissing(items iter.Seq[uint32], sameKey func(a, b uint32) bool) uint32 {
	group, hashes := make([]uint32, 0, prefetchGroup), make([]uint64, 0, prefetchGroup)
	search := func() uint32 {
		x.prefetch(hashes)
		for i, item := range group {
			if x.find(hashes[i], func(found uint32) bool { return found == item || sameKey(found, item) }) != item {
				return item
			}
		}
		group, hashes = group[:0], hashes[:0]
		return 0
	}
	for item := range items {
		group = append(group, item)
		hashes = append(hashes, x.hash(item))
		if len(group) < prefetchGroup {
			continue
		}
		if missing := search(); missing != 0 {
			return missing
		}
	}
	return search()
}

// add inserts an item that is not in the index.
func (x *index) add(h uint64, item uint32) {
	s := x.dir[x.at(h)]
	for s.used >= shardFull {
		x.grow(s, h)
		s = x.dir[x.at(h)]
	}
	s.put(h, item)
	x.count++
}

func (s *shard) put(h uint64, item uint32) {
	i := h % shardSlots
	for s.tags[i] > tagDeleted {
		i = (i + 1) % shardSlots
	}
	if s.tags[i] == tagEmpty {
		s.used++
	}
	s.tags[i], s.items[i] = tagOf(h), item
	s.live++
}

// remove deletes an item, which must be in the index.
func (x *index) remove(h uint64, item uint32) {
	s := x.dir[x.at(h)]
	i := h % shardSlots
	for s.items[i] != item || s.tags[i] <= tagDeleted {
		i = (i + 1) % shardSlots
	}
	s.tags[i] = tagDeleted
	s.live--
	x.count--
	if s.tags[(i+1)%shardSlots] == tagEmpty { // no probe continues past this slot
		for ; s.tags[i] == tagDeleted; i = (i - 1) % shardSlots {
			s.tags[i] = tagEmpty
			s.used--
		}
	}
	if s.live < shardSmall && s.depth > 0 {
		x.merge(s, h)
	}
}

// grow makes room in s, the shard of h: it drops the deleted slots or splits the shard.
func (x *index) grow(s *shard, h uint64) {
	if s.live <= shardFull/2 {
		x.replace(s, h, x.rebuilt(s.depth, s))
		return
	}
	x.split(s, h)
}

// split replaces s, the shard of h, with two shards.
func (x *index) split(s *shard, h uint64) {
	if uint(s.depth) == x.depth {
		dir := make([]*shard, 2*len(x.dir))
		for i, d := range x.dir {
			dir[2*i], dir[2*i+1] = d, d
		}
		x.dir = dir
		x.depth++
	}
	lo, hi := &shard{depth: s.depth + 1}, &shard{depth: s.depth + 1}
	for i, item := range s.items {
		if s.tags[i] <= tagDeleted {
			continue
		}
		ih := x.hash(item)
		if ih>>(63-s.depth)&1 == 0 {
			lo.put(ih, item)
		} else {
			hi.put(ih, item)
		}
	}
	first, span := x.places(s, h)
	for i := range span {
		if i < span/2 {
			x.dir[first+i] = lo
		} else {
			x.dir[first+i] = hi
		}
	}
}

// reserve rebuilds the index with enough shards for n items. Call it early, while there are few
// items to move.
func (x *index) reserve(n int) {
	depth := uint(0)
	for n>>depth > shardReserved {
		depth++
	}
	if depth <= x.depth {
		return
	}
	former := slices.Compact(x.dir)
	x.dir = make([]*shard, 1<<depth)
	x.depth = depth
	x.count = 0
	for i := range x.dir {
		x.dir[i] = &shard{depth: uint16(depth)}
		// If the first access to new memory is a read, the first write causes a second page fault.
		clear(x.dir[i].items[:])
	}
	for _, s := range former {
		for i, item := range s.items {
			if s.tags[i] > tagDeleted {
				x.add(x.hash(item), item)
			}
		}
	}
}

// merge joins s, the shard of h, with its buddy if that is small too.
func (x *index) merge(s *shard, h uint64) {
	buddy := x.dir[x.at(h^1<<(64-s.depth))]
	if buddy.depth != s.depth || buddy.live >= shardSmall {
		return
	}
	m := x.rebuilt(s.depth-1, s, buddy)
	x.replace(m, h, m)
}

// rebuilt returns a new shard with the live items of the given ones.
func (x *index) rebuilt(depth uint16, from ...*shard) *shard {
	n := &shard{depth: depth}
	for _, s := range from {
		for i, item := range s.items {
			if s.tags[i] > tagDeleted {
				n.put(x.hash(item), item)
			}
		}
	}
	return n
}

// replace makes n the shard of all directory entries that a shard with the depth of old has for
// hash h.
func (x *index) replace(old *shard, h uint64, n *shard) {
	first, span := x.places(old, h)
	for i := range span {
		x.dir[first+i] = n
	}
}

// places returns the part of the directory that leads to s, the shard of h.
func (x *index) places(s *shard, h uint64) (first, span uint64) {
	span = 1 << (x.depth - uint(s.depth))
	return x.at(h) &^ (span - 1), span
}

// check verifies that every stored item can be found.
func (x *index) check() error {
	for _, s := range x.dir {
		for j, item := range s.items {
			if s.tags[j] <= tagDeleted {
				continue
			}
			h := x.hash(item)
			if x.dir[x.at(h)] != s || x.find(h, func(c uint32) bool { return c == item }) != item {
				return fmt.Errorf("item %d cannot be found by its hash", item)
			}
		}
	}
	return x.checkCounts()
}

// checkCounts verifies the item counters. A caller that has already found x.count items by their
// keys needs only this part of check, and avoids reading every key again in hash order.
func (x *index) checkCounts() error {
	items := 0
	for i, s := range x.dir {
		used, live := 0, 0
		for _, tag := range s.tags {
			if tag != tagEmpty {
				used++
			}
			if tag > tagDeleted {
				live++
			}
		}
		if int(s.used) != used || int(s.live) != live || used > shardFull {
			return fmt.Errorf("%d slots and %d items in a shard, counted %d and %d", used, live, s.used, s.live)
		}
		if first, span := x.places(s, uint64(i)<<(64-x.depth)); uint64(i) == first+span-1 {
			items += live
		}
	}
	if items != x.count {
		return fmt.Errorf("%d items, counted %d", items, x.count)
	}
	return nil
}
