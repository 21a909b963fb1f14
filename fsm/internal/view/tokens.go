package view

import (
	"slices"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/receipt"
	"github.com/tokengrove/grove/fsm/token"
)

// Tokens reads the service tokens in and below a namespace, with their locks and receipts. Any other token
// counts as unknown. Only the root namespace has locks by filter, containments and pending deaths.
type Tokens struct {
	of *core.Tokens
	wall
}

// Tokens returns the service tokens.
func (v Scope) Tokens() Tokens { return Tokens{&v.m.Tokens, v.wall} }

// BatchStatus returns the status of a batch token.
func (v Tokens) BatchStatus(b *core.BatchToken, now token.Instant) core.TokenStatus {
	if !v.reachesKey(b.Path) {
		return core.TokenStatus{}
	}
	return copyOfStatus(v.of.BatchStatus(b, now))
}

// Chain returns a stored token and its nearest ancestors, at most n tokens in all.
func (v Tokens) Chain(a token.Accessor, n int) (chain []forest.TokenCopy) {
	return v.ancestors(v.of.Chain(v.accessor(a), n))
}

// ContainmentsOf returns the containments that cover the credential with a trail.
func (v Tokens) ContainmentsOf(t token.Trail) []core.Lock {
	if !seesRoot(v.in) {
		return nil
	}
	return v.of.ContainmentsOf(t)
}

// CountWithin is like Count, but returns false if the unreclaimed dead tokens exceed the given limit,
// and outside of the root namespace.
func (v Tokens) CountWithin(now token.Instant, most int) (uint64, bool) {
	if !seesRoot(v.in) {
		return 0, false
	}
	return v.of.CountWithin(now, most)
}

// Depth returns the number of ancestors of a token, or most if it has more.
func (v Tokens) Depth(h token.Hash, most int) (depth int) { return v.of.Depth(v.hash(h), most) }

// EarliestDeadline returns the earliest deadline of a token and its ancestors.
func (v Tokens) EarliestDeadline(h token.Hash) token.Instant { return v.of.EarliestDeadline(v.hash(h)) }

// Exceeds reports whether a stored token has more than size bytes or more than keys metadata keys,
// without decoding it.
func (v Tokens) Exceeds(t core.Target, size, keys int) bool {
	return v.of.Exceeds(v.target(t), size, keys)
}

// HasAncestor reports whether one of the ancestors of the token h has the accessor a.
func (v Tokens) HasAncestor(h token.Hash, a token.Accessor) bool {
	return v.accessor(a) != "" && v.of.HasAncestor(v.hash(h), a)
}

// HasDead reports whether tokens that are dead at now still count in their budgets, because they are not
// reclaimed yet.
func (v Tokens) HasDead(now token.Instant) bool { return v.of.HasDead(now) }

// HasReceipt reports whether a repeat of the charge k is free at now.
func (v Tokens) HasReceipt(k receipt.Key, now token.Instant) bool { return v.of.HasReceipt(k, now) }

// HolderLocksOf returns the nearest locks of holders that cover a token.
func (v Tokens) HolderLocksOf(a token.Accessor, now token.Instant) []core.AttachedLock {
	return slices.DeleteFunc(v.of.HolderLocksOf(v.accessor(a), now), func(l core.AttachedLock) bool {
		return v.hidesToken(core.Target{Accessor: l.Accessor})
	})
}

// Holds reports whether the accessor belongs to the holder or to one of its live tokens.
func (v Tokens) Holds(own core.OwnTrees, a token.Accessor, now token.Instant) bool {
	return v.of.Holds(v.holder(own), v.accessor(a), now)
}

// HoldsEntity reports whether own includes the tokens of the holder's entity.
func (v Tokens) HoldsEntity(own core.OwnTrees) bool { return v.of.HoldsEntity(v.holder(own)) }

// IsAlive reports whether the token h is alive, without decoding it.
func (v Tokens) IsAlive(h token.Hash, now token.Instant) bool { return v.of.IsAlive(v.hash(h), now) }

// LimitSources finds the tokens that have passed their limits to rec.
func (v Tokens) LimitSources(rec *token.Record, start core.Target) core.LimitSources {
	if !v.reachesKey(rec.Path) {
		return core.LimitSources{}
	}
	found := v.of.LimitSources(rec, start)
	for _, sources := range [][]token.Accessor{found.Rules, found.Ceilings} {
		for i, a := range sources {
			sources[i] = v.accessor(a)
		}
	}
	return found
}

// LimitsRequestsOf reports whether a budget counts the requests of the service token h.
func (v Tokens) LimitsRequestsOf(h token.Hash) bool { return v.of.LimitsRequestsOf(v.hash(h)) }

