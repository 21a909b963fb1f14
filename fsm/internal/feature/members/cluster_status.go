package members

import (
	"io"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/token"
)

// ClusterStatus is a node's local knowledge about its cluster. It is declared here because cluster
// provides it and httpapi shows it, and neither imports the other.
type ClusterStatus struct {
	NodeID      string
	ClusterAddr string // the address that this node advertises to the others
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
	Seal     NodeSeal
	// Fault is a problem that the other fields do not show. Health combines them.
	Fault HealthProblem
	// CommonOutage means that this node reaches a majority of the voters, and none of them can serve.
	CommonOutage bool
	// DiskFull means that the disk of this node's log is full. The node still serves while its log has a reserve.
	DiskFull bool
	// NeededVoter means that this node cannot serve, but the voters that can would lose their quorum without it.
	NeededVoter bool
	// InitClaim is a random text while this node is about to create a cluster, and empty otherwise.
	InitClaim string
	// ClockWarning names the clocks that are wrong, or is empty. The node serves nevertheless.
	ClockWarning string
	// ClockOffset is how far cluster time is ahead of real time.
	ClockOffset time.Duration
	// LookupWarning names the members whose host names this node fails to look up, or is empty.
	LookupWarning string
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
	// Skew is the difference between the server's clock and real time, as measured by this node.
	// It is zero if it is within the measuring error.
	Skew time.Duration
	Zone string // its redundancy zone, or ""
	// RoundTrip is the time in which it answers this node. It is zero if unknown or this node.
	RoundTrip time.Duration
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
	NodeType    string // the intended role: voter, non-voter, zone-voter, zone-extra-voter or zone-standby
	Version     string
	LastContact time.Duration
	LastTerm    uint64
	LastIndex   uint64
	Healthy     bool
	Problem     HealthProblem `json:",omitzero"` // why it is not healthy; earlier releases do not send it
	StableSince time.Time
	// MaxClusterVersion is the newest cluster version that the server's release supports. It is nil
	// if the server has not reported it.
	MaxClusterVersion *uint32
	// Zone is its redundancy zone, or "". RoundTrip is the time in which it answers the leader, or zero
	// if that is unknown. Earlier releases send neither.
	Zone      string        `json:",omitempty"`
	RoundTrip time.Duration `json:",omitempty"`
}

