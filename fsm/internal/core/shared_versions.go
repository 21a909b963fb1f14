package core

import "github.com/tokengrove/grove/fsm/refusal"

// The constant of a cluster version usually stands beside its feature. The constants in this file
// are shared: the core or several features need them.

// SecretsVersion is the cluster version from which KV mounts exist, and from which only the memory
// budget bounds the storage of a mount.
const SecretsVersion = 5

// UsageVersion is the cluster version from which tokens and roles may have TrackUsage, and from
// which RecordUsage is accepted.
const UsageVersion = 6

// MigrationVersion is the cluster version from which a migration copies objects exactly:
// ImportSecret exists, ImportLogin accepts a disabled entity, AdoptionConfig has more fields, an
// alias may get a new ID, and a mount may have managed keys, a listed type or an accessor with
// identity.AnyCaseSuffix.
const MigrationVersion = 7

// EscrowVersion is the cluster version from which unseal keys hold the seal key in escrow.
const EscrowVersion = 7

// ArchiveVersion is the cluster version from which a cluster can archive its log, or be a standby.
const ArchiveVersion = 7

// RecoveryVersion is the cluster version from which drills and recoveries are accepted.
const RecoveryVersion = 7

// RecoveryRequirement is that of the commands for drills and recoveries.
var RecoveryRequirement = Since(RecoveryVersion, refusal.RecoveryUnsupported)

// UndoVersion is the cluster version from which single requests can be undone.
const UndoVersion = 8

// OriginVersion is the cluster version from which credentials record their origin.
const OriginVersion = 8

// ConstraintsVersion is the cluster version from which tokens may have token.Constraints.
const ConstraintsVersion = 8

// WholeIncidentVersion is the cluster version from which an incident covers every credential that its
// stolen source has requested:
//   - A token.Source may have CoversUse and Logins, and follows the moves of mounts.
//   - An incident remembers the accounts of its source, and refuses their logins.
//   - A history records the moves of mounts, and the accounts that leave their entities.
//   - An exchanged token also descends from the client that has requested it.
//   - The lock of a holder records its origin, and ending the credentials of an incident may lift it.
const WholeIncidentVersion = 9

// IdentityUndoVersion is the cluster version from which an undo returns deleted entities and groups, and from
// which the journal tells an incomplete undo from a complete one.
const IdentityUndoVersion = 9
