package budget

import (
	"encoding/binary"
	"slices"

	"github.com/tokengrove/grove/fsm/token"
)

// Chain holds copies of the budgets of a token at one time, from its nearest budget outwards.
type Chain []Budget

// LimitsRequests reports whether one of the budgets counts requests.
func (c Chain) LimitsRequests() bool {
	return slices.ContainsFunc(c, func(b Budget) bool { return b.countsRequests() })
}

// Customer returns the budget of the customer that the chain belongs to, or nil. A decoded chain
// has none.
func (c Chain) Customer() *Budget {
	if len(c) == 0 || c[len(c)-1].Plan == 0 {
		return nil
	}
	return &c[len(c)-1]
}

// LimitsTokens reports whether one of the budgets has a limit of living tokens.
func (c Chain) LimitsTokens() bool {
	return slices.ContainsFunc(c, func(b Budget) bool { return b.Limits.Tokens > 0 })
}

// Within reports whether the chain allows at most what a budget with the limits l does.
func (c Chain) Within(l Limits) bool {
	requests, tokens := l.Requests == 0, l.Tokens == 0
	for _, b := range c {
		refilledSooner := b.Limits.Refill != Never && (l.Refill == Never || b.Limits.Refill < l.Refill)
		requests = requests || b.Limits.Requests > 0 && b.Limits.Requests <= l.Requests && !refilledSooner
		tokens = tokens || b.Limits.Tokens > 0 && b.Limits.Tokens <= l.Tokens
	}
	return requests && tokens
}

// Short returns a budget that has less than cost requests left, or nil. Of several it returns the
// one that the client must wait for longest.
func (c Chain) Short(cost uint64) (short *Budget) {
	for i := range c {
		b := &c[i]
		switch {
		case b.Limits.Requests == 0 || b.RequestsLeft() >= cost:
		case b.RefillAt == 0 || b.Limits.Requests < cost:
			return b
		case short == nil || b.RefillAt > short.RefillAt:
			short = b
		}
	}
	return short
}

// Tightest returns the requests that all budgets still allow, and the largest spent percentage of a
// limit. The percentage is rounded down, so it is 100 only if no request is left.
func (c Chain) Tightest() (left, percent uint64) {
	left = MaxLimit
	for i := range c {
		if b, limit := &c[i], c[i].Limits.Requests; limit > 0 {
			left, percent = min(left, b.RequestsLeft()), max(percent, 100*min(b.Spent, limit)/limit)
		}
	}
	return left, percent
}

// Full returns the nearest budget that admits no further token, or nil.
func (c Chain) Full() *Budget {
	for i := range c {
		if b := &c[i]; b.Limits.Tokens > 0 && b.TokensLeft() == 0 {
			return b
		}
	}
	return nil
}

// encodedFields is the number of values of a budget in an encoded Chain.
const encodedFields = 7

// Encode returns the form of c in the result of a command: for each budget, the uvarints
//
//	ID | limit of requests | limit of tokens | refill | spent | time of the refill | tokens
//
// Results are part of the state, so the form needs a cluster version to change.
func (c Chain) Encode() []byte {
	out := make([]byte, 0, 40*len(c))
	for _, b := range c {
		for _, v := range [encodedFields]uint64{
			uint64(b.ID), b.Limits.Requests, b.Limits.Tokens, uint64(b.Limits.Refill), b.Spent,
			uint64(b.RefillAt), b.Tokens,
		} {
			out = binary.AppendUvarint(out, v)
		}
	}
	return out
}

// DecodeChain is the inverse of Chain.Encode. It returns nil for any other input.
func DecodeChain(data []byte) (c Chain) {
	for len(data) > 0 {
		var v [encodedFields]uint64
		for i := range v {
			n := 0
			if v[i], n = binary.Uvarint(data); n <= 0 {
				return nil
			}
			data = data[n:]
		}
		if len(c) == MaxDepth || v[3] > uint64(Monthly) {
			return nil
		}
		if len(c) > 0 {
			c[len(c)-1].Parent = token.BudgetID(v[0])
		}
		c = append(c, Budget{
			ID: token.BudgetID(v[0]), Limits: Limits{Requests: v[1], Tokens: v[2], Refill: Refill(v[3])},
			Spent: v[4], RefillAt: token.Instant(v[5]), Tokens: v[6],
		})
	}
	return c
}
