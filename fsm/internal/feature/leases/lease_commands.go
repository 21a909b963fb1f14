package leases

import (
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// IssueLease issues a lease in one step. It is for things outside of Grove that exist already, or
// that only the revocation creates, so that nothing can leak.
type IssueLease struct {
	Step  core.Transact `cbor:"1,keyasint"`
	Draft LeaseDraft    `cbor:"2,keyasint"`
}

func (*IssueLease) Kind() core.Kind                  { return KindIssueLease }
func (*IssueLease) Scoped()                          {}
func (c *IssueLease) Sender() core.Caller            { return c.Step.Caller }
func (c *IssueLease) Conflicts(m *core.Machine) bool { return c.Step.Conflicts(m) }

func (*IssueLease) Traits() core.Traits { return core.Traits{NeedsStoredCaller: true, Prechecks: true} }

func (*IssueLease) Growth(*core.Machine) core.Growth { return core.OrdinaryGrowth }

func (c *IssueLease) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if x.Caller != 0 && m.Tokens.Forest.Token(x.Caller).UseLimited() &&
		m.Tokens.Forest.Token(x.Caller).UsesLeft() == 0 {
		return core.Refuse(core.Invalid, refusal.LeaseOfLastUse)
	}
	return addLease(m, x, &c.Step, &c.Draft, lease.Active, nil)
}

func (c *IssueLease) GoingBack(m *core.Machine) core.Outcome { return c.Step.GoingBack(m) }

// BeginLease records the intent to create something outside of Grove, before it is created. Unless
// CommitLease turns the intent into a lease, the external thing is revoked, even if the node fails
// in between. BeginLease charges no use; CommitLease does.
type BeginLease struct {
	Step  core.Transact `cbor:"1,keyasint"`
	Draft LeaseDraft    `cbor:"2,keyasint"`
}

func (*BeginLease) Kind() core.Kind                  { return KindBeginLease }
func (*BeginLease) Scoped()                          {}
func (c *BeginLease) Sender() core.Caller            { return c.Step.Caller }
func (c *BeginLease) Conflicts(m *core.Machine) bool { return c.Step.Conflicts(m) }

func (*BeginLease) Traits() core.Traits {
	return core.Traits{NeedsStoredCaller: true, Uncharged: true, Prechecks: true}
}

func (*BeginLease) Growth(*core.Machine) core.Growth { return core.OrdinaryGrowth }

func (c *BeginLease) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if x.Caller != 0 && m.Tokens.Forest.Token(x.Caller).UseLimited() &&
		m.Tokens.Forest.Token(x.Caller).UsesLeft() <= 1 {
		return core.Refuse(core.Invalid, refusal.LeaseOfLastUse)
	}
	return addLease(m, x, &c.Step, &c.Draft, lease.Intended, nil)
}

func (c *BeginLease) GoingBack(m *core.Machine) core.Outcome { return c.Step.GoingBack(m) }

// CommitLease turns the caller's intent into a lease, after the external thing was created. It
// completes the request of BeginLease and was authorised with it, so a later epoch does not matter.
type CommitLease struct {
	Caller core.Caller `cbor:"1,keyasint"`
	ID     string      `cbor:"2,keyasint"`
}

func (*CommitLease) Kind() core.Kind                      { return KindCommitLease }
func (*CommitLease) Scoped()                              {}
func (*CommitLease) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *CommitLease) Sender() core.Caller                { return c.Caller }
func (*CommitLease) Traits() core.Traits                  { return core.Traits{NeedsStoredCaller: true, AnyEpoch: true} }

// Apply commits the lease, or revokes the external thing if that is not possible.
func (c *CommitLease) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if x.Caller == 0 {
		return core.Refuse(core.Invalid, refusal.LeaseWithoutCaller)
	}
	if m.Tokens.Forest.Token(x.Caller).UseLimited() && m.Tokens.Forest.Token(x.Caller).UsesLeft() == 0 {
		return c.abort(m, x, refusal.New(refusal.LeaseOfLastUse))
	}
	intent, ok := resolveLease(m, x, c.ID)
	if !ok {
		return core.RefuseFor(core.Invalid, lease.ErrNoIntent)
	}
	l, err := Of(m).Table.Commit(intent.ID, c.Caller.Token)
	if err != nil {
		return c.abort(m, x, err)
	}
	return core.Result{Granted: l.TTL}
}

