package forest

import (
	"cmp"
	"math/bits"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// Selection is a set of live tokens of a view.
type Selection struct {
	view    *LiveView
	members refSet
	onAdd   func(b block, added uint64) // receives the new members; may be nil
}

// NewSelection returns an empty selection.
func (c *LiveView) NewSelection() *Selection {
	return &Selection{view: c, members: newRefSet(len(c.nodes.pages))}
}

// Add adds a live token.
func (s *Selection) Add(r Ref) { s.addBlock(s.view.blockOf(r), 1<<(r%64)) }

// AddMatches adds the live tokens that match a filter.
func (s *Selection) AddMatches(f *filter.Filter, env Environment) error {
	m := newMatcher(s.view, f, env)
	return m.scan(memoryOrder, m.compile(f, env), s.addBlock)
}

func (s *Selection) addBlock(b block, tokens uint64) {
	word := &s.members[b.first/64]
	if s.onAdd != nil {
		s.onAdd(b, tokens&^*word)
	}
	*word |= tokens
}

// Has reports whether r is selected.
func (s *Selection) Has(r Ref) bool { return s.members.has(r) }

// HasHash reports whether the token with hash h is selected. It reads every selected token.
func (s *Selection) HasHash(h token.Hash) bool {
	for r := range s.members.all {
		if own := &s.view.detail(r).hash; own[0] == h[0] && *own == h {
			return true
		}
	}
	return false
}

// Len counts the tokens.
func (s *Selection) Len() int { return s.members.count() }

// All yields the tokens in the order of memory, which differs between replicas.
func (s *Selection) All(yield func(Ref) bool) { s.members.all(yield) }

// Revocation is a selection of tokens to revoke. It summarizes each token when it is added, while
// the node is in the processor's cache: a second pass would read the memory again.
type Revocation struct {
	*Selection
	targets  refSet   // the tokens that were selected directly
	unsorted bool     // the order of the targets in memory may differ from that of creation
	last     numbered // the token that was added last
	order    []uint32 // the result of targetsOldestFirst, once it is known
	byPath   counters
	byPolicy *policyCounter
	oldest   smallest[numbered]
}

// NewRevocation returns an empty revocation. Its summary will name at most sample tokens.
func (c *LiveView) NewRevocation(sample int) *Revocation {
	s := &Revocation{
		Selection: c.NewSelection(), byPath: make(counters, len(c.paths.pages)),
		byPolicy: newPolicyCounter(&c.properties),
		oldest:   smallest[numbered]{limit: sample, compare: compareNumbers},
	}
	s.targets = s.members
	s.onAdd = s.count
	return s
}

func (s *Revocation) count(b block, added uint64) {
	for ; added != 0; added &= added - 1 {
		i := bits.TrailingZeros64(added) & 63
		n := &b.nodes[i]
		t := numbered{n.seq, uint32(b.first) + uint32(i)}
		s.byPath.add(n.path, 1)
		s.byPolicy.add(n.properties, s.view.paths.at(n.path).name)
		if t.seq < s.last.seq || t.ref < s.last.ref {
			s.unsorted = true
		}
		s.last = t
		if s.oldest.cutoff == nil || t.seq < s.oldest.cutoff.seq {
			keepIfSmall(&s.oldest, t)
		}
	}
}

// AddDescendants adds the live descendants of the selected tokens. It must be the last addition.
func (s *Revocation) AddDescendants() {
	v := s.view
	v.ensureScanned()
	s.targets = slices.Clone(s.members)
	unsorted := s.unsorted
	var parents []Ref
	for i := range v.children.all {
		if s.Has(Ref(i)) {
			parents = append(parents, Ref(i))
		}
	}
	for i := 0; i < len(parents); i++ {
		for r := v.detail(parents[i]).links.child; r != 0; r = v.detail(r).links.older {
			if v.alive.holds.has(r) && !s.Has(r) {
				s.Add(r)
				if v.Children(r) > 0 {
					parents = append(parents, r)
				}
			}
		}
	}
	s.unsorted = unsorted // the order of descendants does not matter
}

// NameCount is the number of tokens with one source path or policy.
type NameCount struct {
	Name   string
	Tokens uint64
}

// Summary describes a revocation. It is equal on all replicas.
type Summary struct {
	Targets         uint64      // tokens that were selected directly
	Paths, Policies []NameCount // the most frequent ones first
	Oldest          []Ref
}

// Summarize returns a summary with at most the given number of names of each kind.
func (s *Revocation) Summarize(names int) Summary {
	paths := smallest[NameCount]{limit: names, compare: func(a, b NameCount) int {
		return cmp.Or(cmp.Compare(b.Tokens, a.Tokens), strings.Compare(a.Name, b.Name))
	}}
	policies := paths
	for i, n := range s.byPath.all {
		keepIfSmall(&paths, NameCount{s.view.paths.at(i).name, n})
	}
	for name, n := range s.byPolicy.totals() { // order: sorted below
		keepIfSmall(&policies, NameCount{name, n})
	}
	summary := Summary{
		Targets:  uint64(s.targets.count()),
		Paths:    sortSmallest(&paths),
		Policies: sortSmallest(&policies),
	}
	for _, t := range sortSmallest(&s.oldest) {
		summary.Oldest = append(summary.Oldest, Ref(t.ref))
	}
	return summary
}

// WithPolicy returns the number of tokens that have a policy.
func (s *Revocation) WithPolicy(name string) uint64 { return s.byPolicy.totals()[name] }

// policyCounter counts tokens by policy. It reads each set of properties once, and splits each
// distinct list of policies once.
type policyCounter struct {
	table *frozenArena[properties]
	seen  refSet // properties of at least one token
	// The number of tokens with the properties i is low[i] + high.get(i). Most sets have few
	// tokens, and a byte for each keeps the counters in the processor's cache.
	low  []uint8
	high counters
	// byName holds the totals of the tokens that are in neither low nor high.
	byName map[string]uint64
}

func newPolicyCounter(table *frozenArena[properties]) *policyCounter {
	pages := len(table.pages)
	return &policyCounter{
		table, newRefSet(pages), make([]uint8, pages*pageSize), make(counters, pages), map[string]uint64{},
	}
}

// add counts one token with the properties i and a source path. Outside of the root namespace, it
// counts each policy under its name qualified with the namespace (Key), because several namespaces
// may use the same name.
func (c *policyCounter) add(i uint32, source string) {
	if home := namespace.Of(source); home != namespace.Root {
		d := decoder{data: c.table.at(i).encodedPolicies()}
		for _, name := range d.texts() {
			c.byName[home.Key(name)]++
		}
		return
	}
	c.seen.add(Ref(i))
	c.low[i]++
	if c.low[i] == 0 { // the byte has overflowed
		c.high.add(i, 1<<8)
	}
}

// totals returns the number of tokens with each policy. No token can be added afterwards.
func (c *policyCounter) totals() map[string]uint64 {
	byList := map[string]uint64{}
	for batch := range c.seen.batches {
		prefetch(c.table, batch)
		for _, i := range batch {
			byList[c.table.at(i).encodedPolicies()] += uint64(c.low[i]) + c.high.get(i)
		}
	}
	for list, count := range byList { // order: sums
		d := decoder{data: list}
		for _, name := range d.texts() {
			c.byName[name] += count
		}
	}
	clear(c.seen)
	return c.byName
}
