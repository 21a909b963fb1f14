package nodeinfo

import (
	"context"
	"encoding/json"
	"time"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// Info is what a node says about itself, whom it believes to lead and who its members are.
type Info struct {
	Member   fsm.Member `json:"member"`
	NonVoter bool       `json:"non_voter"`
	LogProgress
	Index            uint64   `json:"index"`  // applied
	LastIndex        uint64   `json:"last"`   // of its log
	Clock            int64    `json:"clock"`  // its wall clock, in nanoseconds since 1970
	IneligibleReason string   `json:"unfit"`  // why it must not lead; "" if it may
	Leader           string   `json:"leader"` // its cluster address
	Servers          []string `json:"servers"`
	Trust            Trust    `json:"trust"`
	// ClusterVersion is the newest one that the node's build supports.
	ClusterVersion uint32 `json:"cluster_version"`
	JoinInfo
}

// LogProgress is how far a node's log is, and when it last heard of a leader.
type LogProgress struct {
	Applied     uint64        `json:"applied"` // the last entry that Raft has given to the machine
	LastTerm    uint64        `json:"last_term"`
	LastContact time.Duration `json:"last_contact"`
	// MayNotVote: the node has no log, or does not know yet what the leader knew when it let the
	// node in. It must not vote.
	MayNotVote bool `json:"blank"`
	// KnownPositions is how far the logs of other members went when this node led last, by the
	// birth of their data directories.
	KnownPositions map[string]raftlog.Position `json:"known,omitempty"`
}

// JoinInfo is what a join adds: the cluster that the node means, that it only announces an address
// because it was a member before, that it has no log, and the birth of its data directory.
type JoinInfo struct {
	Cluster     string `json:"cluster"`
	Returning   bool   `json:"returning"`
	Empty       bool   `json:"empty"`
	Incarnation string `json:"birth"`
}

// Trust is what a node says of its own trust.
type Trust struct {
	Version   uint64 `json:"version"`
	Authority string `json:"authority"` // fingerprint of the one that has signed its certificate
}

// Config holds the dependencies of a Client. All fields are required.
type Config struct {
	Raft         *localraft.Handle
	RPC          *rpc.Transport
	ProbeTimeout time.Duration // see cluster.Tuning
	// Local returns the Info of this node.
	Local func() Info
}

// Client fetches the Info of members.
type Client struct {
	cfg Config
}

// New returns a Client.
func New(cfg Config) *Client {
	return &Client{cfg: cfg}
}

// Fetch asks a server about itself, at most for a moment.
func (c *Client) Fetch(ctx context.Context, id, addr string) (Info, error) {
	if id == c.cfg.Raft.ID() {
		return c.cfg.Local(), nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.cfg.ProbeTimeout)
	defer cancel()
	b, err := c.cfg.RPC.Call(ctx, addr, rpc.CallInfo, []byte(c.cfg.Raft.Addr()))
	if err != nil {
		return Info{}, err
	}
	var in Info
	return in, json.Unmarshal(b, &in)
}
