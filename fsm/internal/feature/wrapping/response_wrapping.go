package wrapping

import (
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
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
	Inner core.Kind `cbor:"6,keyasint,omitempty"`
	Body  []byte    `cbor:"7,keyasint,omitempty"`
	// Creator is the token whose request is answered, zero if there is none. It is set from cluster
	// version 1 on.
	Creator token.Hash `cbor:"8,keyasint,omitzero"`
	// CountsFor is set from CreatorVersion on.
	CountsFor WrapHolder `cbor:"45,keyasint,omitzero"`

	command core.Command // the decoded Inner and Body
}

// WrapHolder describes the holder for which a wrapping token counts. The proposer supplies it, because
// the creator may be a batch token, or may have spent its last use on the request.
type WrapHolder struct {
	Login  token.Login    `cbor:"1,keyasint,omitzero"` // of the wrapping token
	Budget token.BudgetID `cbor:"2,keyasint,omitempty"`
	// Decided is the version of the state at which the creator was alive.
	Decided revokedpath.Version `cbor:"3,keyasint,omitzero"`
	// Constraints are those of the wrapping token, which must keep those of its creator.
	Constraints token.PackedConstraints `cbor:"4,keyasint,omitempty"`
}

func (*Wrap) Kind() core.Kind         { return KindWrap }
func (*Wrap) Scoped()                 {}
func (*Wrap) Traits() core.Traits     { return core.Traits{Layer: core.ResponseLayer, Prechecks: true} }
func (c *Wrap) Wrapped() core.Command { return c.command }

// Around sets the inner command.
func (c *Wrap) Around(inner core.Command) error { return core.Enclose(c, &c.Inner, &c.Body, inner) }

// AfterDecode decodes the inner command.
func (c *Wrap) AfterDecode(decode core.InnerDecoder) (err error) {
	if c.Inner != 0 || len(c.Body) > 0 {
		c.command, err = decode(core.ResponseLayer, c.Inner, c.Body)
	}
	return err
}

func (*Wrap) Growth(*core.Machine) core.Growth { return core.OrdinaryGrowth }

// Apply creates the wrapping token before it applies the inner command, because creating the token
// can fail. If the inner command is refused, the token is removed again.
func (c *Wrap) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if r := c.createToken(m, x); r.Code != 0 {
		return r
	}
	if c.command == nil {
		return core.Result{}
	}
	r := c.applyInner(m)
	if r.Code != 0 || r.Stale {
		c.removeToken(m)
	}
	return r
}

func (c *Wrap) GoingBack(*core.Machine) core.Outcome {
	if c.command == nil {
		return core.Undone
	}
	return core.AsInner
}

// applyInner applies the inner command. The result is Stale if a policy that the response mentions has
// changed.
func (c *Wrap) applyInner(m *core.Machine) core.Result {
	if m.TokenPoliciesChanged(c.command, core.CallerOf(c.command).Epoch) {
		return core.Result{Stale: true}
	}
	return m.ApplyCommand(c.command)
}

