package forest

import (
	"hash/maphash"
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
}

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
	i := t.alloc()
	// The caller's string may be part of a large log entry.
	t.edit(i).name = strings.Clone(name)
	t.byName.add(maphash.String(t.seed, name), i)
	t.order.add(i)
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
	t.free(i)
}

// addToken adds token r to the list of path i.
func (t *pathTable) addToken(i uint32, r Ref) {
	p := t.edit(i)
	n := t.nodes.mutable(r)
	n.source = pathLinks{path: i, older: p.first}
	if p.first != 0 {
		t.nodes.mutable(p.first).source.newer = r
	}
	p.first = r
	p.tokens++
	if n.state == Active {
		p.active++
	}
}

// removeToken removes token r from the list of its path and reports whether the list is empty.
func (t *pathTable) removeToken(r Ref) (empty bool) {
	n := t.nodes.mutable(r)
	s := n.source
	p := t.edit(s.path)
	if s.newer != 0 {
		t.nodes.mutable(s.newer).source.older = s.older
	} else {
		p.first = s.older
	}
	if s.older != 0 {
		t.nodes.mutable(s.older).source.newer = s.newer
	}
	p.tokens--
	if n.state == Active {
		p.active--
	}
	return p.tokens == 0
}
