// Package clusterapi serves the sys/ routes for operating a node and its cluster: health,
// initialization, membership, snapshots, peer TLS, root token generation, metrics and profiles.
package clusterapi

import (
	"context"
	"io"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/metric"
)

// API holds the dependencies of the handlers. If Trust, Seals, Autopilot, Snapshots or
// RootGeneration.KeyFile is unset, the corresponding routes respond with 404.
type API struct {
	Cluster         Cluster
	Trust           Trust
	Seals           Seals
	Admission       Admission   // nil for a node without unseal keys
	UnsealKeys      UnsealKeys  // nil for a node without unseal keys
	Ceremonies      Ceremonies  // nil keeps each attempt at its node
	SealNode        func()      // nil for a node that cannot wait for unseal keys
	ImpliesSeal     func() bool // reports that the node has no seal, and no block about one; may be nil
	SealAPI         func()      // closes the API of a node without a seal; nil outside of development
	Autopilot       Autopilot
	Voters          Voters
	Snapshots       Snapshots
	Archive         Archive
	Prober          Prober // may be nil
	Genesis         Genesis
	Version         string
	Metrics         *metric.Registry
	RootGeneration  RootGeneration
	CertificateEnds func() map[string]time.Time // may be nil
	SecretWaits     func() int                  // counts the waiting KV reads; may be nil
	LoginRates      *limit.Rate                 // also limits root token generation
	WrongKeys       *limit.Rate                 // limits wrong unseal keys
	// CanAnswerLocally reports whether a listener with stale_reads serves from a state of that age.
	CanAnswerLocally func(age time.Duration) bool

	tokenMetrics  tokenMetrics
	activity      activity
	sentKeys      sentKeys
	ownCeremonies nodeCeremonies
	probe         quorumProbe
}

// Cluster reports the status of the node and changes the cluster's membership.
type Cluster interface {
	Status() fsm.ClusterStatus
	Init(ctx context.Context, c fsm.Initialize) error
	// Join joins the cluster at apiAddr. If token is "", the node uses its existing credentials. A
	// nonVoter replicates the log but is never promoted.
	Join(ctx context.Context, apiAddr, token string, nonVoter bool) error
	RemovePeer(ctx context.Context, id string) error
	StepDown(ctx context.Context) error
}

// Trust manages the credentials for TLS between nodes.
type Trust interface {
	// MintJoinToken makes a join token and the hash that PutJoinToken takes.
	MintJoinToken() (text string, hash fsm.JoinHash, err error)
	// RotateCA starts a rotation of the cluster's CA, unless one is in progress.
	RotateCA(ctx context.Context) error
	// TrustStatus reports the trusted CAs and the progress of a rotation.
	TrustStatus(ctx context.Context) (fsm.TrustStatus, error)
}

// Autopilot reports the health of the members.
type Autopilot interface {
	// AutopilotStatus returns the leader's view of the members.
	AutopilotStatus(ctx context.Context) (fsm.AutopilotStatus, error)
}

// Voters decides which members vote.
type Voters interface {
	// PromotePeer lets the autopilot give a non-voter a vote once it has caught up.
	PromotePeer(ctx context.Context, id string) error
	// DemotePeer makes a node a non-voter until PromotePeer is called.
	DemotePeer(ctx context.Context, id string) error
}

// Snapshots saves, restores and verifies the replicated state.
type Snapshots interface {
	// SaveSnapshot captures the current state and holds it until the export is written or ctx ends.
	SaveSnapshot(ctx context.Context) (fsm.SnapshotExport, error)
	// RestoreSnapshot replaces the cluster's state with the snapshot in body. Unless force is set,
	// the snapshot must come from this cluster. After fsm.Invalid or fsm.Unavailable, the state is
	// unchanged.
	RestoreSnapshot(ctx context.Context, body io.Reader, force bool) (fsm.RestoreReport, error)
	// PreviewRestore reports the effects of RestoreSnapshot, and changes nothing.
	PreviewRestore(ctx context.Context, body io.Reader, force bool) (fsm.RestoreReport, error)
	// CheckReplicas compares the states of all nodes, and verifies each.
	CheckReplicas(ctx context.Context) (fsm.CheckReport, error)
	// LastCheck returns the result of the most recent comparison.
	LastCheck(ctx context.Context) (fsm.CheckReport, error)
}

// Genesis holds the initial values for a cluster that is initialized through this node.
type Genesis struct {
	ClusterName string    // generated if empty
	RootTokenID string    // generated if empty
	Candidate   Candidate // nil unless the node may initialize a cluster by itself
}

// Candidate is a node that takes part in choosing the one that initializes a cluster.
type Candidate interface {
	// Ballot returns the node's name in that election, and the name that it votes for, if any.
	Ballot() (candidate, vote string)
}
