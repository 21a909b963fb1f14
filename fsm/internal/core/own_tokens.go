package core

import (
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
)

// OwnTreeVersion is the cluster version from which holders revoke and lock their own tokens.
const OwnTreeVersion = 6

// The bounds of a holder's requests. Apply matches no stored token with a holder's filter: the proposer
// selects the tokens, and Apply verifies that each is the holder's.
const (
	// MaxOwnTokens is the number of tokens that a holder's request reads, or that its lock covers.
	MaxOwnTokens = 10_000
	// MaxOwnTargets is the number of trees that one RevokeOwn names.
	MaxOwnTargets = 1024

	maxOwnBytes = 8 << 20
	maxOwnSteps = 1 << 16
)

// OwnTrees names the tokens on which a holder acts: its own token with its descendants.
type OwnTrees struct {
	Token token.Hash
	// Entity asks for the other tokens of the holder's entity, too. It has an effect only for the
	// token of a login. A child has the entity of its parent, and would otherwise reach that parent
	// and its siblings.
	Entity bool
}

// OwnershipOf returns the Ownership that decides which tokens belong to a holder. holder may be 0,
// and entity is as in OwnTrees.
func (ts *Tokens) OwnershipOf(holder forest.Ref, entity bool) *forest.Ownership {
	var entities []string
	if holder != 0 && entity && ts.Forest.Parent(holder) == 0 {
		if login := ts.Forest.Token(holder).Login(); login.Mount != "" && login.Entity != "" {
			entities = ts.Identities.Store.AllIDs(login.Entity)
		}
	}
	return ts.Forest.NewOwnership(holder, entities, maxOwnSteps)
}

// OwnLiveness returns a Liveness with the bound of a holder's request.
func (ts *Tokens) OwnLiveness(now token.Instant) *forest.Liveness {
	return ts.Forest.NewLiveness(now, maxOwnSteps)
}

// Holds reports whether the accessor belongs to the holder or to one of its live tokens.
func (ts *Tokens) Holds(own OwnTrees, a token.Accessor, now token.Instant) bool {
	r := ts.Forest.FindAccessor(a)
	owned := ts.OwnershipOf(ts.Forest.Find(own.Token), own.Entity)
	return owned.Includes(r) && ts.Forest.Alive(r, ts.Meta.Now(now))
}

// HoldsEntity reports whether own includes the tokens of the holder's entity.
func (ts *Tokens) HoldsEntity(own OwnTrees) bool {
	return len(ts.OwnershipOf(ts.Forest.Find(own.Token), own.Entity).Entities) > 0
}

// OwnTokens copies the live tokens of a holder. If below is not empty, it copies only the tree of
// that token, and nothing if that token is not the holder's. If there are too many tokens, the
// result has only the upper levels of the trees, and complete is false.
func (ts *Tokens) OwnTokens(
	own OwnTrees, below token.Accessor, now token.Instant,
) (members []forest.Member, complete bool) {
	owned := ts.OwnershipOf(ts.Forest.Find(own.Token), own.Entity)
	return ts.WalkOwn(owned, below, ts.Meta.Now(now))
}

// WalkOwn implements OwnTokens.
func (ts *Tokens) WalkOwn(
	o *forest.Ownership, below token.Accessor, now token.Instant,
) (members []forest.Member, complete bool) {
	w := ts.Forest.NewBoundedWalk(now, forest.WalkBounds{Tokens: MaxOwnTokens, Bytes: maxOwnBytes, Steps: maxOwnSteps})
	if below != "" {
		if top := ts.Forest.FindAccessor(below); o.Includes(top) {
			w.AddTree(top)
		}
		return w.Finish()
	}
	if o.Holder != 0 {
		w.AddTree(o.Holder)
	}
	for _, id := range o.Entities {
		w.AddEntity(id)
	}
	return w.Finish()
}
