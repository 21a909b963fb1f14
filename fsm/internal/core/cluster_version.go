package core

import (
	"errors"
	"fmt"

	"github.com/fxamacker/cbor/v2"
)

// ClusterVersion is the newest cluster version that this build supports.
//
// During a rolling upgrade, builds of different releases apply the same log and must reach the same
// state. A release may therefore change the effects and results of apply, or the rows of a
// snapshot, only from a new cluster version on. The leader raises the version when every server
// supports the next one. At version 0, the machine behaves exactly like the first release.
//
// Each change has a named constant. A command states the one that it needs in its method Needs, and
// any other code asks Metadata.Supports. The constants of the versions 1 to 3 follow this one.
//
// Version 4 is that of release 0.3.0. From here on, the constants stand beside their code:
//   - MemoryBudgetVersion: the state has a memory budget, which DeriveMemoryBudget and
//     PutMemoryBudget set. A full budget refuses growth, and bounds the failed logins and receipts.
//   - DialectVersion: locks, notices and revocations may use the current filter dialect. Its locks
//     may search at most maxLockSearches texts, and may cover descendants; RevokeOrphan refuses a
//     covered token. The report of a revocation has RootTokens and EarlierEnd. Preselection requests
//     start with their purpose.
//   - recentRevocationVersion: a revocation by filter or path is remembered as long as a receipt,
//     and ends the free repeats of only those used-up tokens that it selects.
//   - InheritanceVersion: service and batch tokens store what they inherit from their creator.
//     SettleTokens adds that to older tokens before their parent is revoked alone.
//   - keptProtectionsVersion: a restore keeps the present locks, signing keys and failed logins.
//   - LastBackupVersion: RecordSnapshot without a name records an operator's backup.
//   - refusalVersion: results store a refusal as its reason and arguments instead of its text.
//   - optionsVersion in package httpapi/gatewayapi: the setting of a gateway may have the preset
//     ingress-nginx and the options allow_preflight, allow_encoded_slash and extra_methods.
//
// Version 5 is that of release 0.4.0:
//   - IdentityVersion: the state has entities and groups, and logins create them. A child has the
//     entity of its parent; raising the version gives it to the existing children. Filters and
//     gateways may use owners and groups, and Offboard and PruneEntities exist.
//   - MFAVersion: TOTP methods, login enforcements and the secrets of entities exist.
//   - AdoptionVersion: tokens of an old server can be adopted. Revocations then bar matching tokens
//     from adoption, and renewals of adopted tokens stay within their deadlines at the old server.
//   - SealVersion: the keyring may hold the wrapped seal key, and RotateSealKey replaces the seal key.
//   - UnsealVersion: the state may describe the unseal keys, which admit nodes.
//   - SnapshotReadVersion: the rule for saving snapshots may have the capability policy.SudoRead.
//   - S3Version: a schedule of automatic snapshots may have a bucket.
//   - SecretsVersion: KV mounts hold secrets. The storage of a mount may exceed storage.MaxBytes.
//   - TemplatesVersion: a policy may record that its templates are active. A change of a mount that
//     they name makes the decisions of its tokens stale.
//
// Version 6 is that of release 0.5.0. It adds delegation, budgets, quotas and API keys.
//
// Version 7 is that of release 0.6.0. It adds the table of switches, the customers and the archive,
// and closes ways in which a holder escaped its limits.
//
// Version 8 is that of release 0.7.0. It adds the undo of single requests, and the origins of credentials.
//
// Version 9 is that of release 0.8.0. The constants of its changes stand beside their code.
//
// Version 10 is that of release 0.9.0:
//   - AmendmentVersion: the data of a lease or a login can change, and a renewal can be the last one of its lease.
//   - The lockout of a mount may be disabled by default; the proposer checks the version.
//   - RehearsalVersion: a restore may begin a rehearsal, which LastRestore records.
//   - WideBoundsVersion: the bounds whose names start with "earlier" are raised, or left to the memory budget.
//   - DrainVersion and LongCallVersion in package hosting: a mount drains before its process is fenced, and a call
//     keeps its place until its own deadline.
//   - UsesVersion in package hosting: the callers of plugins are recorded, and a full list of intents refuses nothing.
//   - ResidentVersion: each mount, rule and identity has its namespace. Raising the version adds the missing ones.
//   - teamReceiptVersion: a full table of receipts evicts those of the team that has the most.
//   - joinCoverVersion: a lock of descendants follows the metadata of a key that joins a customer.
//
// Version 11 is that of release 0.10.0:
//   - NamedOnlyVersion: a token with named policies gets no others through its entity.
//   - encryptedBackupVersion: a cluster with a seal encrypts its backups.
//   - BatchFilterVersion: a revocation by filter, and a holder's lock by filter, stop batch tokens.
//   - lockEscapeVersion: no change takes a token out of a lock.
//   - EndedHolderVersion in package holder: the lock of a holder whose ancestor has ended is left to administrators.
//   - countedOriginVersion: the origin of a used-up token counts in its receipt and its idempotency records.
//   - EndedCredentialsVersion: the restore of a snapshot revives no credential that has ended.
//   - TakeoverVersion: the restored state of another cluster is a copy with inherited leases until a takeover.
//   - RetentionVersion: a disabled mount with protected keys can be undone for a week, without an archive.
//   - PrecheckVersion: a node refuses a command at a full limit itself, and reports the refusals by quotas.
const ClusterVersion = 11

