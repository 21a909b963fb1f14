package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/clockskew"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/seal"
)

// Config holds the settings of a Node. Validate replaces zero values with the defaults.
type Config struct {
	// DataDir holds all files of the node. It is created if necessary.
	DataDir string
	// Lock is the result of LockDataDir for DataDir, if the caller reads the directory before Open. By
	// default, Open locks the directory.
	Lock *DataDirLock
	// PluginDirectory is the absolute path of the folder with the plugins, or "". The node refuses
	// that folder as a new location of the archive.
	PluginDirectory string
	// NodeID is the node's permanent name. The default is the ID stored in DataDir, or a random
	// one.
	NodeID string
	// ClusterAddr is the host:port that the node binds for its peers. Port 0 picks one.
	ClusterAddr string
	// Advertise holds the addresses that the node publishes.
	Advertise Advertise
	// Join configures how the node finds and joins a cluster.
	Join Join
	// Zone is the node's redundancy zone. The autopilot spreads the voters over the zones, and keeps the
	// other members with a zone as spares.
	Zone string
	// Memory is the memory of the node in bytes. The memory budget derives from that of the
	// smallest voter. 0 means unknown.
	Memory int64
	// Multiplier scales the election and leader timeouts. The default, 1, suits a LAN.
	Multiplier float64
	Logger     hclog.Logger
	// Now is the local wall clock. The default is time.Now.
	Now func() time.Time
	// Rand generates IDs and keys. The default is crypto/rand.
	Rand io.Reader
	// SealKey is the seal key of a cluster that this node creates. If it is zero, Init generates
	// one. An existing cluster ignores it.
	SealKey seal.Key
	// Seal holds the key services that encrypt the keys in DataDir. The default has none.
	Seal *seal.Keeper
	// ConfirmedPeers is the PeersChecksum that the operators gave with their unseal keys. A node
	// whose seal is the unseal keys refuses a raft/peers.json with any other checksum.
	ConfirmedPeers string
	Tune           Tuning
	// CanAudit reports whether the node can write its audit trail, which is a part of its health. It
	// must not block. nil means that the node always can.
	CanAudit func() bool
	// StaleAge, if set, is how long the node is meant to answer from its own state after it has lost
	// the leader. That time counts from the last confirmation that the state was current, so the node
	// confirms its state more often if StaleAge is short.
	StaleAge time.Duration
	// LeaderTask, if set, runs on its own goroutine while this node leads a primary. It must return
	// soon after ctx ends. The task of a later term starts without waiting for it.
	LeaderTask func(ctx context.Context, n *Node)
}

// Join configures how a node finds a cluster and authenticates to it.
type Join struct {
	// Addresses are API addresses of members. The node tries them until it has joined.
	Addresses []string
	// Discover, if set, returns further addresses. It is called often, and from several goroutines.
	Discover func(context.Context) []string
	// HTTP is the client for Addresses. It needs no timeout, because each request has a deadline.
	HTTP *http.Client
	// NonVoter makes the node replicate without a vote.
	NonVoter bool
	// Key is the cluster key. Nodes with the same key admit each other. A member without a key
	// admits only nodes with a join token, unseal keys or the same seal.
	Key string
	// Token is a join token, for a node without the cluster key.
	Token string
}

// Advertise holds the addresses and details that a node publishes to peers and clients.
type Advertise struct {
	Cluster  string // host:port; the default is the bound address
	API      string // URL
	Version  string
	Hostname string
}

