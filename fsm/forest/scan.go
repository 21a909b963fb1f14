package forest

import (
	"errors"
	"math/bits"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/token"
)

// maxScanCost limits the work of one scan: a step for each condition on each token, plus
// filter.Condition.Cost. It suffices for a short pattern on a million distinct names.
const maxScanCost = 1 << 28

// ErrTooExpensive is the error of a scan that exceeds maxScanCost. The cost depends only on the
// tokens and not on their order in memory, so all replicas agree. The text must not change.
// A pattern is charged once for each set of properties, so a change of interning needs a new
// cluster version.
var ErrTooExpensive = errors.New("the filter is too expensive for these tokens: simplify its regular expressions, or start with a narrower condition")

// scanOrder is a stride n: a scan visits every n-th page first, and then the remaining pages.
type scanOrder int

const (
	// memoryOrder is the order of creation until slots are reused.
	memoryOrder scanOrder = 1
	// sampleFirst gives a sorted list a good cut-off early, even if memory is in reverse order.
	sampleFirst scanOrder = 64
)

// block is the 64 nodes that one word of a refSet covers.
type block struct {
	nodes *[64]node
	first Ref
}

func (c *LiveView) blockOf(r Ref) block {
	first := r &^ 63
	return block{(*[64]node)(c.nodes.pages[r/pageSize][first%pageSize:]), first}
}

// where returns the candidates that satisfy the predicate.
func (b block) where(candidates uint64, predicate func(Ref, *node) bool) (matches uint64) {
	for ; candidates != 0; candidates &= candidates - 1 {
		i := bits.TrailingZeros64(candidates) & 63
		matches |= bit(predicate(b.first+Ref(i), &b.nodes[i])) << i
	}
	return matches
}

// bit converts a bool to 0 or 1. It compiles to branch-free code, which avoids mispredictions.
func bit(set bool) uint64 {
	if set {
		return 1
	}
	return 0
}

// siblingsFrom returns the bit mask of the run of adjacent siblings that starts at index first.
func (b block) siblingsFrom(first int) uint64 {
	parent, end := b.nodes[first].links.parent, first+1
	for end < len(b.nodes) && b.nodes[end].links.parent == parent {
		end++
	}
	return 1<<end - 1<<first
}

// scan passes each block with its live tokens to visit. Reading the nodes from memory is most of
// the cost, so the first scan of a view also counts the children of all tokens.
func (c *LiveView) scan(order scanOrder, visit func(b block, alive uint64)) {
	first := c.children == nil
	if first {
		c.children = make(counters, len(c.nodes.pages))
	}
	for _, sample := range []bool{true, false} {
		for p, page := range c.nodes.pages {
			if page == nil || (p%int(order) == 0) != sample {
				continue
			}
			for r := Ref(p * pageSize); r < Ref(p+1)*pageSize; r += 64 {
				b := c.blockOf(r)
				if first {
					c.findLiving(b)
				}
				visit(b, c.alive.holds[r/64])
			}
		}
	}
}

// findLiving caches which tokens of b are alive, and counts them as children of their parents.
func (c *LiveView) findLiving(b block) {
	var alive uint64
	for i := range b.nodes {
		if n := &b.nodes[i]; n.state == Active && !n.expired(c.now) {
			alive |= 1 << i
		}
	}
	if word := int(b.first / 64); word < len(c.revoked.members) {
		alive &^= c.revoked.members[word]
	}
	if c.first != 0 || len(c.prefixRevocations) > 0 {
		alive &^= b.where(alive, func(_ Ref, n *node) bool { return c.isDead(c.paths.at(n.source.path)) })
	}
	for open := alive; open != 0; {
		first := bits.TrailingZeros64(open)
		parent, siblings := b.nodes[first].links.parent, open&b.siblingsFrom(first)
		switch open &^= siblings; {
		case parent == 0:
		case c.alive.holds.has(parent) || c.Alive(b.first+Ref(first)):
			c.children.add(uint32(parent), bits.OnesCount64(siblings))
		default:
			alive &^= siblings
		}
	}
	c.alive.known[b.first/64], c.alive.holds[b.first/64] = ^uint64(0), alive
}

// counters holds a number for each item of an arena. Pages of zeros are not allocated.
type counters []*[pageSize]uint32

func (c counters) add(i uint32, n int) {
	if c[i/pageSize] == nil {
		c[i/pageSize] = new([pageSize]uint32)
	}
	c[i/pageSize][i%pageSize] += uint32(n)
}

func (c counters) get(i uint32) uint64 {
	if page := c[i/pageSize]; page != nil {
		return uint64(page[i%pageSize])
	}
	return 0
}

// all yields the counters that are not zero.
func (c counters) all(yield func(i uint32, n uint64) bool) {
	for i := range uint32(len(c) * pageSize) {
		if n := c.get(i); n != 0 && !yield(i, n) {
			return
		}
	}
}

// resultCache holds the result of one condition for each item of an arena.
type resultCache struct{ known, holds refSet }

