package forest

import (
	"cmp"
	"math/bits"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/token"
)

// Selection is a set of live tokens of a view.
type Selection struct {
	view    *LiveView
	members refSet
}

// NewSelection returns an empty selection.
func (c *LiveView) NewSelection() *Selection { return &Selection{c, newRefSet(len(c.nodes.pages))} }

// Add adds a live token.
func (s *Selection) Add(r Ref) { s.members.add(r) }

// Has reports whether r is selected.
func (s *Selection) Has(r Ref) bool { return s.members.has(r) }

// HasHash reports whether the token with hash h is selected. It reads all selected tokens.
func (s *Selection) HasHash(h token.Hash) bool {
	for refs := range s.members.batches {
		for _, r := range refs {
			// Comparing one byte needs no call, so the cache misses overlap.
			if n := s.view.nodes.at(r); n.hash[0] == h[0] && n.hash == h {
				return true
			}
		}
	}
	return false
}

// Len counts the tokens.
func (s *Selection) Len() int { return s.members.count() }

// All yields the tokens in the order of memory, which differs between replicas.
func (s *Selection) All(yield func(Ref) bool) { s.members.all(yield) }

// member is a copy of some fields of a selected token.
type member struct {
	token            numbered
	path, properties uint32
}

// batches yields the tokens in groups, each valid until the next. Selected nodes are scattered. A
// loop that only copies their fields lets the processor wait for many cache misses at once.
func (s *Selection) batches(yield func([]member) bool) {
	var batch []member
	for refs := range s.members.batches {
		batch = slices.Grow(batch[:0], len(refs))[:len(refs)]
		for i, r := range refs {
			t, n := &batch[i], s.view.nodes.at(r)
			t.token.ref, t.token.seq, t.path, t.properties = r, n.seq, n.source.path, n.properties
		}
		if !yield(batch) {
			return
		}
	}
}

// WithDescendants returns the selected tokens and their live descendants.
func (s *Selection) WithDescendants() *Selection {
	v := s.view
	trees := &Selection{v, slices.Clone(s.members)}
	var parents []Ref
	for r := range s.All {
		if v.Children(r) > 0 {
			parents = append(parents, r)
		}
	}
	for i := 0; i < len(parents); i++ {
		for r := v.nodes.at(uint32(parents[i])).links.child; r != 0; r = v.nodes.at(uint32(r)).links.older {
			if v.alive.holds.has(r) && !trees.Has(r) {
				trees.Add(r)
				if v.Children(r) > 0 {
					parents = append(parents, r)
				}
			}
		}
	}
	return trees
}

// NameCount is the number of tokens with one source path or policy.
type NameCount struct {
	Name   string
	Tokens uint64
}

// Summary describes a selection. It is equal on all replicas.
type Summary struct {
	Paths, Policies []NameCount // the most frequent ones first
	Oldest          []Ref
}

// Summarize returns a summary with at most the given numbers of names of each kind and of tokens.
func (s *Selection) Summarize(names, tokens int) Summary {
	v := s.view
	byPath, byPolicy := make(counters, len(v.paths.pages)), newPolicyCounter(&v.properties)
	oldest := smallest[numbered]{limit: tokens, compare: compareNumbers}
	for batch := range s.batches {
		for _, t := range batch {
			byPath.add(t.path, 1)
			byPolicy.add(t.properties)
			if oldest.cutoff == nil || t.token.seq < oldest.cutoff.seq {
				oldest.add(t.token)
			}
		}
	}
	paths := smallest[NameCount]{limit: names, compare: func(a, b NameCount) int {
		return cmp.Or(cmp.Compare(b.Tokens, a.Tokens), strings.Compare(a.Name, b.Name))
	}}
	policies := paths
	for i, n := range byPath.all {
		paths.add(NameCount{v.paths.at(i).name, n})
	}
	for name, n := range byPolicy.totals() { // order: sorted below
		policies.add(NameCount{name, n})
	}
	summary := Summary{Paths: paths.sorted(), Policies: policies.sorted()}
	for _, t := range oldest.sorted() {
		summary.Oldest = append(summary.Oldest, Ref(t.ref))
	}
	return summary
}