// abort revokes the intent, if it still exists, and returns a refusal.
func (c *CommitLease) abort(m *core.Machine, x *core.ApplyContext, why error) core.Result {
	if l, ok := resolveLease(m, x, c.ID); ok && l.State == lease.Intended {
		Of(m).Table.Revoke(l, m.Meta.At, false)
	}
	return core.RefuseFor(core.Invalid, why)
}

// AbandonLease ends an intent whose secret was not delivered to a client. The external thing is
// revoked. If the lease was committed after all, it is revoked, too.
type AbandonLease struct {
	ID string `cbor:"1,keyasint"`
}

func (*AbandonLease) Kind() core.Kind                      { return KindAbandonLease }
func (*AbandonLease) Scoped()                              {}
func (*AbandonLease) GoingBack(*core.Machine) core.Outcome { return core.Undone }

// Apply revokes the intent or lease. A missing or revoked one is no error.
func (c *AbandonLease) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if l, ok := resolveLease(m, x, c.ID); ok && l.State != lease.Revoking {
		Of(m).Table.Revoke(l, m.Meta.At, false)
	}
	return core.Result{}
}

// RenewLease extends a lease, after the external thing was extended.
type RenewLease struct {
	Step    core.Transact `cbor:"1,keyasint"`
	ID      string        `cbor:"2,keyasint"`
	Expires token.Instant `cbor:"3,keyasint"` // deadline of the external thing
	// current maximum of role and mount; 0: that of the lease
	MaxTTL time.Duration `cbor:"4,keyasint,omitempty"`
	// Last forbids further renewals, since core.AmendmentVersion.
	Last bool `cbor:"5,keyasint,omitempty"`
}

func (*RenewLease) Kind() core.Kind                  { return KindRenewLease }
func (*RenewLease) Scoped()                          {}
func (c *RenewLease) Sender() core.Caller            { return c.Step.Caller }
func (c *RenewLease) Conflicts(m *core.Machine) bool { return c.Step.Conflicts(m) }

func (c *RenewLease) Growth(m *core.Machine) core.Growth { return c.Step.Growth(m) }

// Apply extends the lease, but never past its maximum TTL.
func (c *RenewLease) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	l, ok := resolveLease(m, x, c.ID)
	switch {
	case !ok || !Of(m).alive(l, x.At) || l.Mount != c.Step.UUID:
		return core.Refuse(core.Invalid, refusal.LeaseNotFound)
	case !l.Renewable:
		return core.Refuse(core.Invalid, refusal.NotRenewable)
	case c.Step.Login != nil || c.Step.Renew != nil:
		return core.Refuse(core.Invalid, refusal.SeveralEffects)
	}
	most := core.MinNonZero(l.MaxTTL, c.MaxTTL)
	if m.Meta.Supports(core.MaxLifeVersion) {
		most = min(most, core.MaxLife)
	}
	expires := min(c.Expires, l.Issued.Add(most))
	if expires <= x.At {
		return core.Refuse(core.Invalid, refusal.PastMaxTTL)
	}
	after, err := c.Step.StorageAfterWrites(m.Mounts.Storage(l.Mount), &m.Meta)
	if err != nil {
		return core.RefuseFor(core.Invalid, err)
	}
	m.Mounts.SetStorage(l.Mount, after)
	l = Of(m).Table.Renew(l, x.At, expires)
	if c.Last && m.Meta.Supports(core.AmendmentVersion) {
		Of(m).Table.EndRenewals(l)
	}
	return core.Result{Granted: expires.Sub(x.At)}
}

func (c *RenewLease) GoingBack(m *core.Machine) core.Outcome { return c.Step.GoingBack(m) }

// RevokeLease revokes a lease other than a token's own. If it is revoked already, the next attempt
// is due immediately. An unknown lease is no error (Result.Count is 0).
type RevokeLease struct {
	Caller core.Caller `cbor:"1,keyasint"`
	ID     string      `cbor:"2,keyasint"`
}

func (*RevokeLease) Kind() core.Kind       { return KindRevokeLease }
func (*RevokeLease) Scoped()               {}
func (c *RevokeLease) Sender() core.Caller { return c.Caller }
func (*RevokeLease) Price() uint64         { return 0 }
func (*RevokeLease) Traits() core.Traits   { return core.Traits{RelievesBudget: true} }

func (c *RevokeLease) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	l, ok := resolveLease(m, x, c.ID)
	if !ok || l.State == lease.Intended {
		return core.Result{}
	}
	Of(m).RevokeOnRequest(l)
	return core.Result{Count: 1}
}

