package ownerapi

import (
	"cmp"
	"encoding/hex"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/paging"
	"github.com/tokengrove/grove/httpapi/request"
)

var pageFields = engine.Fields{"search": engine.Text, "limit": engine.Integer, "after": engine.Text}

// minIDPrefix is the number of digits from which a search also compares IDs. Fewer would match by
// chance.
const minIDPrefix = 8

// page collects the first matches by name, from candidates in any order. Its memory depends only
// on the limit.
type page[T any] struct {
	search, idPrefix string
	count            int
	rows             paging.Collector[sortKey, T]
}

// sortKey orders names without regard to letter case.
type sortKey struct{ lower, name string }

func newSortKey(name string) sortKey { return sortKey{strings.ToLower(name), name} }

func (k sortKey) compare(other sortKey) int {
	return cmp.Or(strings.Compare(k.lower, other.lower), strings.Compare(k.name, other.name))
}

func newPage[T any](rq *request.Context, fields engine.Fields) (p *page[T], err error) {
	if err := request.CheckParameters(rq, fields); err != nil {
		return nil, err
	}
	p = &page[T]{search: strings.ToLower(rq.Fields.Text("search"))}
	p.rows.After, p.rows.Compare = new(newSortKey(rq.Fields.Text("after"))), sortKey.compare
	if len(p.search) > identity.MaxName {
		return nil, apierror.BadRequest("search has at most %d bytes", identity.MaxName)
	}
	if digits := strings.ReplaceAll(p.search, "-", ""); len(digits) >= minIDPrefix {
		p.idPrefix = digits
	}
	p.rows.Limit, err = paging.Standard.Read(rq.Fields)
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

// add counts a match, and keeps it if it may be on the page.
func (p *page[T]) add(name string, value T) {
	p.count++
	p.rows.Add(newSortKey(name), value)
}

// finish returns the values of the page, and the position of the next one or "".
func (p *page[T]) finish() (values []T, next string) {
	values, last := p.rows.Values()
	if last != nil {
		next = last.name
	}
	return values, next
}