func newResultCache(pages int) resultCache { return resultCache{newRefSet(pages), newRefSet(pages)} }

func (c *resultCache) set(i Ref, holds bool) {
	c.known.add(i)
	if holds {
		c.holds.add(i)
	}
}

// blockTest returns the candidates of a block that satisfy a condition or a filter.
type blockTest func(b block, candidates uint64) uint64

// matcher compiles filters for one view. Its tests evaluate each condition at most once for each
// set of properties, source path or parent.
type matcher struct {
	view   *LiveView
	cost   int64
	locked blockTest // nil until a condition needs it
}

func (m *matcher) compile(f *filter.Filter, env Environment) blockTest {
	var tests []blockTest
	for _, c := range f.Conditions() {
		tests = append(tests, m.compileCondition(c, env))
	}
	return func(b block, candidates uint64) uint64 {
		return f.Select(candidates, func(c *filter.Condition, open uint64) uint64 {
			if m.cost += int64(bits.OnesCount64(open)); m.cost > maxScanCost {
				return 0
			}
			return tests[c.Index](b, open)
		})
	}
}

// compileCondition is Token.satisfies for blocks. Each case calls where itself, so that the
// compiler inlines the predicate.
func (m *matcher) compileCondition(c *filter.Condition, env Environment) blockTest {
	v, bounds := m.view, c.Range(env.Now)
	switch c.Field {
	case filter.Accessor:
		return func(b block, open uint64) uint64 {
			return b.where(open, func(_ Ref, n *node) bool { return n.matchesAccessor(c, v.properties.at(n.properties)) })
		}
	case filter.Orphan:
		// The parent of a live token is dead only if it has orphaned its children.
		return func(b block, open uint64) uint64 {
			return b.where(open, func(_ Ref, n *node) bool { return !v.alive.holds.has(n.links.parent) })
		}
	case filter.Created:
		return func(b block, open uint64) uint64 {
			return b.where(open, func(_ Ref, n *node) bool { return bounds.Contains(int64(n.terms.created)) })
		}
	case filter.Expires:
		return func(b block, open uint64) uint64 {
			return b.where(open, func(_ Ref, n *node) bool { return bounds.Contains(filter.Expiry(n.terms.deadline)) })
		}
	case filter.NumUses:
		return func(b block, open uint64) uint64 {
			return b.where(open, func(_ Ref, n *node) bool { return bounds.Contains(int64(n.usesLeft)) })
		}
	case filter.LastUsed:
		return func(b block, open uint64) uint64 {
			if c.Operator == filter.IsEmpty {
				return b.where(open, func(r Ref, _ *node) bool { return v.LastUsed(r) == 0 })
			}
			return b.where(open, func(r Ref, n *node) bool {
				return bounds.Contains(filter.IdleSince(v.LastUsed(r), n.terms.created, env.TrackedSince, env.Now))
			})
		}
	case filter.Parent, filter.Ancestor:
		return m.compileAncestry(c)
	case filter.Locked:
		return m.compileLocks(env)
	}
	return m.compileInterned(c)
}

// compileInterned compiles a condition on the source path or the properties.
func (m *matcher) compileInterned(c *filter.Condition) blockTest {
	match := func(s string) bool {
		m.cost += c.Cost(s)
		return m.cost <= maxScanCost && c.MatchText(s)
	}
	if c.Field == filter.Path {
		cache := newResultCache(len(m.view.paths.pages))
		return func(b block, open uint64) uint64 {
			return b.where(open, func(_ Ref, n *node) bool {
				if i := n.source.path; !cache.known.has(Ref(i)) {
					cache.set(Ref(i), match(m.view.paths.at(i).name))
				}
				return cache.holds.has(Ref(n.source.path))
			})
		}
	}
	return m.compileProperties(c, match)
}

// compileLabels returns a test for the tokens that may have all the labels. It reads the Bloom
// filters in the order of memory, which is faster than in the order of the tokens.
func (m *matcher) compileLabels(labels bloomFilter) blockTest {
	if labels == 0 {
		return func(_ block, open uint64) uint64 { return open }
	}
	pages := m.view.properties.pages
	passed, screened := newRefSet(len(pages)), make([]bool, len(pages))
	return func(b block, open uint64) uint64 {
		return b.where(open, func(_ Ref, n *node) bool {
			if p := n.properties / pageSize; !screened[p] {
				screened[p] = true
				screenPage(pages[p], labels, passed[p*pageSize/64:])
			}
			return passed.has(Ref(n.properties))
		})
	}
}

// screenPage adds the positions of the properties that may have the labels to passed.
func screenPage(page *[pageSize]properties, labels bloomFilter, passed refSet) {
	for i := range uint(pageSize) {
		passed[i/64] |= bit(page[i].labels.mayContain(labels)) << (i % 64)
	}
}

