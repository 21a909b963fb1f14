package fsm

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// Initialize creates the cluster: its identity, the salt, the built-in policies and mounts, and the
// first root token. It succeeds once.
type Initialize struct {
	ClusterID   string          `cbor:"1,keyasint"`
	ClusterName string          `cbor:"2,keyasint"`
	Salt        token.Salt      `cbor:"3,keyasint"`
	Root        token.Record    `cbor:"4,keyasint"`
	Policies    []policy.Policy `cbor:"5,keyasint,omitempty"`
	Mounts      []mount.Mount   `cbor:"6,keyasint,omitempty"`
}

func (*Initialize) Kind() Kind { return KindInitialize }

func (c *Initialize) apply(m *Machine, x *applyContext) Result {
	if m.Initialized() {
		return refuse(Invalid, "cluster is already initialized")
	}
	if c.ClusterID == "" {
		return refuse(Invalid, "a cluster needs an id")
	}
	if !slices.ContainsFunc(c.Policies, func(p policy.Policy) bool { return p.Name == policy.Default }) {
		return refuse(Invalid, "a cluster needs the %q policy", policy.Default)
	}
	root := c.Root
	if !root.HasPolicy(policy.Root) || root.TTL != 0 || root.NumUses != 0 || !root.Orphan() {
		return refuse(Invalid, "the first token is an orphan with the root policy that never expires")
	}
	root.Created, root.Deadline, root.UsesLeft = x.at, 0, 0
	if _, err := m.tokens.forest.Insert(&root, 0); err != nil {
		return refuse(Invalid, "first token: %v", err)
	}
	m.meta.identity = Identity{ClusterID: c.ClusterID, ClusterName: c.ClusterName, Salt: c.Salt}
	for _, p := range c.Policies {
		putCounted(&m.rules.policies, p.Name, p, policyFootprint)
	}
	for _, mt := range c.Mounts {
		putCounted(&m.mounts.byPath, mt.Path, mt, mountFootprint)
	}
	m.rules.epoch++
	return Result{Token: &root}
}

// Tick advances the machine's time and reclaims dead tokens, as every entry does. A new leader
// proposes one to commit an entry of its own term.
type Tick struct{}

func (*Tick) Kind() Kind { return KindTick }

// apply has nothing to do: Machine.Apply advances the time and reclaims tokens for every entry.
func (*Tick) apply(*Machine, *applyContext) Result { return Result{} }

// ExpireTokens revokes at most Limit tokens whose deadline has passed, in the order of deadline and
// hash.
type ExpireTokens struct {
	Limit uint32 `cbor:"1,keyasint"`
}

func (*ExpireTokens) Kind() Kind { return KindExpireTokens }

func (c *ExpireTokens) apply(m *Machine, _ *applyContext) Result {
	limit := int(c.Limit)
	if m.meta.version >= 1 {
		limit = min(limit, reclaimStep)
	}
	return Result{Count: m.tokens.expire(limit)}
}

// keyState holds the data keys that encrypt secrets and batch tokens, and the paths whose batch
// tokens are revoked.
type keyState struct {
	ring         *keyring.Ring // never nil
	revokedPaths revokedpath.Table
}

func newKeyState() keyState { return keyState{ring: &keyring.Ring{}} }

// rows yields the snapshot rows of s.
func (s *keyState) rows(yield func(RowKind, any) error) error {
	if !s.ring.IsZero() {
		if err := yield(RowKeyring, *s.ring); err != nil {
			return err
		}
	}
	if err := yieldRows(RowRevokedPath, s.revokedPaths.All(), yield); err != nil {
		return err
	}
	return yieldRows(RowLostRange, s.revokedPaths.LostRanges(), yield)
}

// restoreRing sets the keyring from its only row.
func (s *keyState) restoreRing(r keyring.Ring) error {
	if !s.ring.IsZero() || r.IsZero() {
		return errors.New("an empty keyring, or a second one")
	}
	s.ring = &r
	return nil
}

