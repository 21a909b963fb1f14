package ownerapi

import (
	"cmp"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/searchapi"
)

var pageFields = engine.Fields{"search": engine.Text, "limit": engine.Integer, "after": engine.Text}

// minIDPrefix is the number of digits from which a search also compares IDs. Fewer would match by
// chance.
const minIDPrefix = 8

// page collects the first matches by name, from candidates in any order. Its memory depends only
// on the limit.
type page[T any] struct {
	search, idPrefix string
	after            sortKey
	limit            int

	count  int
	items  []pageItem[T]
	cutoff *sortKey // of the last item that can still be on the page
}

type pageItem[T any] struct {
	key   sortKey
	value T
}

// sortKey orders names without regard to letter case.
type sortKey struct{ lower, name string }

func newSortKey(name string) sortKey { return sortKey{strings.ToLower(name), name} }

func (k sortKey) compare(other sortKey) int {
	return cmp.Or(strings.Compare(k.lower, other.lower), strings.Compare(k.name, other.name))
}

func newPage[T any](rq *request.Context, fields engine.Fields) (p *page[T], err error) {
	if err := searchapi.CheckParameters(rq, fields); err != nil {
		return nil, err
	}
	p = &page[T]{search: strings.ToLower(rq.Fields.Text("search")), after: newSortKey(rq.Fields.Text("after"))}
	if len(p.search) > identity.MaxName {
		return nil, apierror.BadRequest("search has at most %d bytes", identity.MaxName)
	}
	if digits := strings.ReplaceAll(p.search, "-", ""); len(digits) >= minIDPrefix {
		p.idPrefix = digits
	}
	p.limit, err = searchapi.PageLimit(rq, 0)
	return p, err
}

func (p *page[T]) matchesText(text string) bool {
	return p.search == "" || strings.Contains(strings.ToLower(text), p.search)
}

func (p *page[T]) matchesID(id identity.ID) bool {
	var digits [2 * len(id)]byte
	hex.Encode(digits[:], id[:])
	return p.idPrefix != "" && strings.HasPrefix(string(digits[:]), p.idPrefix)
}

// add counts a match, and keeps it if it may be on the page. One more than the limit is kept, which
// shows whether a next page exists.
func (p *page[T]) add(name string, value T) {
	p.count++
	key := newSortKey(name)
	if key.compare(p.after) <= 0 || p.cutoff != nil && key.compare(*p.cutoff) > 0 {
		return
	}
	if p.items = append(p.items, pageItem[T]{key, value}); len(p.items) > 2*(p.limit+1) {
		p.trim()
		p.cutoff = new(p.items[p.limit].key)
	}
}

func (p *page[T]) trim() {
	slices.SortFunc(p.items, func(a, b pageItem[T]) int { return a.key.compare(b.key) })
	p.items = p.items[:min(len(p.items), p.limit+1)]
}

// finish returns the values of the page, and the position of the next one or "".
func (p *page[T]) finish() (values []T, next string) {
	p.trim()
	for _, item := range p.items[:min(len(p.items), p.limit)] {
		values = append(values, item.value)
	}
	if len(p.items) > p.limit && p.limit > 0 {
		next = p.items[p.limit-1].key.name
	}
	return values, next
}
