package forest

import (
	"errors"
	"fmt"
	"slices"
)

// Check verifies the invariants of the package comment and returns the first violation. It reads
// all tokens, which takes some seconds for five million.
func (f *Forest) Check() error {
	for _, check := range f.Checks() {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

// Checks returns the parts of Check. They only read, and may run concurrently.
func (f *Forest) Checks() []func() error { return append(f.structureChecks(), f.ContentChecks()...) }

// structureChecks returns the checks of the indexes and links that Builder derives from the rows of
// a snapshot. A restore can skip them: no snapshot can make them fail, because Builder refuses
// duplicates and rows out of order.
func (f *Forest) structureChecks() []func() error {
	return nameErrors([]namedCheck{
		{"hashes", f.checkHashes},
		{"accessors", f.checkAccessors},
		{"trees", f.checkTrees},
		{"paths", func() error { return f.paths.checkLists(f.nextSeq) }},
		{"entities", f.owners.check},
		{"deadlines", f.checkDeadlines},
		{"creation numbers", f.checkNumbers},
		{"properties", f.checkProperties},
		{"origins", f.checkOrigins},
		{"reclaim queue", f.queue.check},
		{"memory", f.checkMemory},
	})
}

// ContentChecks returns the parts of Check that a forest needs after a restore.
func (f *Forest) ContentChecks() []func() error {
	return nameErrors([]namedCheck{
		{"order of paths", f.paths.checkOrder},
		{"revoked sets", f.SetRevocations().check},
		{"requests", f.queue.checkRequests},
		{"footprint", f.checkFootprint},
		{"constraints", f.checkConstraints},
	})
}

type namedCheck struct {
	part string
	run  func() error
}

func nameErrors(named []namedCheck) (checks []func() error) {
	for _, c := range named {
		checks = append(checks, func() error {
			if err := c.run(); err != nil {
				return fmt.Errorf("%s: %w", c.part, err)
			}
			return nil
		})
	}
	return checks
}

// checkHashes verifies that the hash index finds exactly the existing tokens.
func (f *Forest) checkHashes() error {
	same := func(a, b uint32) bool { return f.index.sameHash(Ref(a), Ref(b)) }
	if r := Ref(f.index.byHash.firstMissing(allItems(&f.nodes.arena), same)); r != 0 {
		return fmt.Errorf("token %s is not found by its hash", f.nodes.detail(r).hash)
	}
	if f.index.byHash.count != f.Len() {
		return fmt.Errorf("%d tokens, %d hashes", f.Len(), f.index.byHash.count)
	}
	return f.index.byHash.checkCounts()
}

// checkAccessors verifies that the accessor index finds exactly the existing tokens.
func (f *Forest) checkAccessors() error {
	same := func(a, b uint32) bool { return f.index.sameAccessor(Ref(a), Ref(b)) }
	if r := Ref(f.index.byAccessor.firstMissing(allItems(&f.nodes.arena), same)); r != 0 {
		return fmt.Errorf("token %s is not found by its accessor", f.nodes.detail(r).hash)
	}
	if f.index.byAccessor.count != f.Len() {
		return fmt.Errorf("%d tokens, %d accessors", f.Len(), f.index.byAccessor.count)
	}
	return f.index.byAccessor.checkCounts()
}

// checkNumbers verifies that creation numbers are unique and below that of the next token.
func (f *Forest) checkNumbers() error {
	count, last, ascending := 0, uint64(0), true
	for r := range f.Walk {
		n := f.nodes.get(r)
		if n.seq == 0 || n.seq >= f.nextSeq {
			return fmt.Errorf("token %s has number %d, the next is %d", f.nodes.detail(r).hash, n.seq, f.nextSeq)
		}
		count++
		ascending = ascending && n.seq > last
		last = n.seq
	}
	if count != f.Len() {
		return fmt.Errorf("%d tokens, %d in memory", f.Len(), count)
	}
	if ascending { // as after a restore
		return nil
	}
	seqs := make([]uint64, 0, count)
	for r := range f.Walk {
		seqs = append(seqs, f.nodes.get(r).seq)
	}
	slices.Sort(seqs)
	for i := 1; i < len(seqs); i++ {
		if seqs[i] == seqs[i-1] {
			return fmt.Errorf("two tokens have number %d", seqs[i])
		}
	}
	return nil
}

// checkTrees verifies that each parent lists all its children, newest first, and is older than they
// are.
func (f *Forest) checkTrees() error {
	children, listed := 0, 0
	for r := range f.Walk {
		n, d := f.nodes.get(r), f.nodes.detail(r)
		if n.parent != 0 {
			children++
		} else if d.links.newer != 0 || d.links.older != 0 {
			return fmt.Errorf("token %s has siblings and no parent", d.hash)
		}
		newer, bound := Ref(0), f.nextSeq
		for c := d.links.child; c != 0; newer, c = c, f.nodes.detail(c).links.older {
			if !hasItem(&f.nodes.arena, uint32(c)) {
				return fmt.Errorf("token %s has a child that does not exist", d.hash)
			}
			k := f.nodes.get(c)
			linked := k.parent == r && f.nodes.detail(c).links.newer == newer
			inOrder := n.seq < k.seq && k.seq < bound
			if !linked || !inOrder {
				return fmt.Errorf("token %s: child %s is out of place", d.hash, f.nodes.detail(c).hash)
			}
			bound = k.seq
			listed++
		}
	}
	if children != listed {
		return fmt.Errorf("%d tokens have a parent, parents have %d", children, listed)
	}
	return nil
}

// checkLists verifies that each path lists all its tokens, newest first.
func (t *pathTable) checkLists(nextSeq uint64) error {
	tokens := 0
	for i := range allItems(&t.arena) {
		p := t.at(i)
		listed, active := 0, 0
		newer, bound := Ref(0), nextSeq
		for r := p.first; r != 0; newer, r = r, t.nodes.detail(r).source.older {
			n, d := t.nodes.get(r), t.nodes.detail(r)
			linked := hasItem(&t.nodes.arena, uint32(r)) && n.path == i && d.source.newer == newer
			if !linked || n.seq >= bound {
				return fmt.Errorf("path %q: token %s is out of place", p.name, d.hash)
			}
			bound = n.seq
			listed++
			if n.state == Active {
				active++
			}
		}
		if listed == 0 || listed != int(p.tokens) || active != int(p.active) {
			return fmt.Errorf("path %q has %d tokens, %d active, and counts %d and %d",
				p.name, listed, active, p.tokens, p.active)
		}
		tokens += listed
	}
	if tokens != t.nodes.count {
		return fmt.Errorf("%d tokens on paths, %d in all", tokens, t.nodes.count)
	}
	return nil
}

// checkOrder verifies that each live path is in the sorted index and in the name index once.
func (t *pathTable) checkOrder() error {
	live := 0
	for i := range allItems(&t.arena) {
		if t.at(i).dead {
			continue
		}
		live++
		if t.find(t.at(i).name) != i {
			return fmt.Errorf("path %q is not found by its name", t.at(i).name)
		}
	}
	ordered, last := 0, uint32(0)
	for _, chunk := range t.order.chunks {
		if len(chunk) == 0 || len(chunk) > chunkSize {
			return fmt.Errorf("a chunk of %d paths", len(chunk))
		}
		for _, i := range chunk {
			isLive := hasItem(&t.arena, i) && !t.at(i).dead
			if !isLive || (last != 0 && t.at(last).name >= t.at(i).name) {
				return fmt.Errorf("path %q is out of place", t.at(i).name)
			}
			last = i
			ordered++
		}
	}
	if ordered != live || t.byName.count != live {
		return fmt.Errorf("%d live paths, %d in order, %d by name", live, ordered, t.byName.count)
	}
	return t.byName.check()
}

// checkProperties verifies that properties are stored once, with the right reference count.
func (f *Forest) checkProperties() error {
	refs := make([]uint32, arenaSize(&f.properties.arena))
	for r := range f.Walk {
		if p := f.nodes.get(r).properties; !hasItem(&f.properties.arena, p) {
			return fmt.Errorf("token %s has no properties", f.nodes.detail(r).hash)
		}
		refs[f.nodes.get(r).properties]++
	}
	texts, large := make(map[string]bool, f.properties.count), 0
	for i := range allItems(&f.properties.arena) {
		p := f.properties.at(i)
		if refs[i] == 0 || refs[i] != p.tokens || texts[p.text] {
			return fmt.Errorf("%q has %d tokens and counts %d, or is there twice", p.text, refs[i], p.tokens)
		}
		texts[p.text] = true
		large += excess(len(p.text))
	}
	if large != f.properties.excess {
		return fmt.Errorf("%d bytes of large ones, counted %d", large, f.properties.excess)
	}
	if f.properties.byText.count != len(texts) {
		return fmt.Errorf("%d distinct sets, but %d in the index", len(texts), f.properties.byText.count)
	}
	return f.properties.byText.check()
}

// checkDeadlines verifies the heap order, and that the heap holds exactly the active tokens with a
// deadline.
func (f *Forest) checkDeadlines() error {
	d := &f.deadlines
	for i := range d.heap.len {
		e := d.heap.at(i)
		n := f.nodes.get(e.ref)
		switch {
		case !hasItem(&f.nodes.arena, uint32(e.ref)) || *d.places.at(int(e.ref)) != uint32(i+1):
			return fmt.Errorf("heap position %d does not match the position of its token", i)
		case n.state != Active || n.deadline != e.deadline || e.deadline == 0:
			return fmt.Errorf("token %s has state %d and deadline %d, its entry %d",
				d.hashOf(e.ref), n.state, n.deadline, e.deadline)
		case i > 0 && !d.less(d.heap.at((i-1)/4), e):
			return fmt.Errorf("token %s is due before the one above it", d.hashOf(e.ref))
		}
	}
	due := 0
	for r := range f.Walk {
		if n := f.nodes.get(r); n.state == Active && n.deadline != 0 {
			due++
		}
	}
	if due != d.heap.len {
		return fmt.Errorf("%d tokens have a deadline, %d in the heap", due, d.heap.len)
	}
	return nil
}

// check verifies that the queue holds each marked token and path once.
func (q *reclaimQueue) check() error {
	want := 0
	for r := range q.nodes.refs {
		if q.nodes.get(r).state != Active {
			want++
		} else if q.nodes.detail(r).queue != (queueLinks{}) {
			return fmt.Errorf("token %s is active and in the queue", q.nodes.detail(r).hash)
		}
	}
	for i := range allItems(&q.paths.arena) {
		if q.paths.at(i).dead {
			want++
		}
	}
	got, prev := 0, queueItem(0)
	for l := q.first; l != 0; prev, l = l, q.links(l).next {
		if q.links(l).prev != prev || got > want {
			return fmt.Errorf("element %d is out of place", got)
		}
		if !q.isMarked(l) {
			return fmt.Errorf("element %d was not revoked", got)
		}
		got++
	}
	if got != want || q.last != prev {
		return fmt.Errorf("%d elements, of %d that were revoked", got, want)
	}
	return nil
}

// isMarked reports whether the path or token l is marked as revoked.
func (q *reclaimQueue) isMarked(l queueItem) bool {
	if l.isPath() {
		return q.paths.at(l.path()).dead
	}
	return q.nodes.get(l.ref()).state != Active
}

// checkMemory verifies the counters and free lists of the arenas.
func (f *Forest) checkMemory() error {
	if err := checkArena(&f.nodes.arena); err != nil {
		return fmt.Errorf("tokens: %w", err)
	}
	if err := checkArena(&f.nodes.details); err != nil {
		return fmt.Errorf("details: %w", err)
	}
	if !slices.EqualFunc(f.nodes.meta, f.nodes.details.meta, func(a, b pageMeta) bool { return a.used == b.used }) {
		return errors.New("nodes and details occupy different slots")
	}
	if err := checkArena(&f.paths.arena); err != nil {
		return fmt.Errorf("paths: %w", err)
	}
	return checkArena(&f.properties.arena)
}

func checkArena[T any](a *arena[T]) error {
	spare := make(map[uint32]bool, len(a.spare))
	for _, p := range a.spare {
		if spare[p] || a.meta[p].count == pageSize {
			return fmt.Errorf("page %d has no room, or is listed twice", p)
		}
		spare[p] = true
	}
	items := 0
	for range allItems(a) {
		items++
	}
	counted := -1 // slot 0
	for p := range a.meta {
		m := &a.meta[p]
		counted += int(m.count)
		hasUnlistedRoom := m.count < pageSize && !spare[uint32(p)]
		if hasUnlistedRoom || (m.count > 0 && a.pages[p] == nil) {
			return fmt.Errorf("page %d has %d items but is unallocated or missing from the free list", p, m.count)
		}
	}
	if items != a.count || counted != a.count {
		return fmt.Errorf("%d items, counted %d and %d", items, counted, a.count)
	}
	return nil
}
