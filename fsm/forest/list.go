package forest

import (
	"cmp"
	"math/bits"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
)

// smallest keeps the smallest items of a stream. The limit must be positive.
type smallest[T any] struct {
	limit   int
	compare func(a, b T) int
	items   []T
	cutoff  *T // only smaller items can be in the result; nil until enough are known
}

func keepIfSmall[T any](s *smallest[T], item T) {
	if s.cutoff != nil && s.compare(item, *s.cutoff) >= 0 {
		return
	}
	s.items = append(s.items, item)
	if len(s.items) == 2*s.limit {
		s.cutoff = &sortSmallest(s)[s.limit-1]
	}
}

func sortSmallest[T any](s *smallest[T]) []T {
	slices.SortFunc(s.items, s.compare)
	s.items = s.items[:min(len(s.items), s.limit)]
	return s.items
}

// maxSortText is the length of the prefix by which texts are sorted. It bounds the size of a
// cursor, which holds that prefix.
const maxSortText = 256

// Position is the place of a token in a sorted list. It means the same on all replicas, and remains
// valid after the token's death.
type Position struct {
	Number int64  // a time, a count, or the first bytes of an accessor
	Text   string // "" in a list that is sorted by a time or a count
	Seq    uint64 // the creation number, which breaks ties
}

// Query selects one page of a sorted list.
type Query struct {
	Filter *filter.Filter
	Text   *TextSearch // may be nil
	Single bool        // only tokens without a parent and without children
	// Sort is Created, Expires, LastUsed, DisplayName, Path, Accessor or a count.
	Sort       filter.Field
	Descending bool
	After      *Position // nil for the first page
	Limit      int       // with 0, List only counts the matches
}

// Compare orders two positions in the direction of the query.
func (q *Query) Compare(a, b Position) int {
	if q.Descending {
		a, b = b, a
	}
	return cmp.Or(cmp.Compare(a.Number, b.Number), strings.Compare(a.Text, b.Text), cmp.Compare(a.Seq, b.Seq))
}

// precedes reports whether a comes strictly before b in the query's sort direction.
func (q *Query) precedes(a, b int64) bool {
	if q.Descending {
		return a > b
	}
	return a < b
}

// ListEntry is a token in a sorted list.
type ListEntry struct {
	Ref      Ref
	Position Position
}

// List returns a page and the number of matches on all pages, in one scan.
func (c *LiveView) List(q Query, env Environment) (page []ListEntry, count int, err error) {
	p := pageBuilder{view: c, query: &q, counter: env.Counter}
	p.best = smallest[ListEntry]{
		limit: q.Limit, compare: func(a, b ListEntry) int { return q.Compare(a.Position, b.Position) },
	}
	add := p.addByNumber
	if q.Sort == filter.DisplayName || q.Sort == filter.Path {
		add = p.addByText
		p.texts = make([]textRank, max(len(c.properties.pages), len(c.paths.pages))*pageSize)
	}
	m := newMatcher(c, q.Filter, env)
	err = m.scan(sampleFirst, m.compileQuery(&q, env), func(b block, matches uint64) {
		count += bits.OnesCount64(matches)
		if q.Sort == filter.DisplayName {
			p.prefetchNames(b, matches)
		}
		for ; matches != 0 && q.Limit > 0; matches &= matches - 1 {
			i := bits.TrailingZeros64(matches)
			add(b.first+Ref(i), &b.nodes[i])
		}
	})
	return sortSmallest(&p.best), count, err
}

// compileQuery returns the test for all conditions of a query.
func (m *matcher) compileQuery(q *Query, env Environment) blockTest {
	test := m.compileReordered(q.Filter, env)
	if q.Single {
		m.view.ensureScanned()
		test = test.and(func(b block, open uint64) uint64 {
			return b.where(open, func(r Ref, _ *node) bool { return m.view.isSingle(r) })
		})
	}
	if q.Text != nil {
		test = test.and(q.Text.compile(m.view))
	}
	return test
}

// and returns a test that passes the matches of first to second.
func (first blockTest) and(second blockTest) blockTest {
	return func(b block, open uint64) uint64 { return second(b, first(b, open)) }
}

// pageBuilder collects the tokens of a page. It rejects most tokens without reading a text.
type pageBuilder struct {
	view    *LiveView
	query   *Query
	counter Counter
	best    smallest[ListEntry]
	texts   []textRank // by the index of the properties or the path
}

// textRank caches how an interned text compares with the two ends of the page. The cursor is
// Query.After, and the cut-off is the last entry that the page can still have (smallest.cutoff). A
// cached rank stays valid, because the cut-off only moves towards the cursor.
type textRank uint8

const (
	outsidePage textRank = 1 // before the cursor or after the cut-off
	atCursor    textRank = 2 // equal to the text of the cursor
	atCutoff    textRank = 4 // equal to the text of the cut-off, or after it if the cut-off has moved
)

func (p *pageBuilder) add(r Ref, at Position) {
	if q := p.query; q.After == nil || q.Compare(*q.After, at) < 0 {
		keepIfSmall(&p.best, ListEntry{r, at})
	}
}

func (p *pageBuilder) addByNumber(r Ref, n *node) {
	q := p.query
	at := Position{Seq: n.seq}
	switch q.Sort {
	case filter.Expires:
		at.Number = filter.Expiry(p.view.end(n))
	case filter.LastUsed:
		at.Number = int64(p.view.LastUsed(r))
	case filter.Accessor:
		a := p.view.detail(r).accessor[:3]
		if n.accessLen == longAccessor {
			a = []byte(p.view.Accessor(r)[:3])
		}
		at.Number = int64(a[0])<<16 | int64(a[1])<<8 | int64(a[2])
	default:
		if q.Sort.IsCount() {
			at.Number = filter.CountOrder(q.Sort, p.counter.Count(p.view.metering(r, n), q.Sort))
		} else {
			at.Number = int64(p.view.detail(r).terms.created)
		}
	}
	if p.best.cutoff != nil && q.precedes(p.best.cutoff.Position.Number, at.Number) {
		return // after the cut-off
	}
	if q.After != nil && q.precedes(at.Number, q.After.Number) {
		return // before the cursor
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
	q, cutoff := p.query, p.best.cutoff
	rank := &p.texts[n.properties]
	if q.Sort == filter.Path {
		rank = &p.texts[n.path]
	}
	if *rank&outsidePage != 0 {
		return
	}
	// Among equal texts, the creation number decides.
	if *rank&atCursor != 0 && q.precedes(int64(n.seq), int64(q.After.Seq)) {
		return
	}
	if *rank&atCutoff != 0 && q.precedes(int64(cutoff.Position.Seq), int64(n.seq)) {
		return
	}
	text := p.view.paths.at(n.path).name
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
	case q.Compare(a, b) < 0:
		return outsidePage
	}
	return 0
}