func (c *RevokeLease) GoingBack(*core.Machine) core.Outcome {
	return restore.Keep(core.TokensHold, func(rw *restore.Part) { rw.RevokeRevivedLease(c.ID) })
}

// FinishRevocation reports that the external thing of a lease was revoked. Repeating it is no
// error.
type FinishRevocation struct {
	ID   string `cbor:"1,keyasint"`
	Turn uint64 `cbor:"2,keyasint"`
}

func (*FinishRevocation) Kind() core.Kind                      { return KindFinishRevocation }
func (*FinishRevocation) GoingBack(*core.Machine) core.Outcome { return core.Undone }

func (c *FinishRevocation) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	l, ok := Of(m).Table.Row(c.ID)
	if !ok || !Of(m).Table.Finish(c.ID, c.Turn) {
		return core.Result{}
	}
	Of(m).FinishDisabledMount(l.Mount)
	return core.Result{Count: 1}
}

// FailRevocation reports a failed attempt to revoke an external thing, with the reason and the
// delay before the next attempt. Attempts is the number of earlier failures, so that a repeated
// report counts once.
type FailRevocation struct {
	ID       string        `cbor:"1,keyasint"`
	Turn     uint64        `cbor:"2,keyasint"`
	Attempts uint32        `cbor:"3,keyasint,omitempty"`
	Error    string        `cbor:"4,keyasint"`
	Wait     time.Duration `cbor:"5,keyasint"`
	// leaves the queue until RetryRevocation
	Park bool `cbor:"6,keyasint,omitempty"`
}

func (*FailRevocation) Kind() core.Kind                      { return KindFailRevocation }
func (*FailRevocation) GoingBack(*core.Machine) core.Outcome { return core.Undone }

func (c *FailRevocation) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	l, ok := Of(m).Table.Row(c.ID)
	if !ok || !Of(m).Table.Fail(c.ID, c.Turn, c.Attempts, c.Error, x.At.Add(max(0, c.Wait)), c.Park) {
		return core.Result{}
	}
	Of(m).FinishDisabledMount(l.Mount) // a forced revocation ends with a failure
	return core.Result{Count: 1}
}

// RetryRevocation makes the next attempt of a revocation due immediately, even if it is parked.
type RetryRevocation struct {
	Caller core.Caller `cbor:"1,keyasint"`
	ID     string      `cbor:"2,keyasint"`
	// Forced removes the lease even if the next attempt fails.
	Forced bool `cbor:"3,keyasint,omitempty"`
}

func (*RetryRevocation) Kind() core.Kind                      { return KindRetryRevocation }
func (*RetryRevocation) Scoped()                              {}
func (*RetryRevocation) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *RetryRevocation) Sender() core.Caller                { return c.Caller }

func (c *RetryRevocation) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	l, ok := resolveLease(m, x, c.ID)
	if !ok || l.State != lease.Revoking {
		return core.Refuse(core.NotFound, refusal.RevocationNotFound, c.ID)
	}
	if c.Forced && Of(m).mayRelease() {
		l = Of(m).Table.Release(l, m.Meta.At)
	}
	Of(m).Table.RetryNow(l, m.Meta.At, c.Forced)
	return core.Result{Count: 1}
}

// MaxEnded is the largest number of tokens in one EndLeases.
const MaxEnded = 256

// EndLeases revokes the leases and tied certificates of dead tokens that are not removed yet because
// their deaths are not audited. It exists since cluster version 1.
type EndLeases struct {
	Tokens []token.Hash `cbor:"1,keyasint"` // at most MaxEnded; live tokens are ignored
}

func (*EndLeases) Kind() core.Kind                      { return KindEndLeases }
func (*EndLeases) GoingBack(*core.Machine) core.Outcome { return core.Undone }

// Apply has the same effect on the leases as removing the tokens.
func (c *EndLeases) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	if len(c.Tokens) > MaxEnded {
		return core.Refuse(core.Invalid, refusal.TooManyEndedOwners, MaxEnded)
	}
	for _, h := range c.Tokens {
		if ref := m.Tokens.Forest.Find(h); m.Tokens.IsDead(ref, m.Meta.At) {
			Of(m).Table.OwnerRemoved(h)
			CertificatesOf(m).RemoveToken(h)
		}
	}
	return core.Result{}
}
