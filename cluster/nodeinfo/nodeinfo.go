// Package nodeinfo defines the report that a node gives about itself, and fetches it from other
// nodes. The JSON names are part of the wire format.
package nodeinfo

import (
	"context"
	"encoding/json"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/clustertime"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// Info is a node's report about itself, its leader and its configuration.
type Info struct {
	Member   fsm.Member `json:"member"`
	NonVoter bool       `json:"non_voter"`
	LogProgress
	Index            uint64   `json:"index"`  // the applied index
	LastIndex        uint64   `json:"last"`   // of its log
	Clock            int64    `json:"clock"`  // its wall clock, in nanoseconds since 1970
	IneligibleReason string   `json:"unfit"`  // why it must not lead; "" if it may
	Leader           string   `json:"leader"` // the leader's cluster address
	Servers          []string `json:"servers"`
	Trust            Trust    `json:"trust"`
	// ClusterVersion is the newest cluster version that the node's build supports.
	ClusterVersion uint32 `json:"cluster_version"`
	// Time is the node's cluster time. Earlier releases do not send it.
	Time *clustertime.Report `json:"time,omitempty"`
	// Memory is the memory of the node in bytes, 0 if it is unknown.
	Memory int64 `json:"memory,omitempty"`
	// Seal says how the node stores its keys.
	Seal fsm.NodeSeal `json:"seal,omitzero"`
	// Problem says why the node cannot serve. Earlier releases do not send it.
	Problem fsm.HealthProblem `json:"problem,omitzero"`
	// ProcessorWait is how long its goroutines wait for a processor, on average. It is 0 only from earlier releases.
	ProcessorWait time.Duration `json:"processor_wait,omitempty"`
	// Process is a random ID of the running process. Addresses holds the members' addresses in the
	// node's configuration, and Reported those that other nodes have given it. Earlier releases send
	// none of them.
	Process   string                               `json:"process,omitempty"`
	Addresses map[raft.ServerID]raft.ServerAddress `json:"addresses,omitempty"`
	Reported  map[raft.ServerID]raft.ServerAddress `json:"reported,omitempty"`
	JoinInfo
}

// Leads reports whether the node takes itself for the leader.
func (in Info) Leads() bool { return in.Leader != "" && in.Leader == in.Member.ClusterAddr }

// LogEnd returns the position of the node's last log entry.
func (in Info) LogEnd() raftlog.Position {
	return raftlog.Position{Term: in.LastTerm, Index: in.LastIndex}
}

// SameProcess reports whether two reports come from one process. Processes of earlier releases differ
// only by the address that they advertise.
func (in Info) SameProcess(other Info) bool {
	return in.Process == other.Process && in.Member.ID == other.Member.ID &&
		in.Member.ClusterAddr == other.Member.ClusterAddr
}

// LogProgress describes a node's log and its last contact with a leader.
type LogProgress struct {
	Applied     uint64        `json:"applied"` // the last index passed to the state machine
	LastTerm    uint64        `json:"last_term"`
	LastContact time.Duration `json:"last_contact"`
	// MayNotVote is true if the node has no log, or lacks entries that it needs before it may vote.
	MayNotVote bool `json:"blank"`
	// KnownPositions holds the log ends that members reported when this node last led, by
	// incarnation.
	KnownPositions map[string]raftlog.Position `json:"known,omitempty"`
	// Stored holds the last committed index that each member is known to have stored, by node ID.
	// Earlier releases do not send it.
	Stored map[string]uint64 `json:"stored,omitempty"`
	// Disk is the speed of the node's disk. Earlier releases do not send it.
	Disk raftlog.Latency `json:"disk,omitzero"`
	// DiskFull is raftlog.Store.Full, and Copied is replica.Replica.IsUnconfirmedCopy. Earlier releases send neither.
	DiskFull bool `json:"disk_full,omitempty"`
	Copied   bool `json:"copied,omitempty"`
}

// JoinInfo holds the fields of a join request. Cluster is the ID of the cluster to join. Returning
// means that a member only announces its address. Empty means that the node has no log.
// OnlyIfVacant means that the node must not take the place of a member with its ID.
type JoinInfo struct {
	Cluster     string `json:"cluster"`
	Returning   bool   `json:"returning"`
	Empty       bool   `json:"empty"`
	Incarnation string `json:"birth"`

	OnlyIfVacant bool `json:"only_if_vacant,omitempty"`
}

// Trust is a node's progress in a CA rotation.
type Trust struct {
	Version   uint64 `json:"version"`
	Authority string `json:"authority"` // fingerprint of the CA that signed its certificate
	// Failure says why the node cannot store the next step. Earlier releases do not send it.
	Failure string `json:"failure,omitempty"`
}

// Config holds the dependencies of a Client. All fields are required.
type Config struct {
	Tasks        *task.Group
	Raft         *localraft.Handle
	RPC          *rpc.Transport
	ProbeTimeout time.Duration // see cluster.Tuning
	// Local returns the Info of this node.
	Local func() Info
}

// Client fetches the Info of members.
type Client struct {
	cfg      Config
	timeouts probeTimeouts
}

// New returns a Client.
func New(cfg Config) *Client {
	return &Client{cfg: cfg, timeouts: probeTimeouts{usual: cfg.ProbeTimeout, tasks: cfg.Tasks}}
}

// Fetch returns the Info of the member with an ID, which is probably at addr. It waits for ProbeTimeout,
// or longer if that member is known to answer slowly. It also tells the member this node's address. If
// id is this node's, it answers locally.
func (c *Client) Fetch(ctx context.Context, id, addr string) (Info, error) {
	if id == c.cfg.Raft.ID() {
		return c.cfg.Local(), nil
	}
	member := raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(addr)}
	b, err := c.timeouts.call(ctx, addr, func(ctx context.Context) ([]byte, error) {
		return c.cfg.RPC.Call(ctx, member, rpc.CallInfo, []byte(c.cfg.Raft.Addr()))
	})
	if err != nil {
		return Info{}, err
	}
	var in Info
	return in, json.Unmarshal(b, &in)
}

// RoundTrip returns the time in which the member at addr has lately answered Fetch, or zero if it has not.
func (c *Client) RoundTrip(addr string) time.Duration { return c.timeouts.roundTrip(addr) }

// FetchAt returns the Info of whichever member answers at addr, which may be this node.
func (c *Client) FetchAt(ctx context.Context, addr string) (Info, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*peertls.DialTimeout)
	defer cancel()
	b, err := c.cfg.RPC.CallAddress(ctx, addr, rpc.CallInfo, nil)
	if err != nil {
		return Info{}, err
	}
	var in Info
	return in, json.Unmarshal(b, &in)
}

// Local returns the Info of this node.
func (c *Client) Local() Info { return c.cfg.Local() }