// The changes of cluster version 1. Two more have no constant here, because the proposer checks
// them: a mount may be local, and an audit device may have the option skip_test.
const (
	// A node has at most MaxNodeSessions sessions, and a session at most MaxWindowBytes of results.
	// In a snapshot, each result is a row of its own.
	sessionBoundsVersion = 1
	// The texts of tokens are bounded by MaxTokenBytes and MaxLargeTokens.
	tokenBoundsVersion = 1
	// A command that is Unavailable does not charge its caller.
	refundVersion = 1
	// Repeating a pending prefix revocation of leases does not add another one.
	SingleLeasePrefixVersion = 1
	// No token or lease lives longer than MaxLife.
	MaxLifeVersion = 1
	// Too many revoked paths are merged at the mount that has most of them, instead of at all mounts.
	// Locked-out users are not forgotten while other users have fewer failures.
	FairEvictionVersion = 1
	// One entry expires at most ReclaimStep tokens, and marks at most as many source paths as revoked.
	// Later entries mark the others, whose tokens the result does not count.
	boundedStepVersion = 1
	// A dead token releases its hash when a new token needs it, and is reclaimed in its order.
	hashReleaseVersion = 1
	// Cubbyholes reserve room for wrapped responses. In its cubbyhole, its idempotency records and its
	// wrapped responses, a token may use at most an eighth of the remaining room each.
	fairShareVersion = 1
	// A root token that expires may be created without a caller.
	operatorRootVersion = 1
	// EndLeases ends the leases of dead tokens before their deaths are audited.
	EndLeasesVersion = 1
)

// FilterVersion is the cluster version that adds revocation by filter, locks, the last use of tokens,
// expiry notices, receipts and settings.
const FilterVersion = 2

// The changes of cluster version 3.
const (
	// The tokens of a revocation by filter are marked in smaller steps; see markLimit.
	markStepVersion = 3
	// Unwrap refuses a dead wrapping token even if a lock matches it, instead of being stale.
	DeadUnwrapVersion = 3
)

// ErrClusterVersion is wrapped if the log or a snapshot needs a newer build than this one.
var ErrClusterVersion = errors.New("this build of Grove is too old for the cluster")

func checkClusterVersion(version uint32) error {
	if version > ClusterVersion {
		return fmt.Errorf("%w: the cluster is at version %d, this build supports up to version %d; "+
			"install the release that the other servers run", ErrClusterVersion, version, ClusterVersion)
	}
	return nil
}

// SetClusterVersion raises the cluster version. It never lowers it.
type SetClusterVersion struct {
	Version uint32 `cbor:"1,keyasint"`
}

func (*SetClusterVersion) Kind() Kind                 { return KindSetClusterVersion }
func (*SetClusterVersion) GoingBack(*Machine) Outcome { return FromPresent }
func (*SetClusterVersion) Traits() Traits             { return Traits{OperatesCluster: true} }

// AfterDecode refuses a version that this build does not support. From that entry on, its state
// could differ from that of the other servers.
func (c *SetClusterVersion) AfterDecode(InnerDecoder) error { return checkClusterVersion(c.Version) }

func (c *SetClusterVersion) Apply(m *Machine, _ *ApplyContext) Result {
	if !m.Meta.Supports(IdentityVersion) && c.Version >= IdentityVersion {
		m.adoptEarlierTokens()
	}
	m.enforceSwitchesIfNew(c.Version)
	from := m.Meta.Version
	m.Meta.Version = max(from, c.Version)
	m.Tokens.startTracking()
	m.issuers.bindIfDue(m)
	if from < ResidentVersion && m.Meta.Supports(ResidentVersion) {
		m.repairResidents()
	}
	if from < joinCoverVersion && m.Meta.Supports(joinCoverVersion) {
		m.Tokens.coverDescendants()
	}
	if c.Version > from {
		for _, hook := range m.Hooks.VersionRaised {
			hook(m, from)
		}
	}
	return Result{}
}

// isNew reports whether the cluster is still at version 0, and has created no token except its root
// token.
func (m *Machine) isNew() bool { return m.Meta.Version == 0 && m.Tokens.Forest.Created() <= 1 }

// Supports reports whether the cluster has reached the version that introduces a feature.
func (md *Metadata) Supports(feature uint32) bool { return md.Version >= feature }

// Supports is Metadata.Supports for a frozen state.
func (f *Frozen) Supports(feature uint32) bool { return f.header.Version >= feature }

// Bound returns the value of a limit that WideBoundsVersion raises: earlier below that version, and
// present from it on. Decoders and invariants check only the present limit, because a state within
// the earlier limit is also within the present one.
func Bound[T any](md *Metadata, earlier, present T) T {
	if md.Supports(WideBoundsVersion) {
		return present
	}
	return earlier
}

// FairBound returns bound from fairShareVersion on, and 0 before.
func (md *Metadata) FairBound(bound int) int {
	if !md.Supports(fairShareVersion) {
		return 0
	}
	return bound
}

// HeaderVersion returns the cluster version in the body of a HeaderRow. It ignores the other
// fields, because a newer release may have added some.
func HeaderVersion(body []byte) (version uint32, err error) {
	const versionKey = 9 // of HeaderRow.Version
	var fields map[uint64]cbor.RawMessage
	if err := DecMode.Unmarshal(body, &fields); err != nil {
		return 0, err
	}
	if encoded := fields[versionKey]; encoded != nil {
		err = DecMode.Unmarshal(encoded, &version)
	}
	return version, err
}