// policyCounter counts tokens by policy. It reads each set of properties once, and splits
// each distinct list of policies once.
type policyCounter struct {
	table   *frozenArena[properties]
	seen    refSet   // properties of at least one token
	repeats counters // their further tokens; needs no memory if tokens share nothing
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

// smallest keeps the smallest items of a stream. The limit must be positive.
type smallest[T any] struct {
	limit   int
	compare func(a, b T) int
	items   []T
	cutoff  *T // only smaller items can be in the result; nil until enough are known
}

func (s *smallest[T]) add(item T) {
	if s.cutoff != nil && s.compare(item, *s.cutoff) >= 0 {
		return
	}
	if s.items = append(s.items, item); len(s.items) == 2*s.limit {
		s.cutoff = &s.sorted()[s.limit-1]
	}
}

func (s *smallest[T]) sorted() []T {
	slices.SortFunc(s.items, s.compare)
	s.items = s.items[:min(len(s.items), s.limit)]
	return s.items
}

// maxSortText is the length of the prefix by which texts are sorted. It bounds a cursor.
const maxSortText = 256

// Position is the place of a token in a sorted list. It means the same on all replicas, and remains
// valid after the token's death.
type Position struct {
	Number int64  // a time, or the first bytes of an accessor
	Text   string // "" in a list that is sorted by a time
	Seq    uint64 // the creation number, which breaks ties
}

// Query selects one page of a sorted list.
type Query struct {
	Filter *filter.Filter
	// Sort is Created, Expires, LastUsed, DisplayName, Path or Accessor.
	Sort       filter.Field
	Descending bool
	After      *Position // nil for the first page
	Limit      int       // 0 only counts
}

func (q *Query) compare(a, b Position) int {
	if q.Descending {
		a, b = b, a
	}
	return cmp.Or(cmp.Compare(a.Number, b.Number), strings.Compare(a.Text, b.Text), cmp.Compare(a.Seq, b.Seq))
}

// precedes reports whether the numbers of two positions suffice to put a before b.
func (q *Query) precedes(a, b int64) bool { return a != b && a < b != q.Descending }

// ListEntry is a token in a sorted list.
type ListEntry struct {
	Ref      Ref
	Position Position
}

// List returns a page and the number of matches on all pages, in one scan.
func (c *LiveView) List(q Query, env Environment) (page []ListEntry, count int, err error) {
	p := pageBuilder{view: c, query: &q}
	p.best = smallest[ListEntry]{limit: q.Limit, compare: func(a, b ListEntry) int { return q.compare(a.Position, b.Position) }}
	add := p.addByNumber
	if q.Sort == filter.DisplayName || q.Sort == filter.Path {
		add, p.texts = p.addByText, make([]textRank, max(len(c.properties.pages), len(c.paths.pages))*pageSize)
	}
	m := matcher{view: c}
	err = m.scan(m.compileReordered(q.Filter, env), func(b block, matches uint64) {
		count += bits.OnesCount64(matches)
		if q.Sort == filter.DisplayName {
			p.prefetchNames(b, matches)
		}
		for ; matches != 0 && q.Limit > 0; matches &= matches - 1 {
			i := bits.TrailingZeros64(matches)
			add(b.first+Ref(i), &b.nodes[i])
		}
	})
	return p.best.sorted(), count, err
}

// pageBuilder collects the tokens of a page. It rejects most tokens without reading a text.
type pageBuilder struct {
	view  *LiveView
	query *Query
	best  smallest[ListEntry]
	texts []textRank // by the index of the properties or the path
}

// textRank is the place of an interned text relative to the page. It remains true, because the
// cut-off only moves towards the cursor.
type textRank uint8

const (
	outsidePage textRank = 1 // before the cursor or behind the cut-off
	atCursor    textRank = 2 // equal to the text of the cursor
	atCutoff    textRank = 4 // equal to the text of the cut-off, or behind it
)

func (p *pageBuilder) add(r Ref, at Position) {
	if q := p.query; q.After == nil || q.compare(*q.After, at) < 0 {
		p.best.add(ListEntry{r, at})
	}
}

func (p *pageBuilder) addByNumber(r Ref, n *node) {
	q, at := p.query, Position{Number: int64(n.terms.created), Seq: n.seq}
	switch q.Sort {
	case filter.Expires:
		at.Number = filter.Expiry(n.terms.deadline)
	case filter.LastUsed:
		at.Number = int64(p.view.LastUsed(r))
	case filter.Accessor:
		a := n.accessor[:3]
		if n.accessLen == longAccessor {
			a = []byte(p.view.Accessor(r)[:3])
		}
		at.Number = int64(a[0])<<16 | int64(a[1])<<8 | int64(a[2])
	}
	if p.best.cutoff != nil && q.precedes(p.best.cutoff.Position.Number, at.Number) || q.After != nil && q.precedes(at.Number, q.After.Number) {
		return
	}
	if q.Sort == filter.Accessor {
		at.Text = string(p.view.Accessor(r))
	}
	p.add(r, at)
}

// prefetchNames loads the properties that addByText will read.
func (p *pageBuilder) prefetchNames(b block, matches uint64) {
	unranked := make([]uint32, 0, len(b.nodes))
	for ; matches != 0; matches &= matches - 1 {
		if i := b.nodes[bits.TrailingZeros64(matches)].properties; p.texts[i] == 0 {
			unranked = append(unranked, i)
		}
	}
	prefetch(&p.view.properties, unranked)
}

func (p *pageBuilder) addByText(r Ref, n *node) {
	q, cutoff, rank := p.query, p.best.cutoff, &p.texts[n.properties]
	if q.Sort == filter.Path {
		rank = &p.texts[n.source.path]
	}
	if *rank&outsidePage != 0 || *rank&atCursor != 0 && q.precedes(int64(n.seq), int64(q.After.Seq)) ||
		*rank&atCutoff != 0 && q.precedes(int64(cutoff.Position.Seq), int64(n.seq)) {
		return
	}
	text := p.view.paths.at(n.source.path).name
	if q.Sort == filter.DisplayName {
		d := p.view.properties.at(n.properties).afterPolicies()
		text = d.text()
	}
	at := Position{Text: text[:min(len(text), maxSortText)], Seq: n.seq}
	if q.After != nil {
		*rank |= q.rank(at, *q.After, atCursor)
	}
	if cutoff != nil {
		*rank |= q.rank(cutoff.Position, at, atCutoff)
	}
	if *rank&outsidePage == 0 {
		p.add(r, at)
	}
}

// rank returns tie for equal texts, and outsidePage if the text of a precedes that of b.
func (q *Query) rank(a, b Position, tie textRank) textRank {
	switch {
	case a.Text == b.Text:
		return tie
	case q.compare(a, b) < 0:
		return outsidePage
	}
	return 0
}
