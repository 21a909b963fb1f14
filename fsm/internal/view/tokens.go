package view

import (
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/receipt"
	"github.com/tokengrove/grove/fsm/token"
)

// Tokens reads the service tokens, with their locks and receipts.
type Tokens struct{ of *core.Tokens }

// Tokens returns the service tokens.
func (v Scope) Tokens() Tokens { return Tokens{&v.m.Tokens} }

// BatchStatus returns the status of a batch token.
func (v Tokens) BatchStatus(b *core.BatchToken, now token.Instant) core.TokenStatus {
	return v.of.BatchStatus(b, now)
}

// Chain returns a stored token and its nearest ancestors, at most n tokens in all.
func (v Tokens) Chain(a token.Accessor, n int) (chain []forest.TokenCopy) { return v.of.Chain(a, n) }

// ContainmentsOf returns the containments that cover the credential with a trail.
func (v Tokens) ContainmentsOf(t token.Trail) []core.Lock { return v.of.ContainmentsOf(t) }

// CountWithin is like Count, but returns false if the unreclaimed dead tokens exceed the given limit.
func (v Tokens) CountWithin(now token.Instant, most int) (uint64, bool) {
	return v.of.CountWithin(now, most)
}

// Depth returns the number of ancestors of a token, or most if it has more.
func (v Tokens) Depth(h token.Hash, most int) (depth int) { return v.of.Depth(h, most) }

// EarliestDeadline returns the earliest deadline of a token and its ancestors.
func (v Tokens) EarliestDeadline(h token.Hash) token.Instant { return v.of.EarliestDeadline(h) }

// Exceeds reports whether a stored token has more than size bytes or more than keys metadata keys,
// without decoding it.
func (v Tokens) Exceeds(t core.Target, size, keys int) bool { return v.of.Exceeds(t, size, keys) }

// HasAncestor reports whether one of the ancestors of the token h has the accessor a.
func (v Tokens) HasAncestor(h token.Hash, a token.Accessor) bool { return v.of.HasAncestor(h, a) }

// HasDead reports whether tokens that are dead at now still count in their budgets, because they are not
// reclaimed yet.
func (v Tokens) HasDead(now token.Instant) bool { return v.of.HasDead(now) }

// HasReceipt reports whether a repeat of the charge k is free at now.
func (v Tokens) HasReceipt(k receipt.Key, now token.Instant) bool { return v.of.HasReceipt(k, now) }

// HolderLocksOf returns the nearest locks of holders that cover a token.
func (v Tokens) HolderLocksOf(a token.Accessor, now token.Instant) []core.AttachedLock {
	return v.of.HolderLocksOf(a, now)
}

// Holds reports whether the accessor belongs to the holder or to one of its live tokens.
func (v Tokens) Holds(scope core.OwnScope, a token.Accessor, now token.Instant) bool {
	return v.of.Holds(scope, a, now)
}

// HoldsEntity reports whether the scope includes the tokens of the holder's entity.
func (v Tokens) HoldsEntity(scope core.OwnScope) bool { return v.of.HoldsEntity(scope) }

// IsAlive reports whether the token h is alive, without decoding it.
func (v Tokens) IsAlive(h token.Hash, now token.Instant) bool { return v.of.IsAlive(h, now) }

// LimitSources finds the tokens that have passed their limits to rec.
func (v Tokens) LimitSources(rec *token.Record, start core.Target) core.LimitSources {
	return v.of.LimitSources(rec, start)
}

// LimitsRequestsOf reports whether a budget counts the requests of the service token h.
func (v Tokens) LimitsRequestsOf(h token.Hash) bool { return v.of.LimitsRequestsOf(h) }

// Lineage returns the stored token that t names and the ancestors on which it depends; see
// forest.Token.Lineage.
func (v Tokens) Lineage(t core.Target) []forest.TokenCopy { return v.of.Lineage(t) }

// LockFilter returns the filter of the lock with that name, or nil.
func (v Tokens) LockFilter(name string) *filter.Filter { return v.of.LockFilter(name) }

// Locks returns the locks that are in force, sorted by name.
func (v Tokens) Locks(now token.Instant) []core.Lock { return v.of.Locks(now) }

// MayCreate reports whether an admitted token may make others.
func (v Tokens) MayCreate(creator token.Login) bool { return v.of.MayCreate(creator) }

// OwnLocks returns the locks in force that belong to a holder.
func (v Tokens) OwnLocks(scope core.OwnScope, now token.Instant) []core.AttachedLock {
	return v.of.OwnLocks(scope, now)
}

// OwnTokens copies the live tokens of a holder, or those in the tree of below if it is not empty.
func (v Tokens) OwnTokens(
	scope core.OwnScope, below token.Accessor, now token.Instant,
) (members []forest.Member, complete bool) {
	return v.of.OwnTokens(scope, below, now)
}

// PendingDeaths returns the deaths to be audited next: at most those that limit reclaim steps remove.
func (v Tokens) PendingDeaths(limit int) core.PendingDeaths { return v.of.PendingDeaths(limit) }

// Root returns the top of the tree of a token, zero if the token is unknown or too deep.
func (v Tokens) Root(h token.Hash) forest.TokenCopy { return v.of.Root(h) }

// RootHash returns the hash of the Root of a token.
func (v Tokens) RootHash(h token.Hash) token.Hash { return v.of.RootHash(h) }

// Shorten bounds a trail that is passed on to a new credential, and keeps the steps that incidents
// depend on.
func (v Tokens) Shorten(t token.Trail) token.Trail { return v.of.Shorten(t) }

// Standing returns TokenStatus.Entity for a token that need not be stored.
func (v Tokens) Standing(rec *token.Record) identity.Standing { return v.of.Standing(rec) }

// Status returns the status of a service token.
func (v Tokens) Status(h token.Hash, now token.Instant) core.TokenStatus { return v.of.Status(h, now) }

// TrackedSince returns the time from which uses are recorded; see filter.IdleSince.
func (v Tokens) TrackedSince() token.Instant { return v.of.TrackedSince() }

// TrailOf returns the trail of a token that need not be stored.
func (v Tokens) TrailOf(rec *token.Record, parent token.Accessor) token.Trail {
	return v.of.TrailOf(rec, parent)
}

// UnsettledChildren returns as many children that depend on parent as one SettleTokens accepts.
func (v Tokens) UnsettledChildren(
	parent, after token.Hash, inherited *token.Inherited,
) (children []forest.TokenCopy, next token.Hash) {
	return v.of.UnsettledChildren(parent, after, inherited)
}

// UseLimited reports whether the token with hash h was created with a limited number of uses.
func (v Tokens) UseLimited(h token.Hash) bool { return v.of.UseLimited(h) }

// UsedUp returns the read-only record of a token whose last use was a recent ChargeToken.
func (v Tokens) UsedUp(h token.Hash, now token.Instant) *token.Record { return v.of.UsedUp(h, now) }

// WouldLock reports whether the filter of a lock matches batch, or the service token h if batch is nil.
func (v Tokens) WouldLock(f *filter.Filter, h token.Hash, batch *core.BatchToken, now token.Instant) bool {
	return v.of.WouldLock(f, h, batch, now)
}
