package view

import (
	"iter"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/apikey"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/incident"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// FrozenScope reads one scope in an immutable copy of the state. Any goroutine may use and keep it.
type FrozenScope struct {
	f  *core.Frozen
	in namespace.ID
}

// At returns the time of the last entry before the copy.
func (v FrozenScope) At() token.Instant { return v.f.Header().At }

// ClusterVersion returns the cluster version of the copy.
func (v FrozenScope) ClusterVersion() uint32 { return v.f.Header().Version }

// StoredTokens returns the number of tokens in constant time, including dead ones that are still stored.
func (v FrozenScope) StoredTokens() uint64 { return v.f.Header().Forest.Tokens }

// Calendar translates the instants of the state to real time.
func (v FrozenScope) Calendar() token.Calendar { return v.f.Calendar() }

// Accessors returns the accessors of all live tokens, sorted.
func (v FrozenScope) Accessors(now token.Instant) []token.Accessor { return v.f.AccessorsIn(v.in, now) }

// TokenCount returns the number of live tokens.
func (v FrozenScope) TokenCount(now token.Instant) (n uint64) { return v.whole().TokenCount(now) }

// TokenCounts counts the live tokens for monitoring.
func (v FrozenScope) TokenCounts(now token.Instant, idleFor, within time.Duration) forest.Counts {
	return v.whole().TokenCounts(now, idleFor, within)
}

// TokensWithLogin yields the live tokens whose Login matches.
func (v FrozenScope) TokensWithLogin(now token.Instant, match func(token.Login) bool) iter.Seq[token.Record] {
	return func(yield func(token.Record) bool) {
		live := v.f.Forest().LiveView(max(v.At(), now))
		for ref := range live.Tokens {
			if v.in.Owns(live.Path(ref)) && match(live.Login(ref)) && !yield(live.Record(ref)) {
				return
			}
		}
	}
}

// TokensWithoutProof yields the live tokens that depend on an entity and have no proof, in the order of
// memory.
func (v FrozenScope) TokensWithoutProof(now token.Instant, yield func(*token.Record) bool) {
	v.whole().TokensWithoutProof(now, yield)
}

// CeilingTokens calls visit for the live tokens that have or lack ceilings, parents before their children,
// until it returns false.
func (v FrozenScope) CeilingTokens(
	now token.Instant, elevated func(parent, child *token.Record) bool, visit func(core.CeilingToken) bool,
) {
	v.whole().CeilingTokens(now, elevated, visit)
}

// Search returns a search of the tokens in and below the namespace that are alive at now.
func (v FrozenScope) Search(now token.Instant) *search.Search { return search.NewIn(v.f, v.in, now) }

// CountMatches returns the number of live service tokens that match a filter.
func (v FrozenScope) CountMatches(by *filter.Filter, now token.Instant) (int, error) {
	return search.CountMatches(v.whole(), by, now)
}

// CountLocked returns the number of live service tokens that a lock suspends.
func (v FrozenScope) CountLocked(now token.Instant) (int, error) {
	return search.CountLocked(v.whole(), now)
}

// Descendants finds the stored credentials that descend from a source and have not ended.
func (v FrozenScope) Descendants(q incident.Query) *incident.Descendants {
	return incident.FindDescendants(v.whole(), q)
}

// CustomerKeys visits the living keys of the roles that issue keys for customers, until visit returns
// false.
func (v FrozenScope) CustomerKeys(
	now token.Instant, visit func(key *token.Record, ro role.Role, hasIssuersEntity bool) bool,
) {
	apikey.CustomerKeys(v.whole(), now, func(key *token.Record, ro role.Role, hasIssuersEntity bool) bool {
		return visit(key, copyOfRole(ro), hasIssuersEntity)
	})
}

// Accounts yields all customers as they are at now, in the order of their IDs.
func (v FrozenScope) Accounts(now token.Instant) iter.Seq[budget.Account] {
	return v.whole().Accounts(now)
}

// Roles yields the token roles, sorted by name.
func (v FrozenScope) Roles(yield func(name string, r role.Role) bool) {
	v.f.Roles(func(key string, r role.Role) bool {
		name, own := v.in.Name(key)
		return !own || yield(name, roleIn(v.in, r))
	})
}

// Mounts yields the mounts with their storage, sorted by path.
func (v FrozenScope) Mounts(yield func(mount.Mount, storage.Store) bool) {
	v.f.Mounts(func(mt mount.Mount, s storage.Store) bool {
		return !v.in.Owns(mt.Path) || yield(copyOf(mountIn(v.in, mt)), s)
	})
}

// Leases returns the names directly below a prefix that is empty or ends in a slash, sorted.
func (v FrozenScope) Leases(prefix string, now token.Instant) []string {
	names := leases.List(v.f, v.in.Key(prefix), now)
	if v.in == namespace.Root && prefix == "/" {
		return nil // all that starts with a slash is the key of another namespace
	} else if v.in == namespace.Root && prefix == "" {
		return slices.DeleteFunc(names, func(name string) bool { return name == "/" })
	}
	return names
}

// Identities returns the entities and groups.
func (v FrozenScope) Identities() *identity.Frozen { return v.f.Identities().In(v.in) }

// UnusedEntities returns the candidates for Prunable that own no live service token, in the order of their
// last logins.
func (v FrozenScope) UnusedEntities(before, now token.Instant, mount string) []identity.ID {
	return entity.UnusedEntities(v.f, v.in, before, now, mount)
}

// OwnersOfUser returns the sorted entity IDs of the live logins of a user at the mount with that UUID.
func (v FrozenScope) OwnersOfUser(mount, user string, now token.Instant) (ids []string) {
	reached := seesRoot(v.in)
	for mt := range v.Mounts {
		reached = reached || mt.UUID == mount
	}
	if !reached {
		return nil
	}
	return entity.OwnersOfUser(v.f, mount, user, now)
}
