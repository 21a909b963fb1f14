package fsm

import (
	"slices"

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

// Holder is a token that acts on its own tokens: itself and its descendants.
type Holder struct {
	Token token.Hash
	// Entity asks for the other tokens of its entity, too. Only the token of a login gets them. A
	// child has the entity of its parent, and would otherwise reach that parent and its siblings.
	Entity bool
}

// ownership decides which tokens belong to one holder. It is valid until the forest changes.
type ownership struct {
	forest   *forest.Forest
	holder   forest.Ref
	entities []string            // the IDs that stand for its entity; nil if it has only its tree
	known    map[forest.Ref]bool // results of earlier walks
	steps    int                 // left for walks
}

func (ts *Tokens) ownershipOf(holder forest.Ref, entity bool) *ownership {
	o := &ownership{forest: ts.forest, holder: holder, known: map[forest.Ref]bool{0: false}, steps: maxOwnSteps}
	if holder == 0 {
		return o
	}
	o.known[holder] = true
	if login := ts.forest.Token(holder).Login(); entity && login.Mount != "" && login.Entity != "" && ts.forest.Parent(holder) == 0 {
		o.entities = []string{login.Entity}
		if e, ok := ts.identities.store.OfToken(login.Entity); ok {
			o.entities = append([]string{e.ID.String()}, e.Merged.Strings()...)
		}
	}
	return o
}

// includes reports whether r is the holder or one of its tokens. After maxOwnSteps ancestors, further
// tokens count as foreign.
func (o *ownership) includes(r forest.Ref) bool {
	if r != 0 && o.entities != nil {
		for id := range o.forest.Token(r).Login().Entities {
			if slices.Contains(o.entities, id) {
				return true
			}
		}
	}
	top := r
	own, known := o.known[top]
	for ; !known; own, known = o.known[top] {
		if o.steps--; o.steps < 0 {
			return false
		}
		top = o.forest.Parent(top)
	}
	for ; r != top; r = o.forest.Parent(r) {
		o.known[r] = own
	}
	return own
}

// targets returns the holder's live tokens among accessors, each once and without the holder.
func (o *ownership) targets(accessors []token.Accessor, now token.Instant) (refs []forest.Ref) {
	alive := o.forest.NewLiveness(now, maxOwnSteps)
	for _, a := range accessors {
		if r := o.forest.FindAccessor(a); r != o.holder && o.includes(r) && alive.Holds(r) && !slices.Contains(refs, r) {
			refs = append(refs, r)
		}
	}
	return refs
}

// Holds reports whether the accessor belongs to the holder or to one of its live tokens.
func (ts *Tokens) Holds(h Holder, a token.Accessor, now token.Instant) bool {
	r := ts.forest.FindAccessor(a)
	return ts.ownershipOf(ts.forest.Find(h.Token), h.Entity).includes(r) && ts.forest.Alive(r, ts.meta.now(now))
}

// OwnTokens copies the live tokens of a holder, or those in the tree of below if it is not empty.
// The result is empty if below is not one of them. If there are too many, it has the upper levels,
// and complete is false.
func (ts *Tokens) OwnTokens(h Holder, below token.Accessor, now token.Instant) (members []forest.Member, complete bool) {
	o := ts.ownershipOf(ts.forest.Find(h.Token), h.Entity)
	w := ts.forest.NewBoundedWalk(ts.meta.now(now), forest.WalkBounds{Tokens: MaxOwnTokens, Bytes: maxOwnBytes, Steps: maxOwnSteps})
	if below != "" {
		if top := ts.forest.FindAccessor(below); o.includes(top) {
			w.AddTree(top)
		}
	} else if o.holder != 0 {
		w.AddTree(o.holder)
		for _, id := range o.entities {
			w.AddEntity(id)
		}
	}
	return w.Finish()
}

// causeHolder is the cause of the events of a holder's commands.
const causeHolder = "holder"

// RevokeOwn revokes tokens of its caller with their descendants. It skips the caller itself and
// accessors that are unknown or foreign; Result.Count is the number of the others.
type RevokeOwn struct {
	Caller  Caller           `cbor:"1,keyasint"`
	Entity  bool             `cbor:"2,keyasint,omitempty"` // see Holder
	Targets []token.Accessor `cbor:"3,keyasint"`
}

func (*RevokeOwn) Kind() Kind       { return KindRevokeOwn }
func (c *RevokeOwn) caller() Caller { return c.Caller }
func (*RevokeOwn) traits() traits   { return traits{revokesOthers: true, needsStoredCaller: true} }

func (c *RevokeOwn) apply(m *Machine, x *applyContext) Result {
	ts := &m.tokens
	switch {
	case m.meta.version < OwnTreeVersion:
		return refuse(Invalid, refusal.OwnTreeUnsupported, OwnTreeVersion)
	case len(c.Targets) > MaxOwnTargets:
		return refuse(Invalid, refusal.TooManyOwnTargets, MaxOwnTargets)
	}
	targets := ts.ownershipOf(x.caller, c.Entity).targets(c.Targets, x.at)
	for _, r := range targets {
		ts.endTree(r, EventTokenRevoked, causeHolder)
	}
	ts.holderRevocations += uint64(len(targets))
	return Result{Count: uint64(len(targets))}
}
