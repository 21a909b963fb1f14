package forest

import (
	"hash/maphash"
	"slices"
	"sort"
	"strings"
)

// path is a source path of tokens. A revocation marks it dead and removes it from the indexes, so a
// later token with the same source path gets a new path.
type path struct {
	name   string
	first  Ref        // newest token
	tokens uint32     // in the list that starts at first
	active uint32     // tokens in the state Active
	queue  queueLinks // in the reclaim queue, if dead
	dead   bool
}

// pathTable stores the source paths with their lists of tokens, and finds the live paths by name
// and in sorted order.
type pathTable struct {
	arena[path]
	byName      index
	order       pathIndex
	seed        maphash.Seed
	revocations []PrefixRevocation // pending, oldest first; never changed in place
	nodes       *nodeTable
	textBytes   int // of all names
}

func (t *pathTable) at(i uint32) *path   { return itemAt(&t.arena, i) }
func (t *pathTable) edit(i uint32) *path { return editItem(&t.arena, i) }

func (t *pathTable) init(nodes *nodeTable) {
	t.nodes = nodes
	t.arena = newArena[path]()
	t.seed = maphash.MakeSeed()
	t.byName = newIndex(func(i uint32) uint64 { return maphash.String(t.seed, t.at(i).name) })
	t.order.name = func(i uint32) string { return t.at(i).name }
}

// find returns the live path with that name, or 0.
func (t *pathTable) find(name string) uint32 {
	return t.byName.find(maphash.String(t.seed, name), func(i uint32) bool { return t.at(i).name == name })
}

// acquire returns the live path with that name, and creates it if necessary.
func (t *pathTable) acquire(name string) uint32 {
	if i := t.find(name); i != 0 {
		return i
	}
	i := t.add(name)
	t.byName.add(maphash.String(t.seed, name), i)
	t.order.add(i)
	return i
}

// add stores a path that is in no index.
func (t *pathTable) add(name string) uint32 {
	i := allocItem(&t.arena)
	// The caller's string may be part of a large log entry.
	t.edit(i).name = strings.Clone(name)
	t.textBytes += len(name)
	return i
}

// markDead marks path i as dead. The caller removes it from the sorted index.
func (t *pathTable) markDead(i uint32) {
	t.byName.remove(maphash.String(t.seed, t.at(i).name), i)
	t.edit(i).dead = true
}

// release frees path i, which has no tokens and is not in the queue.
func (t *pathTable) release(i uint32) {
	if p := t.at(i); !p.dead {
		t.byName.remove(maphash.String(t.seed, p.name), i)
		t.order.remove(i)
	}
	t.textBytes -= len(t.at(i).name)
	freeItem(&t.arena, i)
}

// addToken adds token r to the list of path i.
func (t *pathTable) addToken(i uint32, r Ref) {
	p := t.edit(i)
	n := t.nodes.mutable(r)
	n.path = i
	t.nodes.mutableDetail(r).source = pathLinks{older: p.first}
	if p.first != 0 {
		t.nodes.mutableDetail(p.first).source.newer = r
	}
	p.first = r
	p.tokens++
	if n.state == Active {
		p.active++
	}
}

// removeToken removes token r from the list of its path and reports whether the list is empty.
func (t *pathTable) removeToken(r Ref) (empty bool) {
	n, s := t.nodes.get(r), t.nodes.detail(r).source
	p := t.edit(n.path)
	if s.newer != 0 {
		t.nodes.mutableDetail(s.newer).source.older = s.older
	} else {
		p.first = s.older
	}
	if s.older != 0 {
		t.nodes.mutableDetail(s.older).source.newer = s.newer
	}
	p.tokens--
	if n.state == Active {
		p.active--
	}
	return p.tokens == 0
}

// chunkSize is the largest number of items in a chunk of a pathIndex.
const chunkSize = 512

