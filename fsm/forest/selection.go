package forest

import (
	"cmp"
	"math/bits"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/token"
)

// Selection is a set of live tokens of a view.
type Selection struct {
	view    *LiveView
	members refSet
	onAdd   func(Ref, *node) // receives each new member; may be nil
}

// NewSelection returns an empty selection.
func (c *LiveView) NewSelection() *Selection {
	return &Selection{view: c, members: newRefSet(len(c.nodes.pages))}
}

// Add adds a live token.
func (s *Selection) Add(r Ref) { s.addBlock(s.view.blockOf(r), 1<<(r%64)) }

// AddMatches adds the live tokens that match a filter.
func (s *Selection) AddMatches(f *filter.Filter, env Environment) error {
	m := matcher{view: s.view}
	return m.scan(memoryOrder, m.compile(f, env), s.addBlock)
}

func (s *Selection) addBlock(b block, tokens uint64) {
	word := &s.members[b.first/64]
	for added := tokens &^ *word; added != 0 && s.onAdd != nil; added &= added - 1 {
		i := bits.TrailingZeros64(added)
		s.onAdd(b.first+Ref(i), &b.nodes[i])
	}
	*word |= tokens
}

// Has reports whether r is selected.
func (s *Selection) Has(r Ref) bool { return s.members.has(r) }

// Len counts the tokens.
func (s *Selection) Len() int { return s.members.count() }

// All yields the tokens in the order of memory, which differs between replicas.
func (s *Selection) All(yield func(Ref) bool) { s.members.all(yield) }

// Revocation is a selection of tokens to revoke. It summarizes each token when it is added, while
// the node is in the processor's cache: a second pass would cost as much as the scan.
type Revocation struct {
	*Selection
	targets     [][]numbered // the tokens that were selected directly, in chunks
	descendants bool         // AddDescendants was called
	byPath      counters
	byPolicy    *policyCounter
	oldest      smallest[numbered]
	caller      token.Hash
	hasCaller   bool
}

// NewRevocation returns an empty revocation. Its summary will name at most sample tokens, and tell
// whether caller is revoked.
func (c *LiveView) NewRevocation(sample int, caller token.Hash) *Revocation {
	s := &Revocation{
		Selection: c.NewSelection(), byPath: make(counters, len(c.paths.pages)), byPolicy: newPolicyCounter(&c.properties),
		oldest: smallest[numbered]{limit: sample, compare: compareNumbers}, caller: caller,
	}
	s.onAdd = s.count
	return s
}

func (s *Revocation) count(r Ref, n *node) {
	const chunk = 1024
	t := numbered{n.seq, uint32(r)}
	s.byPath.add(n.source.path, 1)
	s.byPolicy.add(n.properties)
	s.hasCaller = s.hasCaller || n.hash[0] == s.caller[0] && n.hash == s.caller
	if s.oldest.cutoff == nil || t.seq < s.oldest.cutoff.seq {
		s.oldest.add(t)
	}
	if s.descendants {
		return
	}
	if len(s.targets) == 0 || len(s.targets[len(s.targets)-1]) == chunk {
		s.targets = append(s.targets, make([]numbered, 0, chunk))
	}
	last := &s.targets[len(s.targets)-1]
	*last = append(*last, t)
}

// AddDescendants adds the live descendants of the selected tokens. It must be the last addition.
func (s *Revocation) AddDescendants() {
	v := s.view
	s.descendants = true
	var parents []Ref
	for r := range s.All {
		if v.Children(r) > 0 {
			parents = append(parents, r)
		}
	}
	for i := 0; i < len(parents); i++ {
		for r := v.nodes.at(uint32(parents[i])).links.child; r != 0; r = v.nodes.at(uint32(r)).links.older {
			if v.alive.holds.has(r) && !s.Has(r) {
				s.Add(r)
				if v.Children(r) > 0 {
					parents = append(parents, r)
				}
			}
		}
	}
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
	HasCaller       bool
}

// Summarize returns a summary with at most the given number of names of each kind.
func (s *Revocation) Summarize(names int) Summary {
	paths := smallest[NameCount]{limit: names, compare: func(a, b NameCount) int {
		return cmp.Or(cmp.Compare(b.Tokens, a.Tokens), strings.Compare(a.Name, b.Name))
	}}
	policies := paths
	for i, n := range s.byPath.all {
		paths.add(NameCount{s.view.paths.at(i).name, n})
	}
	for name, n := range s.byPolicy.totals() { // order: sorted below
		policies.add(NameCount{name, n})
	}
	summary := Summary{Paths: paths.sorted(), Policies: policies.sorted(), HasCaller: s.hasCaller}
	for _, chunk := range s.targets {
		summary.Targets += uint64(len(chunk))
	}
	for _, t := range s.oldest.sorted() {
		summary.Oldest = append(summary.Oldest, Ref(t.ref))
	}
	return summary
}

// policyCounter counts tokens by policy. It reads each set of properties once, and splits
// each distinct list of policies once.
type policyCounter struct {
	table   *frozenArena[properties]
	seen    refSet   // properties of at least one token
	repeats counters // tokens after the first of each set; unallocated if no set is shared
}

func newPolicyCounter(table *frozenArena[properties]) *policyCounter {
	return &policyCounter{table, newRefSet(len(table.pages)), make(counters, len(table.pages))}
}

// add counts one token with the properties i.
func (c *policyCounter) add(i uint32) {
	if c.seen.has(Ref(i)) {
		c.repeats.add(i, 1)
	}
	c.seen.add(Ref(i))
}

func (c *policyCounter) totals() map[string]uint64 {
	byList, byName := map[string]*uint64{}, map[string]uint64{}
	for batch := range c.seen.batches {
		prefetch(c.table, batch)
		for _, i := range batch {
			list := c.table.at(i).encodedPolicies()
			count := byList[list]
			if count == nil {
				count = new(uint64)
				byList[list] = count
			}
			*count += 1 + c.repeats.get(i)
		}
	}
	for list, count := range byList { // order: sums
		d := decoder{data: list}
		for _, name := range d.texts() {
			byName[name] += *count
		}
	}
	return byName
}
