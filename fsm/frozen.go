package fsm

import (
	"iter"
	"time"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/apikey"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// Frozen is an immutable copy of a Machine at one log index. Any goroutine may read it while the
// machine continues.
type Frozen struct{ core *core.Frozen }

// Freeze returns an immutable copy. It must run on the machine's writer.
func (m *Machine) Freeze() *Frozen { return &Frozen{m.core.Freeze()} }

// Portable returns the part of the state that MergeClusterState takes from a snapshot.
func (f *Frozen) Portable() *Frozen { return &Frozen{f.core.Portable()} }

// Thaw returns a machine with the state of f. It reads all rows.
func (f *Frozen) Thaw() (*Machine, error) { return wrapMachine(f.core.Thaw()) }

// CustomerKeys visits the living keys of the roles that issue keys for customers, until visit returns
// false.
func (f *Frozen) CustomerKeys(
	now token.Instant, visit func(key *token.Record, ro role.Role, hasIssuersEntity bool) bool,
) {
	apikey.CustomerKeys(f.core, now, visit)
}

// Calendar translates the instants of the state to real time.
func (f *Frozen) Calendar() token.Calendar { return f.core.Calendar() }

// LastRestore returns the last restore, zero if there was none.
func (f *Frozen) LastRestore() LastRestore { return f.core.LastRestore() }

// Accounts yields all customers as they are at now, in the order of their IDs.
func (f *Frozen) Accounts(now token.Instant) iter.Seq[budget.Account] { return f.core.Accounts(now) }

// Identities returns the entities and groups.
func (f *Frozen) Identities() *identity.Frozen { return f.core.Identities() }

// Index returns the log index of the copy.
func (f *Frozen) Index() uint64 { return f.core.Index() }

// Header returns the first snapshot row.
func (f *Frozen) Header() HeaderRow { return f.core.Header() }

// Rows yields every row in canonical order.
func (f *Frozen) Rows(yield func(RowKind, any) error) error { return f.core.Rows(yield) }

// Encoded yields the CBOR body of each row, in the order of Rows.
func (f *Frozen) Encoded(yield func(kind RowKind, body []byte) error) (err error) {
	return f.core.Encoded(yield)
}

// TokensWithoutProof yields the live tokens that depend on an entity and have no proof, in the order of
// memory.
func (f *Frozen) TokensWithoutProof(now token.Instant, yield func(*token.Record) bool) {
	f.core.TokensWithoutProof(now, yield)
}

// Mounts yields the mounts with their storage, sorted by path.
func (f *Frozen) Mounts(yield func(mount.Mount, storage.Store) bool) { f.core.Mounts(yield) }

// Roles yields the token roles, sorted by name.
func (f *Frozen) Roles(yield func(name string, r role.Role) bool) { f.core.Roles(yield) }

// CeilingTokens calls visit for the live tokens that have or lack ceilings, parents before their children,
// until it returns false.
func (f *Frozen) CeilingTokens(
	now token.Instant, elevated func(parent, child *token.Record) bool, visit func(CeilingToken) bool,
) {
	f.core.CeilingTokens(now, elevated, visit)
}

// TokensWithLogin yields the live tokens whose Login matches.
func (f *Frozen) TokensWithLogin(now token.Instant, match func(token.Login) bool) iter.Seq[token.Record] {
	return f.core.TokensWithLogin(now, match)
}

// TokenCount returns the number of live tokens.
func (f *Frozen) TokenCount(now token.Instant) (n uint64) { return f.core.TokenCount(now) }

// TokenCounts counts the live tokens for monitoring.
func (f *Frozen) TokenCounts(now token.Instant, idleFor, within time.Duration) forest.Counts {
	return f.core.TokenCounts(now, idleFor, within)
}

// Accessors returns the accessors of all live tokens, sorted.
func (f *Frozen) Accessors(now token.Instant) []token.Accessor { return f.core.Accessors(now) }

// UnusedEntities returns the candidates for Prunable that own no live service token, in the order of their
// last logins.
func (f *Frozen) UnusedEntities(before, now token.Instant, mount string) []identity.ID {
	return entity.UnusedEntities(f.core, before, now, mount)
}

// OwnersOfUser returns the sorted entity IDs of the live logins of a user at the mount with that UUID.
func (f *Frozen) OwnersOfUser(mount, user string, now token.Instant) (ids []string) {
	return entity.OwnersOfUser(f.core, mount, user, now)
}

// Leases returns the names directly below a prefix that is empty or ends in a slash, sorted.
func (f *Frozen) Leases(prefix string, now token.Instant) []string {
	return leases.List(f.core, prefix, now)
}

// DueExpiries returns the expiries that a notice has to announce at now, earliest first.
func (f *Frozen) DueExpiries(n *NoticeState, now token.Instant) (due []Expiry, err error) {
	return notice.DueExpiries(f.core, n, now)
}

// CountMatches returns the number of live service tokens that match a filter.
func (f *Frozen) CountMatches(by *filter.Filter, now token.Instant) (int, error) {
	return search.CountMatches(f.core, by, now)
}

// CountLocked returns the number of live service tokens that a lock suspends.
func (f *Frozen) CountLocked(now token.Instant) (int, error) { return search.CountLocked(f.core, now) }

// Search returns a search of the tokens that are alive at now.
func (f *Frozen) Search(now token.Instant) *Search { return search.New(f.core, now) }

// RootTokens returns the live tokens with the policy root.
func (f *Frozen) RootTokens(now token.Instant) (roots []token.Record) {
	return site.RootTokens(f.core, now)
}
