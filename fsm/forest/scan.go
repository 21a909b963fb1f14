package forest

import (
	"math"
	"math/bits"
	"slices"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// maxScanCost limits the work of one scan with a filter in the original dialect (filter.Original):
// a step for each condition on each token, plus filter.Condition.Cost. A holder can create tokens
// that use up this limit, so the current dialect has none. The conditions of the current dialect
// need at most a few steps for each byte that they read.
const maxScanCost = 1 << 28

// ErrTooExpensive is the error of a scan that exceeds maxScanCost. The cost depends only on the
// tokens and not on their order in memory, so all replicas agree. A pattern is charged once for
// each set of properties. A change in which tokens share their properties therefore changes the
// cost, and needs a new cluster version.
var ErrTooExpensive = refusal.New(refusal.FilterTooExpensive)

// scanOrder is a stride n: a scan visits every n-th page first, and then the remaining pages.
type scanOrder int

const (
	// memoryOrder is the order of creation until slots are reused.
	memoryOrder scanOrder = 1
	// sampleFirst reads a sample of all pages first. A sorted list then has a good cut-off early
	// (see smallest), even if the tokens are in memory in the reverse of its order.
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
	parent, end := b.nodes[first].parent, first+1
	for end < len(b.nodes) && b.nodes[end].parent == parent {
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
				b, scanned := c.blockOf(r), c.scannedIn(r)
				if scanned == 0 {
					continue
				}
				if first {
					c.findLiving(b)
				}
				visit(b, c.alive.holds[r/64]&scanned)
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
	alive &^= c.revoked.members.word(int(b.first / 64))
	if c.first != 0 || len(c.prefixRevocations) > 0 {
		alive &^= b.where(alive, func(_ Ref, n *node) bool { return c.isDead(c.paths.at(n.path)) })
	}
	for open := alive; open != 0; {
		first := bits.TrailingZeros64(open)
		parent, siblings := b.nodes[first].parent, open&b.siblingsFrom(first)
		open &^= siblings
		switch {
		case parent == 0:
		case c.alive.holds.has(parent) || c.Alive(b.first+Ref(first)):
			c.children.add(uint32(parent), bits.OnesCount64(siblings))
		default:
			alive &^= siblings
		}
	}
	c.alive.known[b.first/64] = ^uint64(0)
	c.alive.holds[b.first/64] = alive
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
	for p, page := range c {
		if page == nil {
			continue
		}
		for i, n := range page {
			if n != 0 && !yield(uint32(p*pageSize+i), uint64(n)) {
				return
			}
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
	limit  int64     // of the cost
	locked blockTest // nil until a condition needs it
	drift  *drift    // nil unless the scan is a Preselection
}

func newMatcher(view *LiveView, f *filter.Filter, env Environment) *matcher {
	if f.Dialect() == filter.Original && !env.IgnoreCost {
		return &matcher{view: view, limit: maxScanCost}
	}
	return &matcher{view: view, limit: math.MaxInt64}
}

func (m *matcher) compile(f *filter.Filter, env Environment) blockTest {
	var tests []blockTest
	for _, c := range f.Conditions() {
		test := m.compileCondition(c, env)
		if m.drift != nil && env.rangeOf(c) != c.RangeIn(env.Calendar, m.drift.until) {
			later := Environment{Now: m.drift.until, Calendar: env.Calendar, TrackedSince: env.TrackedSince}
			test = m.drift.watch(test, m.compileCondition(c, later))
		}
		tests = append(tests, test)
	}
	return func(b block, candidates uint64) uint64 {
		return f.Select(candidates, func(c *filter.Condition, open uint64) uint64 {
			m.cost += int64(bits.OnesCount64(open))
			if m.cost > m.limit {
				return 0
			}
			return tests[c.Index](b, open)
		})
	}
}

// compileCondition is Subject.satisfies for blocks.
func (m *matcher) compileCondition(c *filter.Condition, env Environment) blockTest {
	if c.ReadsNamespace() || (c.DependsOnNamespace() && env.Namespaces.Len() > 0) {
		return m.compileByNamespace(c, env)
	}
	test := m.compileField(c, env)
	if !c.LimitsDepth() {
		return test
	}
	return func(b block, open uint64) uint64 {
		deep := b.where(open, func(r Ref, _ *node) bool { return m.view.Depth(r) > filter.DepthLimit })
		return test(b, open&^deep) | deep*bit(c.Undecided())
	}
}

// compileByNamespace compiles a condition that a token's namespace may decide alone. It evaluates
// the namespace once for each source path, and passes only the undecided tokens to the test of
// compileField.
func (m *matcher) compileByNamespace(c *filter.Condition, env Environment) blockTest {
	var test blockTest
	if !c.ReadsNamespace() {
		test = m.compileField(c, env)
	}
	pages := len(m.view.paths.pages)
	decided, holds := newResultCache(pages), newRefSet(pages)
	return func(b block, open uint64) uint64 {
		settled := b.where(open, func(_ Ref, n *node) bool {
			if i := Ref(n.path); !decided.known.has(i) {
				result, ok := c.ByNamespace(env.Namespaces, m.view.paths.at(n.path).name)
				decided.set(i, ok)
				if result {
					holds.add(i)
				}
			}
			return decided.holds.has(Ref(n.path))
		})
		matches := b.where(settled, func(_ Ref, n *node) bool { return holds.has(Ref(n.path)) })
		open &^= settled
		if open != 0 {
			matches |= test(b, open)
		}
		return matches
	}
}

// compileField compiles a condition on one field of the tokens. Each case has its own call of
// block.where, so that the compiler inlines the predicate.
func (m *matcher) compileField(c *filter.Condition, env Environment) blockTest {
	v, bounds := m.view, env.rangeOf(c)
	if c.Field.IsCount() {
		return func(b block, open uint64) uint64 {
			return b.where(open, func(r Ref, n *node) bool {
				return bounds.Contains(env.Counter.Count(v.metering(r, n), c.Field))
			})
		}
	}
	switch c.Field {
	case filter.Accessor:
		return func(b block, open uint64) uint64 {
			return b.where(open, func(r Ref, n *node) bool {
				return n.matchesAccessor(c, v.detail(r), v.properties.at(n.properties))
			})
		}
	case filter.Orphan:
		// The parent of a live token is dead only if it has orphaned its children.
		return func(b block, open uint64) uint64 {
			return b.where(open, func(_ Ref, n *node) bool { return !v.alive.holds.has(n.parent) })
		}
	case filter.Created:
		return func(b block, open uint64) uint64 {
			return b.where(open, func(r Ref, _ *node) bool { return bounds.Contains(int64(v.detail(r).terms.created)) })
		}
	case filter.Expires:
		return func(b block, open uint64) uint64 {
			if c.ReadsRealEnd() {
				return b.where(open, func(_ Ref, n *node) bool { return bounds.Contains(filter.Expiry(v.end(n))) })
			}
			return b.where(open, func(_ Ref, n *node) bool { return bounds.Contains(filter.Expiry(n.deadline)) })
		}
	case filter.NumUses:
		return func(b block, open uint64) uint64 {
			return b.where(open, func(r Ref, _ *node) bool { return bounds.Contains(int64(v.detail(r).usesLeft)) })
		}
	case filter.LastUsed:
		return func(b block, open uint64) uint64 {
			if c.Operator == filter.IsEmpty {
				return b.where(open, func(r Ref, _ *node) bool { return v.LastUsed(r) == 0 })
			}
			return b.where(open, func(r Ref, _ *node) bool {
				return bounds.Contains(filter.IdleSince(v.LastUsed(r), v.detail(r).terms.created,
					env.TrackedSince, env.Now))
			})
		}
	case filter.Parent, filter.Ancestor:
		return m.compileAncestry(c)
	case filter.Locked:
		return m.compileLocks(env)
	case filter.Budget:
		return m.compileProperties(c, func(p *properties) bool { return env.Counter.InBudget(p.budget(), c.Budget) })
	case filter.Owner, filter.Group, filter.Issuer:
		if c.NamesLocalOwner() { // tokens of two namespaces can share their properties
			return func(b block, open uint64) uint64 {
				return b.where(open, func(_ Ref, n *node) bool {
					login := v.properties.at(n.properties).decodeLogin()
					return c.MatchLoginAt(env.Owners, login, env.Namespaces, v.paths.at(n.path).name)
				})
			}
		}
		return m.compileProperties(c, func(p *properties) bool { return c.MatchLogin(env.Owners, p.decodeLogin()) })
	}
	return m.compileInterned(c)
}

// compileInterned compiles a condition on the source path or the properties.
func (m *matcher) compileInterned(c *filter.Condition) blockTest {
	match := func(s string) bool {
		m.cost += c.Cost(s)
		return m.cost <= m.limit && c.MatchText(s)
	}
	if c.Field == filter.Path {
		cache := newResultCache(len(m.view.paths.pages))
		return func(b block, open uint64) uint64 {
			return b.where(open, func(_ Ref, n *node) bool {
				if i := n.path; !cache.known.has(Ref(i)) {
					cache.set(Ref(i), match(namespace.NameOf(m.view.paths.at(i).name)))
				}
				return cache.holds.has(Ref(n.path))
			})
		}
	}
	return m.compileProperties(c, func(p *properties) bool { return p.satisfies(c, match) })
}

// screenLabels adds the properties that certainly lack one of the labels to rejected. It reads the
// Bloom filters in the order of memory, which is faster than in the order of the tokens.
func screenLabels(table *frozenArena[properties], labels bloomFilter, rejected refSet) {
	for word := range rejected {
		page := table.pages[word*64/pageSize]
		if page == nil {
			continue
		}
		var lacking uint64
		items := (*[64]properties)(page[word*64%pageSize:])
		for i := range items {
			lacking |= bit(!items[i].labels.mayContain(labels)) << i
		}
		rejected[word] |= lacking
	}
}

// withoutProperties returns the candidates whose properties are not in the set. With more than a
// few candidates, testing all slots is faster than picking out the candidates.
func (b block) withoutProperties(candidates uint64, set refSet) uint64 {
	const few = 8
	if bits.OnesCount64(candidates) <= few {
		return b.where(candidates, func(_ Ref, n *node) bool { return !set.has(Ref(n.properties)) })
	}
	var members uint64
	for i := len(b.nodes) - 1; i >= 0; i-- {
		members = members<<1 | bit(set.has(Ref(b.nodes[i].properties)))
	}
	return candidates &^ members
}

// compileProperties compiles a condition on the properties, which satisfies decides. The test calls
// screenLabels, which reads the whole table, only after it has read more properties than the table
// has pages. A condition with few candidates thus stays cheap.
func (m *matcher) compileProperties(c *filter.Condition, satisfies func(*properties) bool) blockTest {
	table, label := &m.view.properties, requiredLabel(c)
	rejected, tested := newRefSet(len(table.pages)), newRefSet(len(table.pages))
	untested := make([]uint32, 0, 64)
	read := 0
	screened := label == 0 // without a label, screening rejects nothing
	return func(b block, open uint64) uint64 {
		open = b.withoutProperties(open, rejected)
		untested = untested[:0]
		for rest := open; rest != 0; rest &= rest - 1 {
			if i := b.nodes[bits.TrailingZeros64(rest)].properties; !tested.has(Ref(i)) {
				tested.add(Ref(i))
				untested = append(untested, i)
			}
		}
		if len(untested) == 0 {
			return open
		}
		prefetch(table, untested)
		for _, i := range untested {
			if !satisfies(table.at(i)) {
				rejected.add(Ref(i))
			}
		}
		read += len(untested)
		if !screened && read > len(table.pages) {
			screened = true
			screenLabels(table, label, rejected)
		}
		return b.withoutProperties(open, rejected)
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
			if found := v.hasAccessor(top, n, c.Value); found || c.Field == filter.Parent || n.state == Orphaning {
				cache.set(top, found && n.state != Orphaning)
			} else {
				top = n.parent
			}
		}
		for ; r != top; r = v.nodes.at(uint32(r)).parent {
			cache.set(r, cache.holds.has(top))
		}
	}
	return func(b block, open uint64) uint64 {
		return b.where(open, func(_ Ref, n *node) bool {
			if !cache.known.has(n.parent) {
				resolve(n.parent)
			}
			return cache.holds.has(n.parent)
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
		tests = append(tests, lock.Covered.among, m.compile(lock.Filter, env.withoutLocks()))
	}
	if env.LockedTrees != nil {
		tests = append(tests, m.compileSubtrees(env.LockedTrees))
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

func (z *Frozen) hasAccessor(r Ref, n *node, a string) bool {
	if n.accessLen == longAccessor {
		return z.properties.at(n.properties).longAccessor() == a
	}
	return string(z.detail(r).accessor[:n.accessLen]) == a
}

// compileReordered is compile, but first tests the parts of the filter that read no text. Commands
// must not use it: it lowers the cost, and so changes which scans fail with ErrTooExpensive, which
// is a replicated result.
func (m *matcher) compileReordered(f *filter.Filter, env Environment) blockTest {
	var labels bloomFilter
	var tests []blockTest
	for _, c := range f.Required() {
		labels |= requiredLabel(c)
		if c.Field == filter.Expires || c.Field == filter.Created {
			tests = append(tests, m.compileCondition(c, env))
		}
	}
	if labels != 0 {
		rejected := newRefSet(len(m.view.properties.pages))
		screenLabels(&m.view.properties, labels, rejected)
		tests = slices.Insert(tests, 0, func(b block, open uint64) uint64 {
			return b.withoutProperties(open, rejected)
		})
	}
	tests = append(tests, m.compile(f, env))
	return func(b block, open uint64) uint64 {
		for _, test := range tests {
			open = test(b, open)
		}
		return open
	}
}

// scan is LiveView.scan for the tokens that pass a test of this matcher.
func (m *matcher) scan(order scanOrder, test blockTest, visit func(b block, matches uint64)) error {
	m.view.scan(order, func(b block, alive uint64) { visit(b, test(b, alive)) })
	if m.cost > m.limit {
		return ErrTooExpensive
	}
	return nil
}

// Matcher returns a function that reports whether a token is alive and matches the filter.
func (c *LiveView) Matcher(f *filter.Filter, env Environment) func(Ref) bool {
	m := newMatcher(c, f, env)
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
		if match := b.where(alive, func(r Ref, n *node) bool { return c.hasAccessor(r, n, string(a)) }); match != 0 {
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

// ensureScanned scans the view unless it was scanned before. Afterwards the view knows which tokens
// are alive, and how many live children each has.
func (c *LiveView) ensureScanned() {
	if c.children == nil {
		c.scan(memoryOrder, func(block, uint64) {})
	}
}
