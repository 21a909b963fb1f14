package forest

import (
	"maps"
	"slices"
	"sort"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/token"
)

// Preselection selects the revocation of a filter in two steps. Scan reads all tokens of a frozen
// copy while the forest keeps changing. Update then evaluates only the tokens whose result may have
// changed. Its result equals that of a full scan of the current forest.
type Preselection struct {
	origin  *Forest // Refs mean nothing in another forest
	filter  *filter.Filter
	env     Environment
	drift   drift
	revoked *Revocation // in the frozen copy
	cost    int64       // of Scan
}

// drift collects the tokens for which a condition such as `expires < "24h"` changes its result by
// the passing of time alone.
type drift struct {
	until  token.Instant
	tokens refSet
}

// watch returns a test with the results of now. That test also runs later, which is the same
// condition at d.until, and collects the candidates for which the two disagree. Comparing these two
// times is enough, because a result changes at most once in less than a day.
func (d *drift) watch(now, later blockTest) blockTest {
	return func(b block, open uint64) uint64 {
		matches := now(b, open)
		d.tokens[b.first/64] |= matches ^ later(b, open)
		return matches
	}
}

// NewPreselection freezes f for an Update between env.Now and until, which must be less than a day
// later. It must run on the writer. The summary will name at most sample tokens.
func NewPreselection(
	f *Forest, expression *filter.Filter, env Environment, until token.Instant, sample int,
) *Preselection {
	return &Preselection{
		origin: f, filter: expression, env: env, drift: drift{until, newRefSet(len(f.nodes.pages))},
		revoked: f.Freeze().LiveView(env.Now).NewRevocation(sample),
	}
}

// Expired reports whether now is too late for an Update.
func (p *Preselection) Expired(now token.Instant) bool { return now > p.drift.until }

// Scan selects the matches and their descendants in the frozen copy. Any goroutine may run it. It
// calls yield between small steps, so that the caller can let other work run.
func (p *Preselection) Scan(yield func()) error {
	const tokensPerStep = 2048
	s := p.revoked
	m := newMatcher(s.view, p.filter, p.env)
	m.drift = &p.drift
	err := m.scan(memoryOrder, m.compile(p.filter, p.env), func(b block, matches uint64) {
		s.addBlock(b, matches)
		if b.first%tokensPerStep == 0 {
			yield()
		}
	})
	if err != nil {
		return err
	}
	p.cost = m.cost
	s.AddDescendants()
	yield()
	s.byPolicy.totals() // keeps its result for Update
	yield()
	s.targetsOldestFirst(s.view.header.NextSeq) // also keeps its result for Update
	return nil
}

// Update returns the revocation in view, which must be a new LiveView of f. It returns nil if
// the caller has to scan all tokens instead. It needs a successful Scan, and can be called once.
func (p *Preselection) Update(f *Forest, view *LiveView, env Environment) *Revocation {
	if f != p.origin || !p.holdsIn(env) || pathsRevoked(p.revoked.view.Frozen, view.Frozen) {
		return nil
	}
	m := newMatcher(view, p.filter, env)
	m.cost = p.cost
	pages := len(view.nodes.pages)
	u := update{
		forest: f, before: p.revoked, view: view, test: m.compile(p.filter, env), readsEnd: p.reads(filter.Expires),
		matches: newRefSet(pages), changed: newRefSet(pages),
	}
	// m.cost now holds the cost of Scan plus that of this update. The sum is an upper bound for the
	// cost of a full scan, so if it is within the limit, a full scan would not fail with
	// ErrTooExpensive either.
	if !u.findChanges(p.suspects(f, view)) || m.cost > m.limit {
		return nil
	}
	after := u.withoutChanged()
	u.addChanged(after)
	return after
}

// holdsIn reports whether the results of Scan are still valid in env for the tokens that have not
// changed and are not in p.drift.
func (p *Preselection) holdsIn(env Environment) bool {
	if env.Now < p.env.Now || p.Expired(env.Now) {
		return false
	}
	// Before uses are tracked, the last use of every token changes with the time.
	if p.env.TrackedSince != env.TrackedSince || env.TrackedSince == 0 {
		return false
	}
	if p.env.Calendar != env.Calendar {
		return false
	}
	if !p.filter.Uses(filter.Locked) {
		return true
	}
	// The locks of holders cannot be compared, so there must be none.
	return slices.Equal(p.env.Locks, env.Locks) && p.env.LockedTrees == nil && env.LockedTrees == nil
}

