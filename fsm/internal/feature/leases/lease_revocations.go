package leases

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// DeadOwners searches for dead tokens whose leases EndLeases has to end. It inspects at most limit
// tokens with leases, in the order of their hashes, starting behind after, and returns at most
// MaxEnded. next is the argument for the following call, zero after the last token. There are none
// unless deaths wait to be audited.
func (ls *Leases) DeadOwners(now token.Instant, after token.Hash, limit int) (dead []token.Hash, next token.Hash) {
	return unauditedDead(ls.tokens, ls.Table.OwnersAfter, now, after, limit)
}

// unauditedDead is DeadOwners for the tokens that tokensAfter yields.
func unauditedDead(
	ts *core.Tokens, tokensAfter func(token.Hash, func(token.Hash) bool), now token.Instant, after token.Hash, limit int,
) (dead []token.Hash, next token.Hash) {
	if !ts.Meta.Supports(core.EndLeasesVersion) || !ts.Audit.DefersPurge() || !ts.Forest.Pending() {
		return nil, next
	}
	now = ts.Meta.Now(now)
	tokensAfter(after, func(h token.Hash) bool {
		if limit == 0 || len(dead) == MaxEnded {
			next = after
			return false
		}
		limit--
		if after = h; ts.IsDead(ts.Forest.Find(h), now) {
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
func (ls *Leases) Revocation(id string) (LeaseRevocation, bool) {
	l, ok := ls.Table.Row(id)
	if !ok || l.State != lease.Revoking {
		return LeaseRevocation{}, false
	}
	return ls.WithMount(l), true
}

func withMount(mounts *core.MountTable, l *lease.Lease) LeaseRevocation {
	mt, ok := ordered.Get(mounts.Disabled, l.Mount)
	if !ok {
		mt = mounts.MountByUUID(l.Mount)
	}
	return LeaseRevocation{Lease: *l, Mount: mt}
}

// WithMount returns a dead lease as a revocation, even if it is not in the queue yet.
func (ls *Leases) WithMount(l *lease.Lease) LeaseRevocation { return withMount(ls.mounts, l) }

// Scan visits the rows whose IDs start with prefix and are greater than after, in order, until visit returns
// false. ended tells whether a row is dead and awaits its revocation. A server stops after a bounded number
// and resumes under a new lock; the methods that read all rows suit only a machine that nobody waits for.
func (ls *Leases) Scan(prefix, after string, now token.Instant, visit func(l *lease.Lease, ended bool) bool) {
	now = ls.meta.Now(now)
	ls.Table.Walk(prefix, after, func(l *lease.Lease) bool { return visit(l, ls.awaitsRevocation(l, now)) })
}

// MaxRevocations is the largest number of revocations in one page of a list.
const MaxRevocations = 10_000

// Revocations returns at most limit dead leases that await their revocation and that wanted
// accepts. They are sorted by ID and start behind after. A lease is included from the death of its
// token on. Its Turn is 0 until it is in the revocation queue.
func (ls *Leases) Revocations(
	after string, limit int, now token.Instant, wanted func(*lease.Lease) bool,
) (rows []LeaseRevocation) {
	now = ls.meta.Now(now)
	ls.Table.Walk("", after, func(l *lease.Lease) bool {
		if ls.awaitsRevocation(l, now) && wanted(l) {
			rows = append(rows, ls.WithMount(l))
		}
		return len(rows) < limit
	})
	return rows
}

// awaitsRevocation reports whether l is dead and not yet revoked outside of Grove.
func (ls *Leases) awaitsRevocation(l *lease.Lease, now token.Instant) bool {
	return l.State == lease.Revoking || (l.State == lease.Active && !ls.alive(l, now))
}

// Unrevoked counts the dead leases below prefix that await their revocation. It stops at the first
// failed one and returns its error.
func (ls *Leases) Unrevoked(prefix string, now token.Instant) (n int, failed string) {
	now = ls.meta.Now(now)
	ls.Table.Walk(prefix, "", func(l *lease.Lease) bool {
		if ls.awaitsRevocation(l, now) {
			n++
			failed = l.Revocation.Error
		}
		return failed == ""
	})
	return n, failed
}

// CountRevocations counts the dead leases that await their revocation.
func (ls *Leases) CountRevocations(now token.Instant) lease.RevocationCounts {
	now = ls.meta.Now(now)
	t := ls.Table.RevocationCounts()
	if ls.MayHaveUnqueued(now) {
		ls.Table.Walk("", "", func(l *lease.Lease) bool {
			if l.State == lease.Active && !ls.alive(l, now) {
				t.Pending++
			}
			return true
		})
	}
	return t
}

// MayHaveUnqueued reports whether leases may be dead without being revocations yet. The counters of the table
// omit those.
func (ls *Leases) MayHaveUnqueued(now token.Instant) bool {
	return ls.tokens.HasDead(ls.meta.Now(now)) || ls.Table.Pending() ||
		core.IsPast(ls.Table.NextDeadline(), ls.meta.Now(now))
}

// DueRevocations yields the due revocations of each mount in their order. If yield returns false,
// it continues with the next mount.
func (ls *Leases) DueRevocations(now token.Instant, yield func(LeaseRevocation) bool) {
	ls.Table.Due(ls.meta.Now(now), func(l *lease.Lease) bool { return yield(ls.WithMount(l)) })
}

// FreesMemorySoon reports whether dead tokens or leases still count against the budget. Later log
// entries remove them.
func FreesMemorySoon(m *core.Machine) bool {
	return m.Tokens.Forest.Pending() || m.ReclaimPending() || Of(m).Table.RevocationCounts().Pending > 0
}
