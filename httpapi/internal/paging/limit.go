// Package paging bounds the lists of the API. A Limit reads the field "limit" of a route, and a
// Collector finds the rows of one page.
//
// Contract: each route keeps the meaning of 0 and of a negative limit with which it was released.
// Its Limit declares that meaning. A new route uses Standard.
package paging

import (
	"math"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// Unbounded is the size of a page that holds all rows.
const Unbounded = math.MaxInt

// Limit declares the field "limit" of a route.
type Limit struct {
	Default, Min, Max int
	// ZeroIsDefault makes 0 stand for Default.
	ZeroIsDefault bool
	// Refuse returns the error for a value outside Min and Max. If it is nil, a smaller value stands
	// for Default, and a larger one for Max.
	Refuse func(sent int64, l Limit) error
}

// The limits that several routes share.
var (
	// Standard is the limit of lists with a cursor. With 0, a list only counts its rows.
	Standard = Limit{Default: 100, Max: 1000, Refuse: func(sent int64, l Limit) error {
		return apierror.BadRequest("limit %d: want %d to %d; pass next as after for more", sent, l.Min, l.Max)
	}}
	// Vault is the limit of the lists of Vault's API, which have all rows without a positive limit.
	Vault = Limit{Default: Unbounded, Min: 1, Max: Unbounded}
)

// Affected returns the limit of a list of the objects that a switch affects. noun names them.
func Affected(noun string) Limit {
	return Limit{Default: 1000, Min: 1, Max: 100_000, ZeroIsDefault: true, Refuse: func(_ int64, l Limit) error {
		return apierror.BadRequest("field limit: want 1 to %d %s", l.Max, noun)
	}}
}

// Read returns the size of the page that a request asks for. It cannot fail without Refuse.
func (l Limit) Read(fields engine.Values) (int, error) {
	switch sent := fields.Integer("limit"); {
	case !fields.Has("limit"), sent == 0 && l.ZeroIsDefault:
		return l.Default, nil
	case l.Refuse != nil && (sent < int64(l.Min) || sent > int64(l.Max)):
		return 0, l.Refuse(sent, l)
	case sent < int64(l.Min):
		return l.Default, nil
	default:
		return int(min(sent, int64(l.Max))), nil
	}
}