// reads reports whether the filter depends on a field, directly or through a lock.
func (p *Preselection) reads(field filter.Field) bool {
	if p.filter.Uses(field) {
		return true
	}
	return p.filter.Uses(filter.Locked) &&
		slices.ContainsFunc(p.env.Locks, func(lock *Lock) bool { return lock.Filter.Uses(field) })
}

// pathsRevoked reports whether a source path may have been revoked between two states. Revoking a
// path kills tokens without changing their nodes, so comparing the nodes would miss it.
func pathsRevoked(before, after *Frozen) bool {
	died := newRefSet(len(after.paths.pages))
	addDifferences(died, before.paths.pages, after.paths.pages, func(a, b *path) bool { return !a.dead && b.dead })
	return len(after.prefixRevocations) > 0 || died.count() > 0
}

// suspects returns the slots whose own result may have changed since the freeze.
func (p *Preselection) suspects(f *Forest, after *LiveView) refSet {
	before := p.revoked.view
	set := newRefSet(len(after.nodes.pages))
	for i := range set {
		set[i] = p.drift.tokens.word(i) | (before.revoked.members.word(i) ^ after.revoked.members.word(i))
	}
	f.deadlines.due(after.now, func(r Ref) bool {
		set.add(r)
		return true
	})
	addDifferences(set, before.nodes.pages, after.nodes.pages, func(a, b *node) bool {
		if *a != *b {
			return true
		}
		// Properties that were replaced twice may have returned to their first slot.
		return a.properties != 0 && before.properties.at(a.properties).text != after.properties.at(b.properties).text
	})
	if p.reads(filter.NumUses) {
		addDifferences(set, before.nodes.details.pages, after.nodes.details.pages, func(a, b *detail) bool {
			return a.usesLeft != b.usesLeft
		})
	}
	if p.reads(filter.LastUsed) {
		addDifferences(set, before.lastUses.pages, after.lastUses.pages, func(a, b *UnixSeconds) bool {
			return *a != *b
		})
	}
	return set
}

// addDifferences adds the slots in which an arena differs from an earlier frozen copy of it. It
// skips the pages that both still share. A missing page counts as zeros.
func addDifferences[T any](set refSet, before, after []*[pageSize]T, differ func(a, b *T) bool) {
	empty := new([pageSize]T)
	page := func(pages []*[pageSize]T, p int) *[pageSize]T {
		if p < len(pages) && pages[p] != nil {
			return pages[p]
		}
		return empty
	}
	for p := range after {
		a, b := page(before, p), page(after, p)
		for i := 0; a != b && i < pageSize; i++ {
			if differ(&a[i], &b[i]) {
				set.add(Ref(p*pageSize + i))
			}
		}
	}
}

// nodeOrZero returns the node in a slot that may be free or beyond the end of the arena.
func (z *Frozen) nodeOrZero(r Ref) node {
	if p := int(r / pageSize); p < len(z.nodes.pages) && z.nodes.pages[p] != nil {
		return z.nodes.pages[p][r%pageSize]
	}
	return node{}
}

// update is the state of Preselection.Update.
type update struct {
	forest *Forest
	before *Revocation
	view   *LiveView
	test   blockTest
	// readsEnd is set if the renewal of a token can change the results of its descendants.
	readsEnd bool
	matches  refSet // among the evaluated tokens
	changed  refSet // slots whose earlier result does not count
}

// evaluate finds out which of the tokens are alive and match.
func (u *update) evaluate(tokens refSet) {
	for i, word := range tokens {
		if word != 0 && u.view.nodes.pages[i*64/pageSize] != nil {
			b := u.view.blockOf(Ref(i * 64))
			alive := b.where(word, func(r Ref, _ *node) bool { return u.view.Alive(r) })
			u.matches[i] |= u.test(b, alive)
		}
	}
}

