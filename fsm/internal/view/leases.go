package view

import (
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// Leases reads the leases and their revocations.
type Leases struct {
	of *leases.Leases
	wall
}

// Leases returns the leases and their revocations.
func (v Scope) Leases() Leases { return Leases{leases.Of(v.m), v.wall} }

// Empty reports whether there is no lease, intent or pending revocation.
func (v Leases) Empty() bool { return v.of.Empty() }

// Get returns the live lease with that ID.
func (v Leases) Get(id string, now token.Instant) (lease.Lease, bool) {
	l, ok := v.of.Get(v.in.Key(id), now)
	l.ID = nameIn(v.in, l.ID)
	return copyOfFound(l, ok)
}

// Data returns the sealed data of a row in any state, or nil.
func (v Leases) Data(id string) []byte {
	if l, ok := v.of.Table.Row(v.in.Key(id)); ok {
		return copyOf(l.Data)
	}
	return nil
}

// MayHaveUnqueued reports whether leases may be dead without being revocations yet.
func (v Leases) MayHaveUnqueued(now token.Instant) bool { return v.of.MayHaveUnqueued(now) }

// OwnedBy returns at most limit live leases of a live token, oldest first, starting behind the lease
// whose Seq is after.
func (v Leases) OwnedBy(owner token.Hash, after uint64, limit int, now token.Instant) (rows []lease.Lease) {
	return copyOf(v.of.OwnedBy(v.hash(owner), after, limit, now))
}

// Revocation returns the revocation of a lease, false if the lease is not being revoked.
func (v Leases) Revocation(id string) (leases.LeaseRevocation, bool) {
	r, ok := v.of.Revocation(v.in.Key(id))
	r.ID, r.Mount = nameIn(v.in, r.ID), mountIn(v.in, r.Mount)
	return copyOfFound(r, ok)
}

// Scan visits the rows whose IDs start with prefix and are greater than after, in order, until visit
// returns false.
func (v Leases) Scan(prefix, after string, now token.Instant, visit func(l *lease.Lease, ended bool) bool) {
	if after != "" {
		after = v.in.Key(after)
	}
	for prefix = v.in.Key(prefix); ; {
		resume := ""
		v.of.Scan(prefix, after, now, func(l *lease.Lease, ended bool) bool {
			name, own := v.in.Name(l.ID)
			if !own { // only the root namespace has other keys within its range
				resume = namespace.AfterMark
				return false
			}
			if name != l.ID {
				l = new(*l)
				l.ID = name
			}
			return visit(l, ended)
		})
		if resume <= after {
			return
		}
		after = resume
	}
}

// TooManyToReport reports whether RevokeByFilter would leave the leases and certificates uncounted.
func (v Leases) TooManyToReport() bool { return v.of.TooManyToReport() }

// WithMount returns a dead lease as a revocation, even if it is not in the queue yet.
func (v Leases) WithMount(l *lease.Lease) leases.LeaseRevocation {
	if v.hidesMount(l.Mount) {
		return leases.LeaseRevocation{Lease: copyOf(*l)}
	}
	r := v.of.WithMount(l)
	r.Mount = mountIn(v.in, r.Mount)
	return copyOf(r)
}

// Len returns the number of live leases, and of some that died with their token. It is 0 outside of
// the root namespace.
func (v Leases) Len() int {
	if !seesRoot(v.in) {
		return 0
	}
	ended := v.RevocationCounts()
	return v.of.Table.Len() - ended.Pending - ended.Retrying - ended.Parked
}

// Lends reports whether a plugin is known to issue leases at a path.
func (v Leases) Lends(path string) bool { return v.of.Lends(v.in.Key(path)) }

// OfMount counts the leases of the mount with that UUID, including those that wait for their revocation.
func (v Leases) OfMount(uuid string) int { return v.of.Table.OfMount(v.mountUUID(uuid)) }

// RevocationCounts counts the leases that wait for their revocation.
func (v Leases) RevocationCounts() lease.RevocationCounts { return v.of.Table.RevocationCounts() }
