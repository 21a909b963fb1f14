package fsm

import (
	"time"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// MaxWrapTTL is the longest lifetime of a wrapped response.
const MaxWrapTTL = 100 * 365 * 24 * time.Hour

// WrappedResponseKey is the cubbyhole entry of a wrapping token that holds the response.
const WrappedResponseKey = "response"

// creatorKey is the cubbyhole entry of a wrapping token that names the creator: the token whose
// request was answered. Requests cannot write it, because keys of requests do not start with a
// slash.
const creatorKey = "/made-by"

// creatorOf returns the creator of a wrapped response, false if s holds none.
func creatorOf(s storage.Store) (token.Hash, bool) {
	e := s.Find(creatorKey)
	if e.Version == 0 || len(e.Value) != len(token.Hash{}) {
		return token.Hash{}, false
	}
	return token.Hash(e.Value), true
}

// putWrapped stores a wrapped response. All responses that one token has created are bounded
// together, like its cubbyhole. Otherwise a token that never unwraps its responses could use up the
// room of all others.
func (h *CubbyholeStore) putWrapped(t, creator token.Hash, e storage.Entry, most int) Result {
	if made := h.wrapped[creator]; creator != (token.Hash{}) && most > 0 && made > 0 && made+len(e.Value) > h.share(most) {
		return refuse(Unavailable, refusal.WrappedOverShare, made>>10)
	}
	r, ok := h.put(t, WrappedResponseKey, e, most)
	if ok && creator != (token.Hash{}) {
		h.set(t, h.held.Of(t).Put(creatorKey, storage.Entry{Value: creator[:], Version: e.Version}))
	}
	return r
}

// Wrap is a command whose response is wrapped (Vault's response wrapping). The effect, the wrapping
// token and the response are one step: no secret is created without a response that holds it. The
// inner command keeps its own kind and bytes. It may be a Once or a ByBatch.
//
// The wrapping token is an orphan with one use and the policy policy.Wrapping. Its cubbyhole holds
// the response, encrypted with the token's ID.
type Wrap struct {
	Hash     token.Hash     `cbor:"1,keyasint"`
	Accessor token.Accessor `cbor:"2,keyasint"`
	Path     string         `cbor:"3,keyasint"` // of the wrapped request
	TTL      time.Duration  `cbor:"4,keyasint"`
	Content  []byte         `cbor:"5,keyasint"`
	// 0: the request has no effect, or had it in an earlier entry
	Inner Kind   `cbor:"6,keyasint,omitempty"`
	Body  []byte `cbor:"7,keyasint,omitempty"`
	// Creator is the token whose request is answered, zero if there is none. It is set from cluster
	// version 1 on.
	Creator token.Hash `cbor:"8,keyasint,omitzero"`

	command Command // the decoded Inner and Body
}

func (*Wrap) Kind() Kind        { return KindWrap }
func (*Wrap) traits() traits    { return traits{layer: responseLayer} }
func (c *Wrap) unwrap() Command { return c.command }

// Around sets the inner command.
func (c *Wrap) Around(inner Command) error {
	var err error
	if c.Inner, c.Body, err = EncodeCommand(inner); err != nil {
		return err
	}
	return c.afterDecode()
}

// afterDecode decodes the inner command.
func (c *Wrap) afterDecode() (err error) {
	if c.Inner != 0 || len(c.Body) > 0 {
		c.command, err = decodeInside(responseLayer, c.Inner, c.Body)
	}
	return err
}

func (*Wrap) growth(*Machine) growth { return ordinaryGrowth }

// apply creates the wrapping token before it applies the inner command, because creating the token
// can fail. If the inner command is refused, the token is removed again.
func (c *Wrap) apply(m *Machine, x *applyContext) Result {
	if r := c.createToken(m, x); r.Code != 0 {
		return r
	}
	if c.command == nil {
		return Result{}
	}
	r := c.applyInner(m)
	if r.Code != 0 || r.Stale {
		c.removeToken(m)
	}
	return r
}

// applyInner applies the inner command. The result is Stale if a policy that the response mentions has
// changed.
func (c *Wrap) applyInner(m *Machine) Result {
	if m.rules.tokenPoliciesChanged(c.command, callerOf(c.command).Epoch) {
		return Result{Stale: true}
	}
	return m.applyCommand(c.command)
}

// createToken adds the wrapping token and the response, or neither.
func (c *Wrap) createToken(m *Machine, x *applyContext) Result {
	if c.TTL <= 0 || c.TTL > MaxWrapTTL {
		return refuse(Invalid, refusal.InvalidWrapTTL, MaxWrapTTL, c.TTL)
	}
	create := CreateToken{Token: token.Record{
		Hash: c.Hash, Accessor: c.Accessor, Type: token.Service, Path: c.Path, Policies: []string{policy.Wrapping}, NumUses: 1, TTL: c.TTL, ExplicitMax: c.TTL,
	}}
	if r := create.insert(m, &applyContext{index: x.index, at: x.at}); r.Code != 0 {
		return r
	}
	r := m.cubbyholes.putWrapped(c.Hash, c.Creator, storage.Entry{Value: c.Content, Version: x.index}, m.meta.boundFromVersion(1, MaxCubbyholes))
	if r.Code != 0 {
		c.removeToken(m)
	}
	return r
}

// removeToken removes the wrapping token without a trace in the audit log, because no client has
// received it.
func (c *Wrap) removeToken(m *Machine) {
	if ref := m.tokens.forest.Find(c.Hash); ref != 0 {
		m.tokens.forest.UndoInsert(ref)
		m.meta.events.dropCreation(c.Accessor)
	}
}

// isWrapping reports whether rec is a wrapping token.
func isWrapping(rec *token.Record) bool {
	return len(rec.Policies) == 1 && rec.Policies[0] == policy.Wrapping
}

// Wrapped returns a live wrapping token and its encrypted response. A token with more than one use
// is refused: it could have written a forged response itself.
func (h *CubbyholeStore) Wrapped(t token.Hash, now token.Instant) (rec token.Record, content []byte, ok bool) {
	rec, ok = h.tokens.lookup(t, now)
	if !ok || !isWrapping(&rec) || rec.NumUses != 1 {
		return token.Record{}, nil, false
	}
	e := h.held.Of(t).Find(WrappedResponseKey)
	return rec, e.Value, e.Version != 0
}

// NotWrapping is the error text for a token that holds no wrapped response, or no longer.
const NotWrapping = refusal.NotWrappingText

// Unwrap revokes a wrapping token when its response is delivered. The proposer has read the
// response before. If several clients unwrap the same token, only one Unwrap succeeds, and only
// that client receives the response.
type Unwrap struct {
	Caller Caller     `cbor:"1,keyasint,omitzero"`
	Token  token.Hash `cbor:"2,keyasint"`
}

func (*Unwrap) Kind() Kind       { return KindUnwrap }
func (c *Unwrap) caller() Caller { return c.Caller }
func (*Unwrap) traits() traits   { return traits{revokesOthers: true} }

// conflicts reports a lock on the wrapping token, which the proposer did not know.
func (c *Unwrap) conflicts(m *Machine) bool {
	if m.meta.version >= 3 && m.tokens.findLive(Target{Token: c.Token}) == 0 {
		return false // the result must be the same before and after a dead token is reclaimed
	}
	return len(m.tokens.Status(c.Token, m.meta.at).Locks) > 0
}

// apply revokes the token. If the wrapping token is the caller, the charge of its only use ends it,
// and its idempotency records stay accessible.
func (c *Unwrap) apply(m *Machine, x *applyContext) Result {
	ref := m.tokens.findLive(Target{Token: c.Token})
	if ref == 0 {
		return refuse(Invalid, refusal.NotWrapping)
	}
	if rec := m.tokens.forest.Record(ref); !isWrapping(&rec) {
		return refuse(Invalid, refusal.NotWrapping)
	}
	m.cubbyholes.removeToken(c.Token) // the dead token itself may stay until its death is audited
	if ref != x.caller {
		m.tokens.forest.Token(ref).Charge() // recorded as the cause of its death
		m.tokens.endTree(ref, EventTokenUsedUp, "")
	}
	return Result{Count: 1}
}