// Lineage returns the stored token that t names and the ancestors on which it depends; see
// forest.Token.Lineage.
func (v Tokens) Lineage(t core.Target) []forest.TokenCopy {
	return v.ancestors(v.of.Lineage(v.target(t)))
}

// LockFilter returns the filter of the lock with that name, or nil.
func (v Tokens) LockFilter(name string) *filter.Filter {
	if !seesRoot(v.in) {
		return nil
	}
	return v.of.LockFilter(name)
}

// Locks returns the locks that are in force, sorted by name.
func (v Tokens) Locks(now token.Instant) []core.Lock {
	if !seesRoot(v.in) {
		return nil
	}
	return v.of.Locks(now)
}

// MayCreate reports whether an admitted token may make others.
func (v Tokens) MayCreate(creator token.Login) bool {
	return !v.hidesEntity(creator.Entity) && v.of.MayCreate(creator)
}

// OwnLocks returns the locks in force that belong to a holder.
func (v Tokens) OwnLocks(own core.OwnTrees, now token.Instant) []core.AttachedLock {
	return v.of.OwnLocks(v.holder(own), now)
}

// OwnTokens copies the live tokens of a holder, or those in the tree of below if it is not empty.
func (v Tokens) OwnTokens(
	own core.OwnTrees, below token.Accessor, now token.Instant,
) (members []forest.Member, complete bool) {
	members, complete = v.of.OwnTokens(v.holder(own), below, now)
	return slices.DeleteFunc(members, func(m forest.Member) bool { return v.hash(m.Hash).IsZero() }), complete
}

// PendingDeaths returns the deaths to be audited next: at most those that limit reclaim steps remove.
func (v Tokens) PendingDeaths(limit int) core.PendingDeaths {
	if !seesRoot(v.in) {
		return core.PendingDeaths{}
	}
	return v.of.PendingDeaths(limit)
}

// Root returns the top of the tree of a token, zero if the token is unknown or too deep, or if the
// top lies in a namespace above.
func (v Tokens) Root(h token.Hash) forest.TokenCopy {
	if !seesRoot(v.in) && v.RootHash(h).IsZero() {
		return forest.TokenCopy{}
	}
	return v.of.Root(h)
}

// RootHash returns the hash of the Root of a token.
func (v Tokens) RootHash(h token.Hash) token.Hash { return v.hash(v.of.RootHash(v.hash(h))) }

// Shorten bounds a trail that is passed on to a new credential, and keeps the steps that incidents
// depend on.
func (v Tokens) Shorten(t token.Trail) token.Trail { return v.of.Shorten(t) }

// Standing returns TokenStatus.Entity for a token that need not be stored.
func (v Tokens) Standing(rec *token.Record) identity.Standing {
	if !v.reachesKey(rec.Path) {
		return identity.Deleted
	}
	return v.of.Standing(rec)
}

// Status returns the status of a service token.
func (v Tokens) Status(h token.Hash, now token.Instant) core.TokenStatus {
	return copyOfStatus(v.of.Status(v.hash(h), now))
}

// TrackedSince returns the time from which uses are recorded; see filter.IdleSince.
func (v Tokens) TrackedSince() token.Instant { return v.of.TrackedSince() }

// TrailOf returns the trail of a token that need not be stored.
func (v Tokens) TrailOf(rec *token.Record, parent token.Accessor) token.Trail {
	if !v.reachesKey(rec.Path) {
		return nil
	}
	return v.of.TrailOf(rec, v.accessor(parent))
}

// UnsettledChildren returns as many children that depend on parent as one SettleTokens accepts.
func (v Tokens) UnsettledChildren(
	parent, after token.Hash, inherited *token.Inherited,
) (children []forest.TokenCopy, next token.Hash) {
	return v.of.UnsettledChildren(v.hash(parent), v.hash(after), inherited)
}

// UseLimited reports whether the token with hash h was created with a limited number of uses.
func (v Tokens) UseLimited(h token.Hash) bool { return v.of.UseLimited(v.hash(h)) }

// UsedUp returns the record of a token whose last use was a recent ChargeToken.
func (v Tokens) UsedUp(h token.Hash, now token.Instant) *token.Record {
	if rec := v.of.UsedUp(h, now); rec != nil && v.reachesKey(rec.Path) {
		return copyOf(rec)
	}
	return nil
}

// WouldLock reports whether the filter of a lock matches batch, or the service token h if batch is nil.
func (v Tokens) WouldLock(f *filter.Filter, h token.Hash, batch *core.BatchToken, now token.Instant) bool {
	hidden := v.hidesToken(core.Target{Token: h}) || (batch != nil && !v.reachesKey(batch.Path))
	return !hidden && v.of.WouldLock(f, h, batch, now)
}