func (s *keyState) check(current revokedpath.Version) error {
	if err := s.ring.Check(); err != nil {
		return err
	}
	return s.revokedPaths.Check(current)
}

// mergeKeyring selects the keyring after a restore. Keys are never removed, so the present keyring
// includes the keys of any earlier snapshot of the same cluster (same). A snapshot of another
// cluster brings its own keyring, which needs the seal key of that cluster.
//
// from is the version of the snapshot. The result starts the LostRange, in which all issued batch
// tokens are invalid.
func (s *keyState) mergeKeyring(now *keyState, same bool, from revokedpath.Version) revokedpath.Version {
	if !same && len(s.ring.Keys) == 0 {
		from = revokedpath.Version{} // the present keys have sealed no token of the snapshot
	}
	if same || len(s.ring.Keys) == 0 {
		s.ring = now.ring
	}
	return from
}

// AddKey adds the data key of the next term to the keyring. The proposer has sealed it; apply sets
// Key.Installed and Key.Cluster. The result is Stale if another key was added first.
type AddKey struct {
	Caller Caller      `cbor:"1,keyasint,omitzero"`
	Key    keyring.Key `cbor:"2,keyasint"`
}

func (*AddKey) Kind() Kind       { return KindAddKey }
func (c *AddKey) caller() Caller { return c.Caller }

// conflicts reports whether the key is not that of the next term.
func (c *AddKey) conflicts(m *Machine) bool { return c.Key.Term != m.keys.ring.Last().Term+1 }

func (c *AddKey) apply(m *Machine, x *applyContext) Result {
	k := c.Key
	k.Installed, k.Cluster = x.at, m.meta.identity.ClusterID
	switch {
	case !m.Initialized():
		return refuse(Invalid, "a keyring needs a cluster")
	case len(m.keys.ring.Keys) >= keyring.MaxKeys:
		return refuse(Invalid, "the keyring has %d terms, and no more are allowed", keyring.MaxKeys)
	case k.Seal.IsZero() || len(k.Sealed) == 0 || len(k.Sealed) > keyring.MaxSealed:
		return refuse(Invalid, "a data key is sealed in 1 to %d bytes under a seal key that is named", keyring.MaxSealed)
	}
	m.keys.ring = m.keys.ring.With(k)
	return Result{}
}

// PutKeyRotation changes when the leader adds a new key automatically. Nil fields stay as they are.
type PutKeyRotation struct {
	Caller     Caller         `cbor:"1,keyasint"`
	Disabled   *bool          `cbor:"2,keyasint"`
	Interval   *time.Duration `cbor:"3,keyasint"`
	Operations *int64         `cbor:"4,keyasint"`
}

func (*PutKeyRotation) Kind() Kind       { return KindPutKeyRotation }
func (c *PutKeyRotation) caller() Caller { return c.Caller }

// apply changes nothing if the resulting settings are invalid.
func (c *PutKeyRotation) apply(m *Machine, _ *applyContext) Result {
	r := m.keys.ring.Rotation
	setIfPresent(&r.Disabled, c.Disabled)
	setIfPresent(&r.Interval, c.Interval)
	setIfPresent(&r.Operations, c.Operations)
	if err := r.Check(); err != nil {
		return refuse(Invalid, "%v", err)
	}
	m.keys.ring = m.keys.ring.Rotated(r)
	return Result{}
}

// ClusterStatus is a node's local knowledge about its cluster. It is declared here because cluster
// provides it and httpapi shows it, and neither imports the other.
type ClusterStatus struct {
	NodeID      string
	Release     string // version of this node's binary
	Initialized bool   // this node belongs to a cluster, with or without a quorum
	IsLeader    bool
	Term        uint64
	Leader      Member    // zero if unknown
	LeaderSince time.Time // when this node last saw a change of leadership
	LastContact time.Time // with the leader; zero on the leader itself and before the first contact
	Applied     uint64    // last log index that the local machine applied
	Committed   uint64    // last log index known to be committed
	Lagging     bool      // a read has found this node far behind the leader
	ConfigIndex uint64    // log index of the Raft configuration
	Servers     []Server  // in the order of the Raft configuration
	// StateAge bounds how far the local state is behind: it holds every write that was acknowledged
	// more than StateAge ago. It is UnknownAge until the node has caught up after its start.
	StateAge time.Duration
}

