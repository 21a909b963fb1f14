package fsm

import (
	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/lockout"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// Limited forwards to its new place.
//
//go:fix inline
func (m *Machine) Limited(h token.Hash) bool { return m.Tokens().Limited(h) }

// TokenCount forwards to its new place.
//
//go:fix inline
func (m *Machine) TokenCount(now token.Instant) uint64 { return m.Tokens().Count(now) }

// TokenCountWithin forwards to its new place.
//
//go:fix inline
func (m *Machine) TokenCountWithin(now token.Instant, most int) (uint64, bool) {
	return m.Tokens().CountWithin(now, most)
}

// NextDeadline forwards to its new place.
//
//go:fix inline
func (m *Machine) NextDeadline() token.Instant { return m.Tokens().NextDeadline() }

// PendingDeaths forwards to its new place.
//
//go:fix inline
func (m *Machine) PendingDeaths(limit int) PendingDeaths { return m.Tokens().PendingDeaths(limit) }

// Policy forwards to its new place.
//
//go:fix inline
func (m *Machine) Policy(name string) (policy.Policy, bool) { return m.Rules().Policy(name) }

// PolicyNames forwards to its new place.
//
//go:fix inline
func (m *Machine) PolicyNames() []string { return m.Rules().PolicyNames() }

// Role forwards to its new place.
//
//go:fix inline
func (m *Machine) Role(name string) (role.Role, bool) { return m.Rules().Role(name) }

// RoleNames forwards to its new place.
//
//go:fix inline
func (m *Machine) RoleNames() []string { return m.Rules().RoleNames() }

// PoliciesChanged forwards to its new place.
//
//go:fix inline
func (m *Machine) PoliciesChanged(names []string, epoch uint64) bool {
	return m.Rules().PoliciesChanged(names, epoch)
}

// Mount forwards to its new place.
//
//go:fix inline
func (m *Machine) Mount(path string) (mount.Mount, bool) { return m.MountTable().Get(path) }

// Mounts forwards to its new place.
//
//go:fix inline
func (m *Machine) Mounts() []mount.Mount { return m.MountTable().All() }

// MountOf forwards to its new place.
//
//go:fix inline
func (m *Machine) MountOf(path string) (mount.Mount, bool) { return m.MountTable().Containing(path) }

// MountByAccessor forwards to its new place.
//
//go:fix inline
func (m *Machine) MountByAccessor(accessor string) (mount.Mount, bool) {
	return m.MountTable().ByAccessor(accessor)
}

// MountUnchanged forwards to its new place.
//
//go:fix inline
func (m *Machine) MountUnchanged(path, uuid string, epoch uint64) bool {
	return m.MountTable().Unchanged(path, uuid, epoch)
}

// Storage forwards to its new place.
//
//go:fix inline
func (m *Machine) Storage(uuid string) storage.Store { return m.MountTable().Storage(uuid) }

// Failures forwards to its new place.
//
//go:fix inline
func (m *Machine) Failures() []lockout.Failures { return m.Lockouts().Failures() }

// Failed forwards to its new place.
//
//go:fix inline
func (m *Machine) Failed(uuid, alias string) bool { return m.Lockouts().HasFailures(uuid, alias) }

// LockedOut forwards to its new place.
//
//go:fix inline
func (m *Machine) LockedOut(mt *mount.Mount, alias string, now token.Instant) bool {
	return m.Lockouts().LockedOut(mt, alias, now)
}

// LockedUsers forwards to its new place.
//
//go:fix inline
func (m *Machine) LockedUsers(mt *mount.Mount, now token.Instant) []string {
	return m.Lockouts().LockedUsers(mt, now)
}

// Cubbyhole forwards to its new place.
//
//go:fix inline
func (m *Machine) Cubbyhole(t token.Hash, now token.Instant) (storage.Store, bool) {
	return m.CubbyholeStore().Get(t, now)
}

// Cubbyholes forwards to its new place.
//
//go:fix inline
func (m *Machine) Cubbyholes() (int, int) { return m.CubbyholeStore().Usage() }

// Wrapped forwards to its new place.
//
//go:fix inline
func (m *Machine) Wrapped(h token.Hash, now token.Instant) (token.Record, []byte, bool) {
	return m.CubbyholeStore().Wrapped(h, now)
}

// Lease forwards to its new place.
//
//go:fix inline
func (m *Machine) Lease(id string, now token.Instant) (lease.Lease, bool) {
	return m.Leases().Get(id, now)
}

// LeasesIssuedBefore forwards to its new place.
//
//go:fix inline
func (m *Machine) LeasesIssuedBefore(uuid string, before token.Instant, after string, limit int) (bool, string, bool) {
	return m.Leases().IssuedBefore(uuid, before, after, limit)
}

// CountLeases forwards to its new place.
//
//go:fix inline
func (m *Machine) CountLeases(now token.Instant) map[string]int { return m.Leases().CountByMount(now) }

// DeadOwners forwards to its new place.
//
//go:fix inline
func (m *Machine) DeadOwners(now token.Instant, after token.Hash, limit int) ([]token.Hash, token.Hash) {
	return m.Leases().DeadOwners(now, after, limit)
}

// Revocation forwards to its new place.
//
//go:fix inline
func (m *Machine) Revocation(id string) (LeaseRevocation, bool) { return m.Leases().Revocation(id) }

// Revocations forwards to its new place.
//
//go:fix inline
func (m *Machine) Revocations(after string, limit int, now token.Instant, wanted func(*lease.Lease) bool) []LeaseRevocation {
	return m.Leases().Revocations(after, limit, now, wanted)
}

// Unrevoked forwards to its new place.
//
//go:fix inline
func (m *Machine) Unrevoked(prefix string, now token.Instant) (int, string) {
	return m.Leases().Unrevoked(prefix, now)
}

// CountRevocations forwards to its new place.
//
//go:fix inline
func (m *Machine) CountRevocations(now token.Instant) lease.RevocationCounts {
	return m.Leases().CountRevocations(now)
}

// DueRevocations forwards to its new place.
//
//go:fix inline
func (m *Machine) DueRevocations(now token.Instant, yield func(LeaseRevocation) bool) {
	m.Leases().DueRevocations(now, yield)
}

// NextLeaseDeadline forwards to its new place.
//
//go:fix inline
func (m *Machine) NextLeaseDeadline() token.Instant { return m.Leases().NextDeadline() }

// Answer forwards to its new place.
//
//go:fix inline
func (m *Machine) Answer(caller token.Hash, k idempotency.Key, now token.Instant) (Answer, bool) {
	return m.Deduplication().Answer(caller, k, now)
}

// Member forwards to its new place.
//
//go:fix inline
func (m *Machine) Member(id string) (Member, bool) { return m.Membership().Get(id) }

// Members forwards to its new place.
//
//go:fix inline
func (m *Machine) Members() []Member { return m.Membership().All() }

// Autopilot forwards to its new place.
//
//go:fix inline
func (m *Machine) Autopilot() Autopilot { return m.Membership().Autopilot() }

// Incarnation forwards to its new place.
//
//go:fix inline
func (m *Machine) Incarnation(node string) string { return m.Membership().Incarnation(node) }

// Incarnations forwards to its new place.
//
//go:fix inline
func (m *Machine) Incarnations() []Incarnation { return m.Membership().Incarnations() }

// IncarnationReplaced forwards to its new place.
//
//go:fix inline
func (m *Machine) IncarnationReplaced(node, birth string) bool {
	return m.Membership().IncarnationReplaced(node, birth)
}

// JoinToken forwards to its new place.
//
//go:fix inline
func (m *Machine) JoinToken(h JoinHash, now token.Instant) (JoinToken, bool) {
	return m.Membership().JoinToken(h, now)
}

// Trust forwards to its new place.
//
//go:fix inline
func (m *Machine) Trust() Trust { return m.Membership().Trust() }

// Schedules forwards to its new place.
//
//go:fix inline
func (m *Machine) Schedules() []Schedule { return m.Maintenance().Schedules() }

// Schedule forwards to its new place.
//
//go:fix inline
func (m *Machine) Schedule(name string) (Schedule, bool) { return m.Maintenance().Schedule(name) }

// Checkpoint forwards to its new place.
//
//go:fix inline
func (m *Machine) Checkpoint() uint64 { return m.Maintenance().Checkpoint() }

// MajorityHash forwards to its new place.
//
//go:fix inline
func (m *Machine) MajorityHash() StateHash { return m.Maintenance().MajorityHash() }

// LastRestore forwards to its new place.
//
//go:fix inline
func (m *Machine) LastRestore() LastRestore { return m.Maintenance().LastRestore() }

// CubbyholesFull forwards to its new place.
//
//go:fix inline
func (m *Machine) CubbyholesFull() bool { return m.CubbyholeStore().Full() }

// OriginMismatch forwards to its new place.
//
//go:fix inline
func (m *Machine) OriginMismatch(now *Machine) string { return OriginMismatch(m, now) }

// CountUnrevocableLeases forwards to its new place.
//
//go:fix inline
func (m *Machine) CountUnrevocableLeases(now *Machine) int { return CountUnrevocableLeases(m, now) }