// findChanges evaluates the suspects, and the descendants of those that have changed. It reports
// false if so many tokens have changed that a full scan is faster.
func (u *update) findChanges(suspects refSet) bool {
	u.evaluate(suspects)
	old, nodes := u.before.view, &u.forest.nodes
	descendants := newRefSet(len(nodes.pages))
	budget := 1024 + nodes.count/32
	for r := range suspects.all {
		was, is := old.nodeOrZero(r), u.view.nodeOrZero(r)
		wasAlive, isAlive := old.alive.holds.contains(r), u.view.alive.holds.has(r)
		sameToken := was.seq == is.seq
		samePlace := sameToken && was.parent == is.parent && was.state == is.state
		sameEnd := was.deadline == is.deadline || !u.readsEnd
		unchanged := samePlace && sameEnd && wasAlive == isAlive
		if unchanged && u.before.targets.contains(r) == u.matches.has(r) {
			continue
		}
		u.changed.add(r)
		budget--
		// The descendants need a new evaluation only if the slot still holds the same token. The
		// children of a new token are new, and those of a removed token have lost their parent, so
		// they are suspects themselves. The tree of a dead token stays dead, unless the token has
		// orphaned its children.
		affectsTree := wasAlive || isAlive || is.state == Orphaning
		if sameToken && affectsTree {
			child := nodes.detail(r).links.child
			for child != 0 && budget >= 0 {
				budget -= descendants.addTree(nodes, child, budget)
				child = nodes.detail(child).links.older
			}
		}
		if budget < 0 {
			return false
		}
	}
	u.evaluate(descendants)
	for i, word := range descendants {
		u.changed[i] |= word
	}
	return true
}

// withoutChanged moves the earlier revocation to the new view, without the changed tokens.
func (u *update) withoutChanged() *Revocation {
	before, old := u.before, u.before.view
	after := u.view.NewRevocation(before.oldest.limit)
	removed := newPolicyCounter(&old.properties)
	u.view.children = make(counters, len(u.view.nodes.pages))
	copy(u.view.children, old.children)
	copy(after.byPath, before.byPath)
	for r := range u.changed.all {
		n := old.nodeOrZero(r)
		if old.alive.holds.contains(r) && n.parent != 0 {
			u.view.children.add(uint32(n.parent), -1)
		}
		if before.members.contains(r) {
			after.byPath.add(n.path, -1)
			removed.add(n.properties, old.paths.at(n.path).name)
		}
	}
	after.byPolicy.byName = before.byPolicy.totals()
	for name, n := range removed.totals() { // order: sums
		after.byPolicy.byName[name] -= n
	}
	maps.DeleteFunc(after.byPolicy.byName, func(_ string, n uint64) bool { return n == 0 })

	after.targets = newRefSet(len(u.view.nodes.pages))
	for i, word := range u.changed {
		after.members[i] = before.members.word(i) &^ word
		after.targets[i] = before.targets.word(i) &^ word
	}
	after.order = slices.DeleteFunc(before.order, func(r uint32) bool { return u.changed.has(Ref(r)) })
	u.keepOldest(after)
	return after
}

// keepOldest fills the sample of the oldest tokens in after. If a token of the earlier sample has
// changed, any member can take its place, so keepOldest then reads all members.
func (u *update) keepOldest(after *Revocation) {
	oldest := sortSmallest(&u.before.oldest)
	if !slices.ContainsFunc(oldest, func(t numbered) bool { return u.changed.has(Ref(t.ref)) }) {
		for _, t := range oldest {
			keepIfSmall(&after.oldest, t)
		}
		return
	}
	for r := range after.members.all {
		keepIfSmall(&after.oldest, numbered{u.view.nodes.at(uint32(r)).seq, uint32(r)})
	}
}

// addChanged adds the changed tokens that match, or whose parent is revoked.
func (u *update) addChanged(after *Revocation) {
	v := u.view
	alive := slices.DeleteFunc(u.changed.list(), func(r uint32) bool { return !v.alive.holds.has(Ref(r)) })
	var targets []uint32
	for _, i := range v.nodes.sortByCreation(alive, u.forest.nextSeq) { // parents first
		r, parent := Ref(i), v.nodes.at(i).parent
		if parent != 0 {
			v.children.add(uint32(parent), 1)
		}
		if u.matches.has(r) {
			after.targets.add(r)
			targets = append(targets, i)
		}
		if u.matches.has(r) || after.Has(parent) {
			after.Add(r)
		}
	}
	after.order = v.nodes.mergeByCreation(after.order, targets)
}

// mergeByCreation inserts a few tokens into a long list. Both are sorted by creation. It reads only
// a few nodes for each insertion, because most reads miss the processor's cache.
func (nodes *frozenNodes) mergeByCreation(list, few []uint32) []uint32 {
	end := len(list)
	list = append(list, few...)
	for i, r := range slices.Backward(few) {
		at := sort.Search(end, func(j int) bool {
			return nodes.at(list[j]).seq > nodes.at(r).seq
		})
		copy(list[at+i+1:], list[at:end])
		list[at+i] = r
		end = at
	}
	return list
}