// createToken adds the wrapping token and the response, or neither.
//
// scope: the token is new, and all other IDs describe the caller.
func (c *Wrap) createToken(m *core.Machine, x *core.ApplyContext) core.Result {
	if c.TTL <= 0 || c.TTL > MaxWrapTTL {
		return core.Refuse(core.Invalid, refusal.InvalidWrapTTL, MaxWrapTTL, c.TTL)
	}
	holder := c.CountsFor
	switch {
	case holder != WrapHolder{} && !m.Meta.Supports(core.CreatorVersion):
		return core.Refuse(core.Invalid, refusal.CreatorUnsupported, core.CreatorVersion)
	case m.OffboardedSince(holder.Login, holder.Decided):
		return core.Refuse(core.Forbidden, refusal.PermissionDenied)
	case !m.Tokens.Budgets.Table.Has(holder.Budget):
		holder.Budget = 0 // it has ended with the last use of the creator
	}
	if creator := m.Tokens.FindLive(core.Target{Token: c.Creator}); creator != 0 {
		if err := holder.Constraints.CheckWithin(m.Tokens.Forest.Token(creator).Constraints()); err != nil {
			return core.RefuseFor(core.Invalid, err)
		}
	}
	create := core.CreateToken{Token: token.Record{
		Hash: c.Hash, Accessor: c.Accessor, Type: token.Service, Path: c.Path, Policies: []string{policy.Wrapping},
		NumUses: 1, TTL: c.TTL, ExplicitMax: c.TTL,
		Login: holder.Login, Constraints: holder.Constraints,
	}}
	insert := func() core.Result { return create.Insert(m, &core.ApplyContext{Index: x.Index, At: x.At}) }
	r := m.Tokens.Budgets.Create(&create.Token, holder.Budget, nil, insert)
	e, most := storage.Entry{Value: c.Content, Version: x.Index}, m.Meta.FairBound(MaxCubbyholes)
	switch {
	case r == core.EndPrecheck():
		return cubbyholeResult(Of(m).table.CheckWrapped(c.Hash, c.Creator, e, most))
	case r.Code != 0:
		return r
	}
	r = cubbyholeResult(Of(m).table.PutWrapped(c.Hash, c.Creator, e, most))
	if r.Code != 0 {
		c.removeToken(m)
	}
	return r
}

// removeToken removes the wrapping token without a trace in the audit log, because no client has
// received it.
//
// scope: Apply has created this token.
func (c *Wrap) removeToken(m *core.Machine) {
	if ref := m.Tokens.Forest.Find(c.Hash); ref != 0 && !m.Meta.Prechecking {
		m.Tokens.Forest.UndoInsert(ref)
		m.Meta.Events.DropCreation(c.Accessor)
	}
}

// Wrapped returns a live wrapping token and its encrypted response. A token with more than one use
// is refused: it could have written a forged response itself.
func (h *CubbyholeStore) Wrapped(t token.Hash, now token.Instant) (rec token.Record, content []byte, ok bool) {
	rec, ok = h.tokens.Lookup(t, now)
	if !ok || !core.IsWrapping(&rec) || rec.NumUses != 1 {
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
	Caller core.Caller `cbor:"1,keyasint,omitzero"`
	Token  token.Hash  `cbor:"2,keyasint"`
}

func (*Unwrap) Kind() core.Kind                      { return KindUnwrap }
func (*Unwrap) Scoped()                              {}
func (*Unwrap) GoingBack(*core.Machine) core.Outcome { return core.TokensHold }
func (c *Unwrap) Sender() core.Caller                { return c.Caller }
func (*Unwrap) Price() uint64                        { return 1 } // it revokes only as a side effect
func (*Unwrap) Traits() core.Traits                  { return core.Traits{RevokesOthers: true} }

// Conflicts reports a lock on the wrapping token, which the proposer did not know.
func (c *Unwrap) Conflicts(m *core.Machine) bool {
	if m.Meta.Supports(core.DeadUnwrapVersion) && m.Tokens.FindLive(core.Target{Token: c.Token}) == 0 {
		return false // the result must be the same before and after a dead token is reclaimed
	}
	return len(m.Tokens.Status(c.Token, m.Meta.At).Locks) > 0
}

// Apply revokes the token. If the wrapping token is the caller, the charge of its only use ends it,
// and its idempotency records stay accessible.
func (c *Unwrap) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	ref := x.ResolveToken(m, core.Target{Token: c.Token})
	if ref == 0 {
		return core.Refuse(core.Invalid, refusal.NotWrapping)
	}
	rec := m.Tokens.Forest.Record(ref)
	if !core.IsWrapping(&rec) {
		return core.Refuse(core.Invalid, refusal.NotWrapping)
	}
	Of(m).RemoveToken(rec.Hash) // the dead token itself may stay until its death is audited
	if ref != x.Caller {
		m.Tokens.Forest.Token(ref).Charge() // recorded as the cause of its death
		m.Tokens.EndTree(ref, core.EventTokenUsedUp, "")
	}
	return core.Result{Count: 1}
}