// Tuning holds settings for tests and unusual deployments.
type Tuning struct {
	// SnapshotThreshold is the number of new entries that triggers a snapshot. Default: 65536.
	SnapshotThreshold uint64
	// TrailingLogs is the number of entries that are kept after a snapshot. Default: 65536.
	TrailingLogs uint64
	// SnapshotInterval is how often the threshold is checked. Default: 30 s.
	SnapshotInterval time.Duration
	// MaxLogBytes limits the log on disk, except for entries that arrive during a snapshot.
	// Default: 512 MiB.
	MaxLogBytes int64
	// SegmentBytes is the size of one file of the log. A node fills two such files when it starts, so
	// tests that start many nodes lower it. Default: 8 MiB.
	SegmentBytes int
	// Dial opens connections to peers. Tests replace it to inject faults. Default: TCP.
	Dial func(addr string, timeout time.Duration) (net.Conn, error)
	// NoGossip disables memberlist.
	NoGossip bool
	// CertificateLife has no effect: the certificate of a node lasts as long as its authority.
	// Open logs a warning if it is set.
	CertificateLife time.Duration
	// CheckInterval is how often the leader compares the replicas if the state has changed.
	// Default: 1 minute.
	CheckInterval time.Duration
	// UseInterval is how often the leader writes the last use of tokens. Default: 1 minute.
	UseInterval time.Duration
	// ClockSkew is the largest difference between clocks that agree. Default: 10 s.
	ClockSkew time.Duration
	// ProbeTimeout is how long a member may take to answer a probe. It can be long if all nodes
	// share a machine, where a dead node refuses connections immediately. Default: 0.3 s times
	// Multiplier.
	ProbeTimeout time.Duration
	// AddressTakeoverDelay is how long a member must be silent before a new node at its address
	// replaces it. Default: 1 minute.
	AddressTakeoverDelay time.Duration
}

// Validate checks c and fills in zero values.
func (c *Config) Validate() error {
	if c.DataDir == "" {
		return errors.New("a node needs a data directory")
	}
	if _, _, err := net.SplitHostPort(c.ClusterAddr); err != nil {
		return fmt.Errorf("cluster address %q: want host:port: %w", c.ClusterAddr, err)
	}
	if c.Multiplier < 0 || c.Multiplier > 100 {
		return fmt.Errorf("performance multiplier %v: want 0 to 100", c.Multiplier)
	}
	if size := c.Tune.SegmentBytes; size != 0 && (size < 64<<10 || size > raftlog.DefaultSegmentBytes) {
		return fmt.Errorf("segment size %d: want 64 KiB to 8 MiB", size)
	}
	c.Multiplier = cmp.Or(c.Multiplier, 1)
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Rand == nil {
		c.Rand = rand.Reader
	}
	if c.Seal == nil {
		c.Seal = seal.NewKeeper(nil, nil, c.Rand)
	}
	if c.Join.HTTP == nil {
		c.Join.HTTP = &http.Client{} // each request has a deadline
	}
	c.Tune.setDefaults()
	c.Tune.ProbeTimeout = cmp.Or(c.Tune.ProbeTimeout,
		time.Duration(float64(leadership.DefaultProbeTimeout)*c.Multiplier))
	return c.Join.validate()
}

// validate checks the format of the secrets in j. Its errors never contain them.
func (j *Join) validate() error {
	if j.Key != "" {
		if _, err := pki.ClusterKey(j.Key); err != nil {
			return err
		}
	}
	if j.Token != "" {
		if _, err := pki.ParseJoinToken(j.Token); err != nil {
			return err
		}
	}
	return nil
}

// setDefaults replaces zero values with the defaults.
func (t *Tuning) setDefaults() {
	t.SnapshotThreshold = cmp.Or(t.SnapshotThreshold, 1<<16)
	t.TrailingLogs = cmp.Or(t.TrailingLogs, 1<<16)
	t.SnapshotInterval = cmp.Or(t.SnapshotInterval, 30*time.Second)
	t.MaxLogBytes = cmp.Or(t.MaxLogBytes, 512<<20)
	t.SegmentBytes = cmp.Or(t.SegmentBytes, raftlog.DefaultSegmentBytes)
	t.UseInterval = cmp.Or(t.UseInterval, time.Minute)
	t.CheckInterval = cmp.Or(t.CheckInterval, time.Minute)
	t.AddressTakeoverDelay = cmp.Or(t.AddressTakeoverDelay, time.Minute)
	t.ClockSkew = cmp.Or(t.ClockSkew, clockskew.DefaultLimit)
}