// pathIndex is a sorted set of paths: a B-tree of two levels. The upper level is a plain slice.
// Each split shifts it, which moves 160 kB for five million paths every few hundred insertions.
type pathIndex struct {
	chunks [][]uint32
	name   func(uint32) string
}

// seek returns the chunk and offset of the first item whose name is ≥ key. The chunk is len(chunks)
// if there is none.
func (o *pathIndex) seek(key string) (c, i int) {
	c = sort.Search(len(o.chunks), func(c int) bool {
		chunk := o.chunks[c]
		return o.name(chunk[len(chunk)-1]) >= key
	})
	if c == len(o.chunks) {
		return c, 0
	}
	return c, sort.Search(len(o.chunks[c]), func(i int) bool { return o.name(o.chunks[c][i]) >= key })
}

// add inserts an item whose name is not in the set.
func (o *pathIndex) add(item uint32) {
	c, i := o.seek(o.name(item))
	if c == len(o.chunks) {
		if c == 0 {
			o.chunks = [][]uint32{{item}}
			return
		}
		c--
		i = len(o.chunks[c])
	}
	chunk := slices.Insert(o.chunks[c], i, item)
	o.chunks[c] = chunk
	if len(chunk) > chunkSize {
		half := len(chunk) / 2
		if c == len(o.chunks)-1 && i == len(chunk)-1 {
			half = len(chunk) - 1 // keep chunks full when names arrive in order
		}
		o.chunks[c] = slices.Clone(chunk[:half])
		o.chunks = slices.Insert(o.chunks, c+1, slices.Clone(chunk[half:]))
	}
}

// remove deletes an item, which must be in the set.
func (o *pathIndex) remove(item uint32) {
	c, i := o.seek(o.name(item))
	o.chunks[c] = slices.Delete(o.chunks[c], i, i+1)
	o.mergeChunk(c)
}

// mergeChunk drops chunk c if it is empty and joins it with the next if both are small.
func (o *pathIndex) mergeChunk(c int) {
	if len(o.chunks[c]) == 0 {
		o.chunks = slices.Delete(o.chunks, c, c+1)
		return
	}
	if c+1 < len(o.chunks) && len(o.chunks[c])+len(o.chunks[c+1]) < chunkSize/2 {
		o.chunks[c] = append(o.chunks[c], o.chunks[c+1]...)
		o.chunks = slices.Delete(o.chunks, c+1, c+2)
	}
}

// walk yields the items whose name starts with prefix, in order.
func (o *pathIndex) walk(prefix string, yield func(uint32) bool) { o.walkFrom(prefix, "", yield) }

// walkFrom is walk for the names greater than after.
func (o *pathIndex) walkFrom(prefix, after string, yield func(uint32) bool) {
	from := prefix
	if after != "" {
		from = max(from, after+"\x00")
	}
	for c, i := o.seek(from); c < len(o.chunks); c, i = c+1, 0 {
		for _, item := range o.chunks[c][i:] {
			if !strings.HasPrefix(o.name(item), prefix) || !yield(item) {
				return
			}
		}
	}
}

// removePrefix deletes all items whose name starts with prefix and returns them in order.
func (o *pathIndex) removePrefix(prefix string) []uint32 {
	var items []uint32
	o.walk(prefix, func(item uint32) bool {
		items = append(items, item)
		return true
	})
	if len(items) == 0 {
		return nil
	}
	c, i := o.seek(prefix)
	left := len(items)
	n := min(left, len(o.chunks[c])-i)
	o.chunks[c] = slices.Delete(o.chunks[c], i, i+n)
	left -= n
	last := c + 1
	for left > 0 && left >= len(o.chunks[last]) {
		left -= len(o.chunks[last])
		last++
	}
	if left > 0 {
		o.chunks[last] = slices.Delete(o.chunks[last], 0, left)
	}
	o.chunks = slices.Delete(o.chunks, c+1, last)
	o.mergeChunk(c)
	return items
}
