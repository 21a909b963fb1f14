package fsm

import (
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// ArchiveVersion is the cluster version from which a cluster can archive its log, or be a standby.
const ArchiveVersion = 7

// ArchiveLocation is a folder on the machines of a cluster, or in a bucket.
type ArchiveLocation struct {
	PathPrefix string `cbor:"1,keyasint,omitempty"`
	// S3 is nil for a folder on the machines. It is immutable, and ArchiveSecretContext binds its secret.
	S3 *S3Target `cbor:"2,keyasint,omitempty"`
}

// IsZero reports whether l names no location.
func (l ArchiveLocation) IsZero() bool { return l == ArchiveLocation{} }

// SamePlace reports whether both name one folder, with whatever credentials.
func (l ArchiveLocation) SamePlace(o ArchiveLocation) bool {
	if l.S3 == nil || o.S3 == nil {
		return l == o
	}
	return l.PathPrefix == o.PathPrefix && l.S3.Bucket == o.S3.Bucket && l.S3.Endpoint == o.S3.Endpoint
}

// The associated data of the encrypted fields of an ArchiveConfig.
const (
	ArchiveSecretContext   = "archive secret"
	ArchiveSealKeysContext = "archive seal keys"
	ArchiveClaimKeyContext = "archive claim key"
)

// ArchiveRole is the relation of a cluster to its archive. The numbers are on disk.
type ArchiveRole uint8

// The roles. Only a primary serves clients.
const (
	// RolePrimary writes the archive, if the cluster has one.
	RolePrimary ArchiveRole = 0
	// RoleDemoting ships the rest of its log, and then becomes a standby.
	RoleDemoting ArchiveRole = 1
	// RoleStandby follows the archive.
	RoleStandby ArchiveRole = 2
	// RoleReplaced is a standby that was the primary until it found another cluster's claim.
	RoleReplaced ArchiveRole = 3
)

var archiveRoleNames = []string{"primary", "demoting", "standby", "replaced"}

// String returns the name of the role in the API.
func (r ArchiveRole) String() string { return archiveRoleNames[r] }

// Follows reports whether a cluster in that role reads its archive instead of writing it.
func (r ArchiveRole) Follows() bool { return r == RoleStandby || r == RoleReplaced }

// The bounds of an ArchiveConfig.
const (
	MaxArchiveCACert   = maxS3Blob // bytes
	MinArchiveInterval = time.Second
	// MinArchiveStopAfter exceeds the interval at which nodes look for claims several times.
	MinArchiveStopAfter = 10 * time.Second
)

// ArchiveConfig describes the archive of a cluster. It is zero if there is none. A restore keeps it.
// The CBOR keys are on disk: never reuse one.
type ArchiveConfig struct {
	// Revision counts the changes since the archive was enabled.
	Revision uint64          `cbor:"1,keyasint,omitempty"`
	Location ArchiveLocation `cbor:"2,keyasint,omitzero"`
	// Retention is how long each moment stays restorable.
	Retention time.Duration `cbor:"3,keyasint,omitempty"`
	// BaseInterval is the longest stretch of the log between two base snapshots.
	BaseInterval time.Duration `cbor:"4,keyasint,omitempty"`
	// HasStandby makes a node that may have been replaced wait until it has read the archive.
	HasStandby bool `cbor:"5,keyasint,omitempty"`
	// StopAfter, unless it is zero, stops a node from serving that has not read the archive for so long.
	StopAfter time.Duration `cbor:"6,keyasint,omitempty"`

	Role ArchiveRole `cbor:"7,keyasint,omitempty"`
	// RoleSince is the time at which the role began. PutArchive sets it.
	RoleSince token.Instant `cbor:"8,keyasint,omitempty"`
	// Successor is the ID of the cluster that has replaced this one, or has claimed the archive after its demotion.
	Successor string `cbor:"9,keyasint,omitempty"`
	// SealKeys are the concatenated keys with which a standby reads the archive, encrypted with the keyring.
	// They stay after a promotion, because the store may lose the files that lead to them.
	SealKeys []byte `cbor:"10,keyasint,omitempty"`

	// Tenure is that of the last time as a primary, or zero. An ArchiveSetup sets it.
	Tenure ArchiveTenure `cbor:"11,keyasint,omitzero"`

	// OtherTokens reports that the state which a standby follows has none of its tokens. PutArchive clears it when
	// the location or the role changes.
	OtherTokens bool `cbor:"12,keyasint,omitempty"`

	// Drills has commands of its own, and PutArchive keeps it.
	Drills Drills `cbor:"20,keyasint,omitzero"`
}

// Enabled reports whether the cluster has an archive, in any role.
func (c ArchiveConfig) Enabled() bool { return !c.Location.IsZero() }

// Promoted returns c in the role of the primary. A cluster that could not claim the archive must serve
// without the store.
func (c ArchiveConfig) Promoted(claimed bool) ArchiveConfig {
	c.Role, c.Successor, c.OtherTokens = RolePrimary, "", false
	if !claimed {
		c.HasStandby, c.StopAfter = false, 0
	}
	return c
}

// Check returns the refusal of an enabled configuration that is invalid.
func (c *ArchiveConfig) Check() error {
	switch l := c.Location; {
	case !c.Enabled(), len(l.PathPrefix) > maxScheduleText, l.S3 != nil && l.S3.check() != nil,
		int(c.Role) >= len(archiveRoleNames), len(c.Successor) > maxScheduleText, len(c.SealKeys) > maxS3Blob:
		return refusal.New(refusal.InvalidArchive, maxScheduleText, maxS3Blob)
	case min(c.Retention, c.BaseInterval) < MinArchiveInterval:
		return refusal.New(refusal.ArchiveInterval, MinArchiveInterval)
	case c.StopAfter != 0 && (c.StopAfter < MinArchiveStopAfter || !c.HasStandby):
		return refusal.New(refusal.ArchiveStopAfter, MinArchiveStopAfter)
	}
	return nil
}

// Archive returns the configuration of the archive. The caller must not modify what it refers to.
func (u *Maintenance) Archive() ArchiveConfig { return u.archive }

// ReencryptArchive replaces the configuration in a merged state with a copy whose secrets its keyring
// decrypts. It must not be called on a replica.
func (m *Machine) ReencryptArchive(c ArchiveConfig) { m.maintenance.archive = c }

// PutArchive replaces the configuration of the archive, or removes it if Config has no location. The
// result is Stale unless Config has the revision of the present one.
type PutArchive struct {
	Caller Caller        `cbor:"1,keyasint,omitzero"`
	Config ArchiveConfig `cbor:"2,keyasint"`
	Setup  ArchiveSetup  `cbor:"3,keyasint,omitzero"`
}

func (*PutArchive) Kind() Kind       { return KindPutArchive }
func (c *PutArchive) caller() Caller { return c.Caller }

func (*PutArchive) needs() requirement {
	return requirement{ArchiveVersion, refusal.ArchiveUnsupported}
}

func (c *PutArchive) conflicts(m *Machine) bool {
	return c.Config.Revision != m.maintenance.archive.Revision
}

func (c *PutArchive) apply(m *Machine, x *applyContext) Result {
	next, present := c.Config, &m.maintenance.archive
	if err := next.Check(); err != nil && next.Enabled() {
		return refuseFor(Invalid, err)
	}
	if next.Role != present.Role || !next.Enabled() {
		for _, ref := range m.siteRoots() { // it visits all tokens, but no client waits at a standby
			m.tokens.endTree(ref, EventTokenRevoked, causeRequest)
		}
	}
	if !next.Enabled() {
		m.setUpArchive(c.Setup)
		*present = ArchiveConfig{}
		return Result{}
	}
	if next.RoleSince = present.RoleSince; next.Role != present.Role || !present.Enabled() {
		next.RoleSince = x.at
	}
	next.OtherTokens = next.OtherTokens && next.Role == present.Role && next.Location.SamePlace(present.Location)
	next.Revision, next.Drills, next.Tenure = next.Revision+1, present.Drills, present.Tenure
	*present = next
	m.setUpArchive(c.Setup)
	return Result{}
}

// operatingKinds are the proposals that a cluster accepts in every role. They run the cluster itself,
// or record requests that it has served earlier.
var operatingKinds = []Kind{
	KindTick, KindOpenSession, KindAnnounceMember, KindSetClusterVersion, KindPutArchive,
	KindPutJoinToken, KindUseJoinToken, KindPutTrust, KindPutAutopilot, KindAdmitNode, KindPutSuffrage,
	KindEnableAudit, KindDisableAudit, KindPutAuditHeader, KindDeleteAuditHeader, KindPurgeDead,
	KindPutSchedule, KindDeleteSchedule, KindRecordSnapshot, KindPutMemoryBudget,
	KindPutUnsealKeys, KindAdoptUnsealKeys, KindRecordUses, KindRecordUsage, KindScheduleDrills, KindRecordDrill,
}

// operatesCluster reports whether c is one of operatingKinds, or generates or revokes a root token of this site.
func (m *Machine) operatesCluster(c Command) bool {
	switch c := c.(type) {
	case wrapper:
		return c.unwrap() != nil && m.operatesCluster(c.unwrap())
	case *CreateToken:
		return c.Elevated && c.Caller == Caller{}
	case *RevokeToken:
		return m.revokesSiteRoot(c)
	}
	return slices.Contains(operatingKinds, c.Kind())
}

// applyInRole applies a command of a session. Only a primary accepts the writes of clients, so the
// entry that demotes it is the last one that its successor needs.
func (m *Machine) applyInRole(c Command) Result {
	if m.maintenance.archive.Role != RolePrimary && !m.operatesCluster(c) {
		return m.meta.refuseProposal(Unavailable, refusal.NotPrimary)
	}
	return m.applyObserved(c)
}

// Succession holds what a promotion has achieved before it installs the state.
type Succession struct {
	Setup    ArchiveSetup
	Claimed  bool // the archive has the claim
	Complete bool // see Promotion
}

// MergePromoted is MergeClusterState for a standby, where m is the state at the end of the archive. It
// takes only the operation of the cluster from now, whose tokens, locks and leases may be those of an
// earlier time as the primary. The result is the primary of the archive, with the settings of its
// predecessor.
func (m *Machine) MergePromoted(now *Machine, s Succession) RestoreReport {
	site := New()
	site.meta, site.rules.epoch = now.meta, now.rules.epoch
	site.meta.cluster.Salt = token.Salt{} // so that no area takes m for a state of this cluster
	site.maintenance, site.keys, site.sessions = now.maintenance, now.keys, now.sessions
	site.membership, site.audit, site.budget, site.issuers = now.membership, now.audit, now.budget, now.issuers
	site.setUpArchive(s.Setup)
	adoptions, theirs := m.adoptions, m.maintenance.archive
	report := m.MergeClusterState(site)
	if s.Complete {
		m.adoptions = adoptions // no death of an adopted token is missing
	}
	areaOf[*unsealArea](m).keys = now.UnsealKeys()
	c := &m.maintenance.archive
	if theirs.Enabled() {
		c.Retention, c.BaseInterval = theirs.Retention, theirs.BaseInterval
		c.HasStandby, c.StopAfter = theirs.HasStandby, theirs.StopAfter
		c.Drills.Interval, c.Drills.AllObjects = theirs.Drills.Interval, theirs.Drills.AllObjects
	}
	*c = c.Promoted(s.Claimed)
	c.Revision, c.RoleSince = c.Revision+1, m.meta.at
	return report
}
