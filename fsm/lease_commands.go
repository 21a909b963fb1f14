package fsm

import (
	"time"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/mount"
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

func (c *IssueLease) apply(m *Machine, x *applyContext) Result {
	if x.caller != 0 && m.forest.Token(x.caller).Limited() && m.forest.Token(x.caller).UsesLeft() == 0 {
		return refuse(Invalid, lastUse)
	}
	return m.addLease(&c.Step, &c.Draft, lease.Active, x)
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

func (c *BeginLease) apply(m *Machine, x *applyContext) Result {
	if x.caller != 0 && m.forest.Token(x.caller).Limited() && m.forest.Token(x.caller).UsesLeft() <= 1 {
		return refuse(Invalid, lastUse)
	}
	return m.addLease(&c.Step, &c.Draft, lease.Intended, x)
}

// CommitLease turns the caller's intent into a lease, after the external thing was created. It
// completes the request of BeginLease and was authorised with it, so a later epoch does not matter.
type CommitLease struct {
	Caller Caller `cbor:"1,keyasint"`
	ID     string `cbor:"2,keyasint"`
}

func (*CommitLease) Kind() Kind       { return KindCommitLease }
func (c *CommitLease) caller() Caller { return c.Caller }

// apply commits the lease, or revokes the external thing if that is not possible.
func (c *CommitLease) apply(m *Machine, x *applyContext) Result {
	if x.caller == 0 {
		return refuse(Invalid, "a lease is that of a token")
	}
	if m.forest.Token(x.caller).Limited() && m.forest.Token(x.caller).UsesLeft() == 0 {
		return c.abort(m, lastUse)
	}
	l, err := m.leases.Commit(c.ID, c.Caller.Token)
	if err != nil {
		return c.abort(m, err.Error())
	}
	return Result{Granted: l.TTL}
}

// abort revokes the intent, if it still exists, and returns a refusal.
func (c *CommitLease) abort(m *Machine, why string) Result {
	if l, ok := m.leases.Row(c.ID); ok && l.State == lease.Intended {
		m.leases.Revoke(l, m.at, false)
	}
	return Result{Code: Invalid, Message: why}
}

// AbandonLease ends an intent whose secret was not delivered to a client. The external thing is
// revoked. If the lease was committed after all, it is revoked, too.
type AbandonLease struct {
	ID string `cbor:"1,keyasint"`
}

func (*AbandonLease) Kind() Kind { return KindAbandonLease }

// apply revokes the intent or lease. A missing or revoked one is no error.
func (c *AbandonLease) apply(m *Machine, _ *applyContext) Result {
	m.abandon(c.ID)
	return Result{}
}

func (m *Machine) abandon(id string) {
	if l, ok := m.leases.Row(id); ok && l.State != lease.Revoking {
		m.leases.Revoke(l, m.at, false)
	}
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

// apply extends the lease, but never past its maximum TTL.
func (c *RenewLease) apply(m *Machine, x *applyContext) Result {
	l, ok := m.findLiveLease(c.ID, x.at)
	switch {
	case !ok || l.Mount != c.Step.UUID:
		return refuse(Invalid, "lease not found")
	case !l.Renewable:
		return refuse(Invalid, "lease is not renewable")
	case c.Step.Login != nil || c.Step.Renew != nil:
		return refuse(Invalid, "a transaction has one effect")
	}
	most := minNonZero(l.MaxTTL, c.MaxTTL)
	if m.version >= 1 {
		most = min(most, MaxLife)
	}
	expires := min(c.Expires, l.Issued.Add(most))
	if expires <= x.at {
		return refuse(Invalid, "past the max TTL, cannot renew")
	}
	after, err := c.Step.storageAfterWrites(m.stores[c.Step.UUID], x.index)
	if err != nil {
		return refuse(Invalid, "%v", err)
	}
	m.setStorage(c.Step.UUID, after)
	m.leases.Renew(l, x.at, expires)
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

func (c *RevokeLease) apply(m *Machine, _ *applyContext) Result {
	l, ok := m.leases.Row(c.ID)
	switch {
	case !ok || l.State == lease.Intended:
		return Result{}
	case l.State == lease.Revoking:
		m.leases.RetryNow(l, m.at, false)
	default:
		m.leases.Revoke(l, m.at, false)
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
	l, ok := m.leases.Row(c.ID)
	if !ok || !m.leases.Finish(c.ID, c.Turn) {
		return Result{}
	}
	m.finishDisabledMount(l.Mount)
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
	l, ok := m.leases.Row(c.ID)
	if !ok || !m.leases.Fail(c.ID, c.Turn, c.Attempts, c.Error, x.at.Add(max(0, c.Wait)), c.Park) {
		return Result{}
	}
	m.finishDisabledMount(l.Mount) // a forced revocation ends with a failure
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
	l, ok := m.leases.Row(c.ID)
	if !ok || l.State != lease.Revoking {
		return refuse(NotFound, "no revocation of lease %q is under way", c.ID)
	}
	m.leases.RetryNow(l, m.at, c.Forced)
	return Result{Count: 1}
}

// MaxEnded is the largest number of tokens in one EndLeases.
const MaxEnded = 256

// EndLeases revokes the leases of dead tokens that are not removed yet because their deaths are not
// audited. It exists since cluster version 1.
type EndLeases struct {
	Tokens []token.Hash `cbor:"1,keyasint"` // at most MaxEnded; live tokens are ignored
}

func (*EndLeases) Kind() Kind { return KindEndLeases }

// apply has the same effect on the leases as removing the tokens.
func (c *EndLeases) apply(m *Machine, _ *applyContext) Result {
	if len(c.Tokens) > MaxEnded {
		return refuse(Invalid, "the leases of at most %d tokens end together", MaxEnded)
	}
	for _, h := range c.Tokens {
		if ref := m.forest.Find(h); m.isDead(ref, m.at) {
			m.leases.OwnerRemoved(h)
		}
	}
	return Result{}
}

func (m *Machine) isDead(ref forest.Ref, now token.Instant) bool {
	return ref != 0 && !m.forest.Alive(ref, now)
}

// DeadOwners searches for dead tokens whose leases EndLeases has to end. It inspects at most limit
// tokens with leases, in the order of their hashes, starting behind after, and returns at most
// MaxEnded. next is the argument for the following call, zero after the last token. There are none
// unless deaths wait to be audited.
func (m *Machine) DeadOwners(now token.Instant, after token.Hash, limit int) (dead []token.Hash, next token.Hash) {
	if m.version < 1 || !m.defersPurge() || !m.forest.Pending() {
		return nil, next
	}
	now = m.Now(now)
	m.leases.OwnersAfter(after, func(h token.Hash) bool {
		if limit == 0 || len(dead) == MaxEnded {
			next = after
			return false
		}
		limit--
		if after = h; m.isDead(m.forest.Find(h), now) {
			dead = append(dead, h)
		}
		return true
	})
	return dead, next
}

// LeaseRevocation is a lease to be revoked outside of Grove.
type LeaseRevocation struct {
	lease.Lease
	// Mount is the mount that issued the lease. It may be disabled.
	Mount mount.Mount
}

// Revocation returns the revocation of a lease, false if the lease is not being revoked.
func (m *Machine) Revocation(id string) (LeaseRevocation, bool) {
	l, ok := m.leases.Row(id)
	if !ok || l.State != lease.Revoking {
		return LeaseRevocation{}, false
	}
	return m.revocation(l), true
}

func (m *Machine) revocation(l *lease.Lease) LeaseRevocation {
	mt, ok := m.disabledMounts[l.Mount]
	if !ok {
		mt = m.mountByUUID(l.Mount)
	}
	return LeaseRevocation{Lease: *l, Mount: mt}
}

// MaxRevocations is the largest number of revocations in one page of a list.
const MaxRevocations = 10_000

// Revocations returns at most limit dead leases that await their revocation and that wanted
// accepts. They are sorted by ID and start behind after. A lease is included from the death of its
// token on. Its Turn is 0 until it is in the revocation queue.
func (m *Machine) Revocations(after string, limit int, now token.Instant, wanted func(*lease.Lease) bool) (rows []LeaseRevocation) {
	now = m.Now(now)
	m.leases.Walk("", after, func(l *lease.Lease) bool {
		if m.awaitsRevocation(l, now) && wanted(l) {
			rows = append(rows, m.revocation(l))
		}
		return len(rows) < limit
	})
	return rows
}

// awaitsRevocation reports whether l is dead and not yet revoked outside of Grove.
func (m *Machine) awaitsRevocation(l *lease.Lease, now token.Instant) bool {
	return l.State == lease.Revoking || (l.State == lease.Active && !m.leaseAlive(l, now))
}

// Unrevoked counts the dead leases below prefix that await their revocation. It stops at the first
// failed one and returns its error.
func (m *Machine) Unrevoked(prefix string, now token.Instant) (n int, failed string) {
	now = m.Now(now)
	m.leases.Walk(prefix, "", func(l *lease.Lease) bool {
		if m.awaitsRevocation(l, now) {
			n++
			failed = l.Revocation.Error
		}
		return failed == ""
	})
	return n, failed
}

// CountRevocations counts the dead leases that await their revocation.
func (m *Machine) CountRevocations(now token.Instant) lease.RevocationCounts {
	now = m.Now(now)
	t := m.leases.RevocationCounts()
	if due := m.leases.NextDeadline(); m.forest.Pending() || m.leases.Pending() || isPast(due, now) || isPast(m.forest.NextDeadline(), now) {
		m.leases.Walk("", "", func(l *lease.Lease) bool {
			if l.State == lease.Active && !m.leaseAlive(l, now) {
				t.Pending++
			}
			return true
		})
	}
	return t
}

func isPast(deadline, now token.Instant) bool { return deadline != 0 && deadline <= now }

// DueRevocations yields the due revocations of each mount in their order. If yield returns false,
// it continues with the next mount.
func (m *Machine) DueRevocations(now token.Instant, yield func(LeaseRevocation) bool) {
	m.leases.Due(m.Now(now), func(l *lease.Lease) bool { return yield(m.revocation(l)) })
}

// NextLeaseDeadline returns the earliest deadline of all leases and intents, 0 if there is none.
func (m *Machine) NextLeaseDeadline() token.Instant { return m.leases.NextDeadline() }
