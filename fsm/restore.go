package fsm

import (
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/token"
)

// MergeClusterState turns m, a restored snapshot, into the next state of the cluster. It only reads
// the present state now. DescribeRestore completes the report.
//
// The snapshot provides the tokens, policies, roles, mounts and their storage, and the salt,
// without which no token would be found. The method Merge of each area states what that area keeps
// from the present state, such as locks, signing keys, failed logins and revoked certificates.
// Renewals and the passwords of databases are kept too. If now descends from the snapshot, the
// credentials that have ended since stay ended; see ReviveCredentials.
//
// The present state provides everything that identifies and operates the cluster:
//   - the identity, members, trusted authorities and autopilot configuration;
//   - the join tokens, because old ones would be valid again;
//   - the audit devices, because an old list would interrupt the audit log;
//   - the schedules of automatic snapshots, the memory budget and the cluster version;
//   - the sessions with their results, so that no proposal is applied twice.
//
// Index and time never go back, so expired tokens stay dead. The authorisation epoch increases, so
// all earlier decisions are stale. Leases issued since the snapshot are revoked, and batch tokens
// issued since are invalid. Storage entries with a later version, from the log of another cluster,
// get the present index as their version, so that the next write has a newer one.
func (m *Machine) MergeClusterState(now *Machine) RestoreReport {
	return restore.Merge(m.core, now.core, core.Way{Revive: m.revives})
}

// RestoreOptions are the choices of an operator who restores a snapshot.
type RestoreOptions struct {
	Force bool `json:"force"` // allows the snapshot of another cluster
	// RevertPlugins is the argument of Machine.RevertPlugins.
	RevertPlugins []string `json:"revert_plugins,omitempty"`
	// ReviveCredentials asks for Machine.ReviveCredentials.
	ReviveCredentials bool `json:"revive_credentials,omitempty"`
	// Rehearsal asks for Machine.BeginRehearsal. It needs RehearsalVersion.
	Rehearsal bool `json:"rehearsal,omitempty"`
	// TakeOver asks for Machine.TakeOver. It needs TakeoverVersion.
	TakeOver bool `json:"take_over,omitempty"`
}

// RehearsalVersion is the cluster version from which a restore may begin a rehearsal.
const RehearsalVersion = core.RehearsalVersion

// TakeoverVersion is the cluster version from which the state of another cluster is only a copy until a takeover.
const TakeoverVersion = core.TakeoverVersion

// TakeOver is the command that ends a copy and a rehearsal.
type TakeOver = leases.TakeOver

// TimeEpochVersion is the cluster version from which a promotion continues the cluster time of the primary.
const TimeEpochVersion = core.TimeEpochVersion

// TimeEpoch counts the promotions that have replaced the cluster time of this site.
func (m *Machine) TimeEpoch() uint64 { return m.core.Restores.Last.TimeEpoch }

// WideBoundsVersion is the cluster version that raises several bounds of the state to their present
// values.
const WideBoundsVersion = core.WideBoundsVersion

// AmendmentVersion is the cluster version from which the data of a lease or a login can change.
const AmendmentVersion = core.AmendmentVersion

// OptionalLockoutVersion is the cluster version from which a mount may have mount.Lockout.ByDefault.
const OptionalLockoutVersion = 10

// BeginRehearsal marks m, the result of a merge, as a rehearsal until the next restore or a takeover. A rehearsal
// serves clients, but ends and rotates nothing that the restored state names in other systems.
func (m *Machine) BeginRehearsal() {
	m.core.Restores.Last.Rehearsal = true
	leases.Of(m.core).InheritAll() // so that a takeover finds their parked revocations
}

// TakeOver has the effect of the command TakeOver on m, the result of a merge.
func (m *Machine) TakeOver() { m.core.Restores.Last.TakeOver() }

// RevertPlugins names the mounts of plugins in m, a restored snapshot, that get the storage of the
// snapshot. All other mounts of plugins keep their present storage, which may have the only copy of
// a password. Call it before the merge.
func (m *Machine) RevertPlugins(paths []string) error { return m.core.RevertPlugins(paths) }

// EndedCredentialsVersion is the cluster version from which the restore of a snapshot revives no credential
// without Machine.ReviveCredentials.
const EndedCredentialsVersion = core.EndedCredentialsVersion

// ReviveCredentials lets all credentials of m, a restored snapshot, work again, even if the present state knows
// that they have ended. Call it before the merge.
func (m *Machine) ReviveCredentials() { m.revives = true }

// MergeConfiguration is the part of MergeClusterState that decides about access. It is all that
// DescribeRestore needs. The preview of a restore uses it, so that it reads the present state, now,
// for a shorter time.
func (m *Machine) MergeConfiguration(now *Machine) RestoreReport {
	return restore.Merge(m.core, now.core, core.Way{Preview: true, Revive: m.revives})
}

// Aging returns how much earlier than by real time the deadlines of the snapshot m would end after
// a restore. They end early if the cluster time has run ahead of real time since the snapshot,
// because it cannot go back. now is the present state, and at is its cluster time.
func (m *Machine) Aging(now *Machine, at token.Instant) time.Duration {
	return restore.Aging(m.core, now.core, at)
}

// DescribeRestore completes the report of MergeClusterState or MergeConfiguration by comparing m, their
// result, with the present state.
func (m *Machine) DescribeRestore(report *RestoreReport, present *Frozen, now token.Instant, limit int) {
	restore.DescribeRestore(m.core, report, present.core, now, limit)
}