// UnknownAge is the StateAge of a node whose state may be of any age. It exceeds every limit.
const UnknownAge time.Duration = 1<<63 - 1

// Server is a member of the Raft configuration.
type Server struct {
	ID       string
	Address  string
	Voter    bool
	Leader   bool
	LastSeen time.Time // last contact; zero if unknown or this node
	// Skew is the difference between the server's clock and the median of the voters' clocks, as
	// measured by this node. It is zero if it is within the measuring error.
	Skew time.Duration
}

// AutopilotStatus is the leader's assessment of the members. It is declared here because cluster
// provides it and httpapi shows it, and neither imports the other.
type AutopilotStatus struct {
	Healthy          bool // all servers are healthy
	FailureTolerance int  // number of healthy voters that may fail
	Leader           string
	Voters           []string
	NonVoters        []string
	Servers          []AutopilotServer // sorted by ID
}

// AutopilotServer is the leader's assessment of one server.
type AutopilotServer struct {
	ID          string
	Address     string
	NodeStatus  string // alive or failed
	Status      string // leader, voter or non-voter
	NodeType    string // voter or non-voter: the intended role
	Version     string
	LastContact time.Duration
	LastTerm    uint64
	LastIndex   uint64
	Healthy     bool
	StableSince time.Time
	// MaxClusterVersion is the newest cluster version that the server's release supports. It is nil
	// if the server has not reported it.
	MaxClusterVersion *uint32
}

// TrustStatus is the progress of a rotation of the cluster's certificate authority. It is declared
// here because cluster provides it and httpapi shows it, and neither imports the other.
type TrustStatus struct {
	Version     uint64            // number of steps of all rotations so far
	Rotating    bool              // a rotation is in progress
	Authorities []AuthorityStatus // that the leader trusts
	Waiting     []string          // nodes that the next step waits for
}

// AuthorityStatus describes one certificate authority of the cluster.
type AuthorityStatus struct {
	Fingerprint string // SHA-256 of its certificate
	Signs       bool
	End         time.Time
}

// SnapshotExport is a snapshot to be sent to an operator. It is declared here because cluster
// provides it and httpapi sends it, and neither imports the other.
type SnapshotExport struct {
	ID    string
	Index uint64
	At    token.Instant
	// Write writes the file. It may be called once. The file is complete only if Write returns nil.
	Write func(w io.Writer) error
}

// CheckReport is the result of comparing all replicas.
type CheckReport struct {
	Index uint64      `json:"index"` // log index at which the states were compared
	Hash  string      `json:"hash"`  // state hash of most voters; "" if no majority agrees
	Nodes []NodeCheck `json:"nodes"`
}

// NodeCheck is the result for one node.
type NodeCheck struct {
	ID    string `json:"node_id"`
	Index uint64 `json:"index"`
	Hash  string `json:"hash"`
	State string `json:"state"` // one of the constants below
	Error string `json:"error"` // reason if State is not CheckOK
}

// The states of a NodeCheck.
const (
	CheckOK          = "ok"
	CheckMismatch    = "mismatch"    // the hash differs from that of the majority
	CheckBroken      = "broken"      // an invariant is violated
	CheckUnreachable = "unreachable" // the node did not answer
	CheckUnknown     = "unknown"     // no majority agrees
)

// OK reports whether every node has the state CheckOK.
func (r *CheckReport) OK() bool {
	for _, n := range r.Nodes {
		if n.State != CheckOK {
			return false
		}
	}
	return len(r.Nodes) > 0
}