// compileProperties compiles a condition on the properties. match tests one of their texts.
func (m *matcher) compileProperties(c *filter.Condition, match func(string) bool) blockTest {
	table, screen := &m.view.properties, m.compileLabels(requiredLabel(c))
	cache := newResultCache(len(table.pages))
	return func(b block, open uint64) uint64 {
		open = screen(b, open)
		unknown := make([]uint32, 0, len(b.nodes))
		for rest := open; rest != 0; rest &= rest - 1 {
			if i := b.nodes[bits.TrailingZeros64(rest)].properties; !cache.known.has(Ref(i)) {
				cache.known.add(Ref(i))
				unknown = append(unknown, i)
			}
		}
		prefetch(table, unknown)
		for _, i := range unknown {
			cache.set(Ref(i), table.at(i).satisfies(c, match))
		}
		return b.where(open, func(_ Ref, n *node) bool { return cache.holds.has(Ref(n.properties)) })
	}
}

// compileAncestry compiles a condition on the parent or the ancestors. The cache holds the result
// for the children of each token.
func (m *matcher) compileAncestry(c *filter.Condition) blockTest {
	v := m.view
	cache := newResultCache(len(v.nodes.pages))
	cache.set(0, false)
	resolve := func(r Ref) {
		top := r
		for !cache.known.has(top) {
			n := v.nodes.at(uint32(top))
			if found := v.hasAccessor(n, c.Value); found || c.Field == filter.Parent || n.state == Orphaning {
				cache.set(top, found && n.state != Orphaning)
			} else {
				top = n.links.parent
			}
		}
		for ; r != top; r = v.nodes.at(uint32(r)).links.parent {
			cache.set(r, cache.holds.has(top))
		}
	}
	return func(b block, open uint64) uint64 {
		return b.where(open, func(_ Ref, n *node) bool {
			if !cache.known.has(n.links.parent) {
				resolve(n.links.parent)
			}
			return cache.holds.has(n.links.parent)
		})
	}
}

// compileLocks compiles the field "locked". All conditions on it share one test and its results.
func (m *matcher) compileLocks(env Environment) blockTest {
	if m.locked != nil {
		return m.locked
	}
	var tests []blockTest
	for _, lock := range env.Locks {
		tests = append(tests, m.compile(lock, env.withoutLocks()))
	}
	cache := newResultCache(len(m.view.nodes.pages))
	m.locked = func(b block, open uint64) uint64 {
		known, locked := &cache.known[b.first/64], &cache.holds[b.first/64]
		for _, test := range tests {
			*locked |= test(b, open&^*known&^*locked)
		}
		*known |= open
		return *locked & open
	}
	return m.locked
}

func (z *Frozen) hasAccessor(n *node, a string) bool {
	if n.accessLen == longAccessor {
		return z.properties.at(n.properties).longAccessor() == a
	}
	return string(n.accessor[:n.accessLen]) == a
}

// compileReordered is compile, but first tests the parts of the filter that read no text. Commands
// must not use it: the lower cost changes when a scan fails with ErrTooExpensive, which is a
// replicated result.
func (m *matcher) compileReordered(f *filter.Filter, env Environment) blockTest {
	var labels bloomFilter
	var ranges []blockTest
	for _, c := range f.Required() {
		labels |= requiredLabel(c)
		if c.Field == filter.Expires || c.Field == filter.Created {
			ranges = append(ranges, m.compileCondition(c, env))
		}
	}
	screen, whole := m.compileLabels(labels), m.compile(f, env)
	return func(b block, open uint64) uint64 {
		open = screen(b, open)
		for _, test := range ranges {
			open = test(b, open)
		}
		return whole(b, open)
	}
}

// scan is LiveView.scan for the tokens that pass a test of this matcher.
func (m *matcher) scan(order scanOrder, test blockTest, visit func(b block, matches uint64)) error {
	m.view.scan(order, func(b block, alive uint64) { visit(b, test(b, alive)) })
	if m.cost > maxScanCost {
		return ErrTooExpensive
	}
	return nil
}

// Matcher returns a function that reports whether a token is alive and matches the filter.
func (c *LiveView) Matcher(f *filter.Filter, env Environment) func(Ref) bool {
	m := matcher{view: c}
	test := m.compile(f, env)
	return func(r Ref) bool {
		m.cost = 0
		return c.Alive(r) && test(c.blockOf(r), 1<<(r%64)) != 0
	}
}

// FindAccessor returns the live token with accessor a, or 0. A view has no index, so this scans.
func (c *LiveView) FindAccessor(a token.Accessor) (found Ref) {
	c.scan(memoryOrder, func(b block, alive uint64) {
		if found != 0 {
			return
		}
		if match := b.where(alive, func(_ Ref, n *node) bool { return c.hasAccessor(n, string(a)) }); match != 0 {
			found = b.first + Ref(bits.TrailingZeros64(match))
		}
	})
	return found
}

// Children returns the number of live children of the live token r.
func (c *LiveView) Children(r Ref) uint64 {
	c.ensureScanned()
	return c.children.get(uint32(r))
}

// ensureScanned completes the sets of living tokens and the numbers of children.
func (c *LiveView) ensureScanned() {
	if c.children == nil {
		c.scan(memoryOrder, func(block, uint64) {})
	}
}
