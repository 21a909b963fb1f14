package core

import (
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
)

// Depth returns the number of ancestors of a token, or most if it has more. It returns 0 for a token
// that is not stored.
func (ts *Tokens) Depth(h token.Hash, most int) (depth int) {
	for r := ts.Forest.Find(h); r != 0 && depth < most; depth++ {
		r = ts.Forest.Parent(r)
		if r == 0 {
			break
		}
	}
	return depth
}

// Chain returns a stored token and its nearest ancestors, at most n tokens in all. It returns nil
// if no token has that accessor.
func (ts *Tokens) Chain(a token.Accessor, n int) (chain []forest.TokenCopy) {
	for r := ts.Forest.FindAccessor(a); r != 0 && len(chain) < n; r = ts.Forest.Parent(r) {
		chain = append(chain, ts.Forest.Token(r).Copy())
	}
	return chain
}

// HasAncestor reports whether one of the ancestors of the token h has the accessor a.
func (ts *Tokens) HasAncestor(h token.Hash, a token.Accessor) bool {
	ref := ts.Forest.Find(h)
	return ref != 0 && new(ts.subject(ref, ts.Meta.At)).HasAncestor(a)
}

// Lineage returns the stored token that t names and the ancestors on which it depends; see
// forest.Token.Lineage. It returns nil if there is no such token.
func (ts *Tokens) Lineage(t Target) []forest.TokenCopy {
	ref := ts.FindStored(t)
	if ref == 0 {
		return nil
	}
	return ts.Forest.Token(ref).Lineage()
}
