package fsm

import (
	"time"

	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// IssueLease issues a lease in one step. It is for things outside of Grove that exist already, or
// that only the revocation creates, so that nothing can leak.
type IssueLease struct {
	Step  Transact   `cbor:"1,keyasint"`
	Draft LeaseDraft `cbor:"2,keyasint"`
}

func (*IssueLease) Kind() Kind                  { return KindIssueLease }
func (c *IssueLease) caller() Caller            { return c.Step.Caller }
func (c *IssueLease) conflicts(m *Machine) bool { return c.Step.conflicts(m) }
func (*IssueLease) traits() traits              { return traits{needsStoredCaller: true} }

func (*IssueLease) growth(*Machine) growth { return ordinaryGrowth }

func (c *IssueLease) apply(m *Machine, x *applyContext) Result {
	if x.caller != 0 && m.tokens.forest.Token(x.caller).UseLimited() &&
		m.tokens.forest.Token(x.caller).UsesLeft() == 0 {
		return refuse(Invalid, refusal.LeaseOfLastUse)
	}
	return m.leases.add(&c.Step, &c.Draft, lease.Active, nil, x)
}

// BeginLease records the intent to create something outside of Grove, before it is created. Unless
// CommitLease turns the intent into a lease, the external thing is revoked, even if the node fails
// in between. BeginLease charges no use; CommitLease does.
type BeginLease struct {
	Step  Transact   `cbor:"1,keyasint"`
	Draft LeaseDraft `cbor:"2,keyasint"`
}

func (*BeginLease) Kind() Kind                  { return KindBeginLease }
func (c *BeginLease) caller() Caller            { return c.Step.Caller }
func (c *BeginLease) conflicts(m *Machine) bool { return c.Step.conflicts(m) }
func (*BeginLease) traits() traits              { return traits{needsStoredCaller: true, uncharged: true} }

func (*BeginLease) growth(*Machine) growth { return ordinaryGrowth }

func (c *BeginLease) apply(m *Machine, x *applyContext) Result {
	if x.caller != 0 && m.tokens.forest.Token(x.caller).UseLimited() &&
		m.tokens.forest.Token(x.caller).UsesLeft() <= 1 {
		return refuse(Invalid, refusal.LeaseOfLastUse)
	}
	return m.leases.add(&c.Step, &c.Draft, lease.Intended, nil, x)
}

// CommitLease turns the caller's intent into a lease, after the external thing was created. It
// completes the request of BeginLease and was authorised with it, so a later epoch does not matter.
type CommitLease struct {
	Caller Caller `cbor:"1,keyasint"`
	ID     string `cbor:"2,keyasint"`
}

func (*CommitLease) Kind() Kind       { return KindCommitLease }
func (c *CommitLease) caller() Caller { return c.Caller }
func (*CommitLease) traits() traits   { return traits{needsStoredCaller: true, anyEpoch: true} }

// apply commits the lease, or revokes the external thing if that is not possible.
func (c *CommitLease) apply(m *Machine, x *applyContext) Result {
	if x.caller == 0 {
		return refuse(Invalid, refusal.LeaseWithoutCaller)
	}
	if m.tokens.forest.Token(x.caller).UseLimited() && m.tokens.forest.Token(x.caller).UsesLeft() == 0 {
		return c.abort(m, refusal.New(refusal.LeaseOfLastUse))
	}
	l, err := m.leases.table.Commit(c.ID, c.Caller.Token)
	if err != nil {
		return c.abort(m, err)
	}
	return Result{Granted: l.TTL}
}

// abort revokes the intent, if it still exists, and returns a refusal.
func (c *CommitLease) abort(m *Machine, why error) Result {
	if l, ok := m.leases.table.Row(c.ID); ok && l.State == lease.Intended {
		m.leases.table.Revoke(l, m.meta.at, false)
	}
	return refuseFor(Invalid, why)
}

// AbandonLease ends an intent whose secret was not delivered to a client. The external thing is
// revoked. If the lease was committed after all, it is revoked, too.
type AbandonLease struct {
	ID string `cbor:"1,keyasint"`
}

func (*AbandonLease) Kind() Kind { return KindAbandonLease }

// apply revokes the intent or lease. A missing or revoked one is no error.
func (c *AbandonLease) apply(m *Machine, _ *applyContext) Result {
	if l, ok := m.leases.table.Row(c.ID); ok && l.State != lease.Revoking {
		m.leases.table.Revoke(l, m.meta.at, false)
	}
	return Result{}
}

// RenewLease extends a lease, after the external thing was extended.
type RenewLease struct {
	Step    Transact      `cbor:"1,keyasint"`
	ID      string        `cbor:"2,keyasint"`
	Expires token.Instant `cbor:"3,keyasint"` // deadline of the external thing
	// current maximum of role and mount; 0: that of the lease
	MaxTTL time.Duration `cbor:"4,keyasint,omitempty"`
}

func (*RenewLease) Kind() Kind                  { return KindRenewLease }
func (c *RenewLease) caller() Caller            { return c.Step.Caller }
func (c *RenewLease) conflicts(m *Machine) bool { return c.Step.conflicts(m) }

func (c *RenewLease) growth(m *Machine) growth { return c.Step.growth(m) }

// apply extends the lease, but never past its maximum TTL.
func (c *RenewLease) apply(m *Machine, x *applyContext) Result {
	l, ok := m.leases.findLive(c.ID, x.at)
	switch {
	case !ok || l.Mount != c.Step.UUID:
		return refuse(Invalid, refusal.LeaseNotFound)
	case !l.Renewable:
		return refuse(Invalid, refusal.NotRenewable)
	case c.Step.Login != nil || c.Step.Renew != nil:
		return refuse(Invalid, refusal.SeveralEffects)
	}
	most := minNonZero(l.MaxTTL, c.MaxTTL)
	if m.meta.supports(maxLifeVersion) {
		most = min(most, MaxLife)
	}
	expires := min(c.Expires, l.Issued.Add(most))
	if expires <= x.at {
		return refuse(Invalid, refusal.PastMaxTTL)
	}
	after, err := c.Step.storageAfterWrites(ordered.At(m.mounts.stores, c.Step.UUID), &m.meta)
	if err != nil {
		return refuseFor(Invalid, err)
	}
	m.mounts.setStorage(c.Step.UUID, after)
	m.leases.table.Renew(l, x.at, expires)
	return Result{Granted: expires.Sub(x.at)}
}

// RevokeLease revokes a lease other than a token's own. If it is revoked already, the next attempt
// is due immediately. An unknown lease is no error (Result.Count is 0).
type RevokeLease struct {
	Caller Caller `cbor:"1,keyasint"`
	ID     string `cbor:"2,keyasint"`
}

func (*RevokeLease) Kind() Kind       { return KindRevokeLease }
func (c *RevokeLease) caller() Caller { return c.Caller }
func (*RevokeLease) traits() traits   { return traits{relievesBudget: true} }

func (c *RevokeLease) apply(m *Machine, _ *applyContext) Result {
	l, ok := m.leases.table.Row(c.ID)
	switch {
	case !ok || l.State == lease.Intended:
		return Result{}
	case l.State == lease.Revoking:
		m.leases.table.RetryNow(l, m.meta.at, false)
	default:
		m.leases.table.Revoke(l, m.meta.at, false)
	}
	return Result{Count: 1}
}

// FinishRevocation reports that the external thing of a lease was revoked. Repeating it is no
// error.
type FinishRevocation struct {
	ID   string `cbor:"1,keyasint"`
	Turn uint64 `cbor:"2,keyasint"`
}

func (*FinishRevocation) Kind() Kind { return KindFinishRevocation }

func (c *FinishRevocation) apply(m *Machine, _ *applyContext) Result {
	l, ok := m.leases.table.Row(c.ID)
	if !ok || !m.leases.table.Finish(c.ID, c.Turn) {
		return Result{}
	}
	m.leases.finishDisabledMount(l.Mount)
	return Result{Count: 1}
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
	// no further attempts until RetryRevocation
	Park bool `cbor:"6,keyasint,omitempty"`
}

func (*FailRevocation) Kind() Kind { return KindFailRevocation }

func (c *FailRevocation) apply(m *Machine, x *applyContext) Result {
	l, ok := m.leases.table.Row(c.ID)
	if !ok || !m.leases.table.Fail(c.ID, c.Turn, c.Attempts, c.Error, x.at.Add(max(0, c.Wait)), c.Park) {
		return Result{}
	}
	m.leases.finishDisabledMount(l.Mount) // a forced revocation ends with a failure
	return Result{Count: 1}
}

// RetryRevocation makes the next attempt of a revocation due immediately, even if it is parked.
type RetryRevocation struct {
	Caller Caller `cbor:"1,keyasint"`
	ID     string `cbor:"2,keyasint"`
	// Forced removes the lease even if the next attempt fails.
	Forced bool `cbor:"3,keyasint,omitempty"`
}

func (*RetryRevocation) Kind() Kind       { return KindRetryRevocation }
func (c *RetryRevocation) caller() Caller { return c.Caller }

func (c *RetryRevocation) apply(m *Machine, _ *applyContext) Result {
	l, ok := m.leases.table.Row(c.ID)
	if !ok || l.State != lease.Revoking {
		return refuse(NotFound, refusal.RevocationNotFound, c.ID)
	}
	m.leases.table.RetryNow(l, m.meta.at, c.Forced)
	return Result{Count: 1}
}

// MaxEnded is the largest number of tokens in one EndLeases.
const MaxEnded = 256

// EndLeases revokes the leases and tied certificates of dead tokens that are not removed yet because
// their deaths are not audited. It exists since cluster version 1.
type EndLeases struct {
	Tokens []token.Hash `cbor:"1,keyasint"` // at most MaxEnded; live tokens are ignored
}

func (*EndLeases) Kind() Kind { return KindEndLeases }

// apply has the same effect on the leases as removing the tokens.
func (c *EndLeases) apply(m *Machine, _ *applyContext) Result {
	if len(c.Tokens) > MaxEnded {
		return refuse(Invalid, refusal.TooManyEndedOwners, MaxEnded)
	}
	for _, h := range c.Tokens {
		if ref := m.tokens.forest.Find(h); m.tokens.isDead(ref, m.meta.at) {
			m.leases.table.OwnerRemoved(h)
			m.certificates.removeToken(h)
		}
	}
	return Result{}
}
