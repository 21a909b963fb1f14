package fsm

import (
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// OwnTreeVersion is the cluster version from which holders revoke and lock their own tokens.
const OwnTreeVersion = 6

// The bounds of a holder's requests. Apply evaluates no filter for a holder: the proposer selects
// the tokens, and Apply verifies that each is the holder's.
const (
	// MaxOwnTokens is the number of tokens that a holder's request reads, or that its lock covers.
	MaxOwnTokens = 10_000
	// MaxOwnTargets is the number of trees that one RevokeOwn names.
	MaxOwnTargets = 1024

	maxOwnBytes = 8 << 20
	maxOwnSteps = 1 << 16
)

// OwnScope names the tokens on which a holder acts: its own token and the descendants of that.
type OwnScope struct {
	Token token.Hash
	// Entity asks for the other tokens of its entity, too. Only the token of a login gets them. A
	// child has the entity of its parent, and would otherwise reach that parent and its siblings.
	Entity bool
}

// ownershipOf returns the tokens of a holder, which may be 0. entity is as in OwnScope.
func (ts *Tokens) ownershipOf(holder forest.Ref, entity bool) *forest.Ownership {
	var entities []string
	if holder != 0 && entity && ts.forest.Parent(holder) == 0 {
		if login := ts.forest.Token(holder).Login(); login.Mount != "" && login.Entity != "" {
			entities = ts.identities.store.AllIDs(login.Entity)
		}
	}
	return ts.forest.NewOwnership(holder, entities, maxOwnSteps)
}

// Holds reports whether the accessor belongs to the holder or to one of its live tokens.
func (ts *Tokens) Holds(scope OwnScope, a token.Accessor, now token.Instant) bool {
	r := ts.forest.FindAccessor(a)
	return ts.ownershipOf(ts.forest.Find(scope.Token), scope.Entity).Includes(r) && ts.forest.Alive(r, ts.meta.now(now))
}

// HoldsEntity reports whether the scope includes the tokens of the holder's entity.
func (ts *Tokens) HoldsEntity(scope OwnScope) bool {
	return len(ts.ownershipOf(ts.forest.Find(scope.Token), scope.Entity).Entities) > 0
}

// OwnTokens copies the live tokens of a holder, or those in the tree of below if it is not empty.
// The result is empty if below is not one of them. If there are too many, it has the upper levels,
// and complete is false.
func (ts *Tokens) OwnTokens(
	scope OwnScope, below token.Accessor, now token.Instant,
) (members []forest.Member, complete bool) {
	return ts.walkOwn(ts.ownershipOf(ts.forest.Find(scope.Token), scope.Entity), below, ts.meta.now(now))
}

func (ts *Tokens) walkOwn(
	o *forest.Ownership, below token.Accessor, now token.Instant,
) (members []forest.Member, complete bool) {
	w := ts.forest.NewBoundedWalk(now, forest.WalkBounds{Tokens: MaxOwnTokens, Bytes: maxOwnBytes, Steps: maxOwnSteps})
	if below != "" {
		if top := ts.forest.FindAccessor(below); o.Includes(top) {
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

// causeHolder is the cause of the events of a holder's commands.
const causeHolder = "holder"

// RevokeOwn revokes tokens of its caller with their descendants. It skips the caller itself and
// accessors that are unknown or foreign; Result.Count is the number of the others.
type RevokeOwn struct {
	Caller  Caller           `cbor:"1,keyasint"`
	Entity  bool             `cbor:"2,keyasint,omitempty"` // see OwnScope
	Targets []token.Accessor `cbor:"3,keyasint"`
	// Unadopted is the filter of the request. It also bars its matches among the tokens that the old server
	// of a migration has issued to the caller's entity, if the scope includes that. Since MigrationVersion.
	Unadopted string `cbor:"4,keyasint,omitempty"`
	// UsedUp names used-up tokens, which lose their remembered answers. Since ProofVersion.
	UsedUp []token.Accessor `cbor:"5,keyasint,omitempty"`
	// Selection has no effect. A Rewind needs it for tokens that were dead and return. Since RecoveryVersion.
	Selection *OwnSelection `cbor:"6,keyasint,omitempty"`
}

// OwnSelection is what a holder has asked to revoke: one token, or the matches of a filter.
type OwnSelection struct {
	Target Target         `cbor:"1,keyasint,omitzero"`
	Filter string         `cbor:"2,keyasint,omitempty"`
	Below  token.Accessor `cbor:"3,keyasint,omitempty"`
}

func (*RevokeOwn) Kind() Kind       { return KindRevokeOwn }
func (c *RevokeOwn) caller() Caller { return c.Caller }
func (*RevokeOwn) traits() traits   { return traits{revokesOthers: true, needsStoredCaller: true} }

func (*RevokeOwn) needs() requirement { return requirement{OwnTreeVersion, refusal.OwnTreeUnsupported} }

func (c *RevokeOwn) apply(m *Machine, x *applyContext) Result {
	ts := &m.tokens
	if max(len(c.Targets), len(c.UsedUp)) > MaxOwnTargets {
		return refuse(Invalid, refusal.TooManyOwnTargets, MaxOwnTargets)
	}
	owned := ts.ownershipOf(x.caller, c.Entity)
	if c.Unadopted != "" && len(owned.Entities) > 0 {
		m.barOwn(owned.Entities[0], c.Unadopted)
	}
	targets := owned.Targets(c.Targets, x.at)
	m.dedup.dropOwnUsedUp(ts.ownershipOf(x.caller, c.Entity), c.UsedUp)
	for _, r := range targets {
		m.oweIfAdopted(r)
		ts.endTree(r, EventTokenRevoked, causeHolder)
	}
	ts.holderRevocations += uint64(len(targets))
	return Result{Count: uint64(len(targets))}
}