// TrustStatus is the progress of a rotation of the cluster's certificate authority. It is declared
// here because cluster provides it and httpapi shows it, and neither imports the other.
type TrustStatus struct {
	Version     uint64            // number of steps of all rotations so far
	Rotating    bool              // a rotation is in progress
	Authorities []AuthorityStatus // that the leader trusts
	Waiting     []string          // nodes that the next step waits for
	Failures    map[string]string // why some of those nodes cannot store their credentials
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

// NodeSeal describes how a node stores its keys. The JSON names are part of the wire format.
type NodeSeal struct {
	Configured string `json:"configured,omitempty"` // type of the active seal block; "" for none
	Stored     string `json:"stored,omitempty"`     // type of the seal that encrypts the keys; "" for none
	// Pending says why the keys are not stored as configured yet. It is "" if they are.
	Pending string `json:"pending,omitempty"`
	// Failure says why the last check of the key service has failed. It is "" if it has passed.
	Failure string `json:"failure,omitempty"`
	// Former lists the types of the former seals that still open the keys, separated by commas.
	Former string `json:"former,omitempty"`
	// ForeignKey is the digest of a wrapped seal key that this node's seal cannot open: a seal of the
	// same type has wrapped it, but with another key.
	ForeignKey string `json:"foreign_key,omitempty"`
}

// HasOtherKeyThan reports whether the node has found that w was wrapped with a key other than that
// of its own seal.
func (s NodeSeal) HasOtherKeyThan(w keyring.WrappedKey) bool { return s.ForeignKey == w.Digest() }

// SealStatus is the leader's view of the seal key and of the members' seals.
type SealStatus struct {
	KeyID     keyring.SealID `json:"key_id"`
	Rotated   token.Instant  `json:"rotated"`    // 0: never
	WrappedBy string         `json:"wrapped_by"` // type of the seal that opens snapshots; "" for none
	Members   []MemberSeal   `json:"members"`
	// WrapFailed reports that the leader has failed to wrap the seal key with its present seal, and to
	// store the result in the state.
	WrapFailed bool `json:"wrap_failed,omitempty"`
}

// ServiceChanging reports whether snapshots may still depend on a key service, or a key of one, that the
// members are about to leave.
func (st *SealStatus) ServiceChanging() bool {
	return st.WrapFailed || slices.ContainsFunc(st.Members, func(m MemberSeal) bool {
		return m.Seal.hasService() && (m.Seal.Pending != "" || !st.OpensSnapshots(m))
	})
}

// hasService reports whether the node is configured with a key service.
func (s NodeSeal) hasService() bool { return s.Configured != "" && s.Configured != ShamirSeal }

// OpensSnapshots reports whether the seal of m fits new snapshots. If m has a key service, that service
// must have wrapped the seal key in them. Otherwise they must carry no wrapped seal key.
func (st *SealStatus) OpensSnapshots(m MemberSeal) bool {
	if m.Seal.Configured == ShamirSeal {
		return st.WrappedBy == ""
	}
	return m.Seal.Configured == st.WrappedBy && !m.OtherKey
}

// Differing returns the members whose seal differs from the most common one. In a tie, the seal that
// opens the snapshots wins. lockedOut reports that the common seal does not open new snapshots.
func (st *SealStatus) Differing() (ids []string, lockedOut bool) {
	answering := slices.DeleteFunc(slices.Clone(st.Members), func(m MemberSeal) bool { return !m.Reachable })
	differingFrom := func(m MemberSeal) (ids []string) {
		for _, o := range answering {
			if o.Seal.Configured != m.Seal.Configured || o.OtherKey != m.OtherKey {
				ids = append(ids, o.ID)
			}
		}
		return ids
	}
	// The most common seal is the one from which the fewest members differ.
	for i, m := range answering {
		differing := differingFrom(m)
		isMoreCommon := i == 0 || len(differing) < len(ids)
		isTie := len(differing) == len(ids)
		if isMoreCommon || (isTie && st.OpensSnapshots(m)) {
			ids = differing
			lockedOut = len(differing) > 0 && m.Seal.hasService() && !st.OpensSnapshots(m)
		}
	}
	return ids, lockedOut
}

// MemberSeal is the seal of one member.
type MemberSeal struct {
	ID        string   `json:"id"`
	Reachable bool     `json:"reachable"`
	Seal      NodeSeal `json:"seal"`
	// OtherKey reports that the seal has the type of the one that opens snapshots, but another key.
	OtherKey bool `json:"other_key,omitempty"`
}

// AdmissionStatus is a node's view of the admission of nodes. It is not part of the state.
type AdmissionStatus struct {
	// Waiting is true while the node is in no cluster, and has found one with unseal keys.
	Waiting bool
	// Restored is true while secrets of a restored snapshot cannot be read, because the unseal keys of
	// that snapshot have not been entered yet.
	Restored bool
	// RestorePending is true while this node holds an encrypted snapshot, which its unseal keys will restore.
	RestorePending bool
	// RekeyUnfinished is true while both the present unseal keys and the new keys of a rekey unseal nodes.
	RekeyUnfinished bool
	// Shares and Threshold describe the unseal keys that the node waits for, or else those of its
	// cluster. They are 0 if there are none.
	Shares, Threshold int
	// Progress is the number of keys that a waiting node holds. Nonce names that attempt.
	Progress int
	Nonce    string
	// WrongKeys counts the refused unseal keys, and Admitted the nodes to which this node has
	// issued a certificate, since the start of the process.
	WrongKeys, Admitted uint64
}

// ShamirSeal is the type of the seal whose key is the secret of the unseal keys.
const ShamirSeal = "shamir"
