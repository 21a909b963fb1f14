package site

import (
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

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

	// TimeAhead is how far the cluster time of a standby was ahead of its primary's clocks when it last measured that,
	// or 0. PutArchive clears it with OtherTokens. Since core.TimeEpochVersion.
	TimeAhead time.Duration `cbor:"13,keyasint,omitempty"`

	// Drills has commands of its own, and PutArchive keeps it.
	Drills Drills `cbor:"20,keyasint,omitzero"`
}

// Enabled reports whether the cluster has an archive, in any role.
func (c ArchiveConfig) Enabled() bool { return !c.Location.IsZero() }

// Promoted returns c in the role of the primary. A cluster that could not claim the archive must serve
// without the store.
func (c ArchiveConfig) Promoted(claimed bool) ArchiveConfig {
	c.Role, c.Successor, c.OtherTokens, c.TimeAhead = RolePrimary, "", false, 0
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
func ReencryptArchive(m *core.Machine, c ArchiveConfig) { Of(m).archive = c }

// PutArchive replaces the configuration of the archive, or removes it if Config has no location. The
// result is Stale unless Config has the revision of the present one.
type PutArchive struct {
	Caller core.Caller   `cbor:"1,keyasint,omitzero"`
	Config ArchiveConfig `cbor:"2,keyasint"`
	Setup  ArchiveSetup  `cbor:"3,keyasint,omitzero"`
}

func (*PutArchive) Kind() core.Kind                      { return KindPutArchive }
func (*PutArchive) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*PutArchive) Traits() core.Traits                  { return core.Traits{OperatesCluster: true} }
func (c *PutArchive) Sender() core.Caller                { return c.Caller }

func (c *PutArchive) Needs() core.Requirement {
	if c.Config.TimeAhead != 0 {
		return core.Since(core.TimeEpochVersion, refusal.ArchiveUnsupported)
	}
	return core.Since(core.ArchiveVersion, refusal.ArchiveUnsupported)
}

func (c *PutArchive) Conflicts(m *core.Machine) bool {
	return c.Config.Revision != Of(m).archive.Revision
}

func (c *PutArchive) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	next, present := c.Config, &Of(m).archive
	if err := next.Check(); err != nil && next.Enabled() {
		return core.RefuseFor(core.Invalid, err)
	}
	if next.Role != present.Role || !next.Enabled() {
		for _, ref := range siteRoots(m) { // it visits all tokens, but no client waits at a standby
			m.Tokens.EndTree(ref, core.EventTokenRevoked, core.CauseRequest)
		}
	}
	if !next.Enabled() {
		Of(m).setUpArchive(c.Setup, m.Keyring().Last().Seal)
		if present.Enabled() && m.Meta.Supports(formerRetentionVersion) {
			Of(m).former.Archive = present.Retention
		}
		*present = ArchiveConfig{}
		return core.Result{}
	}
	if next.RoleSince = present.RoleSince; next.Role != present.Role || !present.Enabled() {
		next.RoleSince = x.At
	}
	if next.Role != present.Role || !next.Location.SamePlace(present.Location) {
		next.OtherTokens, next.TimeAhead = false, 0
	}
	next.Revision, next.Drills, next.Tenure = next.Revision+1, present.Drills, present.Tenure
	*present = next
	Of(m).setUpArchive(c.Setup, m.Keyring().Last().Seal)
	return core.Result{}
}

// admitInRole lets only a primary accept the writes of clients, so the entry that demotes it is the
// last one that its successor needs. A standby also revokes the root tokens of its site.
func admitInRole(m *core.Machine, c core.Command) (r core.Result, ok bool) {
	if Of(m).archive.Role == RolePrimary || core.TraitsOf(core.Innermost(c)).OperatesCluster {
		return r, true
	}
	revocation, revokes := core.Innermost(c).(*core.RevokeToken)
	return m.Meta.RefuseProposal(core.Unavailable, refusal.NotPrimary), revokes && revokesSiteRoot(m, revocation)
}
