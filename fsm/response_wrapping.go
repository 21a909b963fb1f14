package fsm

import (
	"time"

	"github.com/tokengrove/grove/fsm/internal/cubbyhole"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// MaxWrapTTL is the longest lifetime of a wrapped response.
const MaxWrapTTL = 100 * 365 * 24 * time.Hour

// WrappedResponseKey is the cubbyhole entry of a wrapping token that holds the response.
const WrappedResponseKey = cubbyhole.ResponseKey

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
	// CountsFor is set from CreatorVersion on.
	CountsFor WrapHolder `cbor:"45,keyasint,omitzero"`

	command Command // the decoded Inner and Body
}

// WrapHolder describes the holder for which a wrapping token counts. The proposer supplies it, because
// the creator may be a batch token, or may have spent its last use on the request.
type WrapHolder struct {
	Login  token.Login    `cbor:"1,keyasint,omitzero"` // of the wrapping token
	Budget token.BudgetID `cbor:"2,keyasint,omitempty"`
	// Decided is the version of the state at which the creator was alive.
	Decided revokedpath.Version `cbor:"3,keyasint,omitzero"`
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
	holder := c.CountsFor
	switch {
	case holder != WrapHolder{} && !m.meta.supports(CreatorVersion):
		return refuse(Invalid, refusal.CreatorUnsupported, CreatorVersion)
	case m.offboardedSince(holder.Login, holder.Decided):
		return refuse(Forbidden, refusal.PermissionDenied)
	case !m.tokens.budgets.table.Has(holder.Budget):
		holder.Budget = 0 // it has ended with the last use of the creator
	}
	create := CreateToken{Token: token.Record{
		Hash: c.Hash, Accessor: c.Accessor, Type: token.Service, Path: c.Path, Policies: []string{policy.Wrapping},
		NumUses: 1, TTL: c.TTL, ExplicitMax: c.TTL,
		Login: holder.Login,
	}}
	insert := func() Result { return create.insert(m, &applyContext{index: x.index, at: x.at}) }
	if r := m.tokens.budgets.create(&create.Token, holder.Budget, nil, insert); r.Code != 0 {
		return r
	}
	e := storage.Entry{Value: c.Content, Version: x.index}
	r := cubbyholeResult(m.cubbyholes.table.PutWrapped(c.Hash, c.Creator, e, m.meta.fairBound(MaxCubbyholes)))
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
	e := h.table.Of(t).Find(WrappedResponseKey)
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
	if m.meta.supports(deadUnwrapVersion) && m.tokens.findLive(Target{Token: c.Token}) == 0 {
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
