package cluster

import (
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
	"github.com/tokengrove/grove/cluster/seal"
)

// Config is what a Node needs. Zero values are documented; Validate fills them in.
type Config struct {
	// DataDir holds everything the node keeps. It must exist or be creatable.
	DataDir string
	// NodeID names the node for ever. Empty: the one kept in DataDir, or a random one.
	NodeID string
	// ClusterAddr is the host:port that the node binds for its peers. Port 0 picks one.
	ClusterAddr string
	// Advertise is where peers reach ClusterAddr, and API what clients are told to use.
	// An empty Advertise is the bound address.
	Advertise Advertise
	// Join says how the node finds a cluster and gets in.
	Join Join
	// Multiplier stretches all time-outs; 0 means 1, tuned for a LAN.
	Multiplier float64
	Logger     hclog.Logger
	// Now is the clock that stamps entries; nil: time.Now.
	Now func() time.Time
	// Rand mints session and node IDs; nil: crypto/rand.
	Rand io.Reader
	// SealKey is that of a cluster which this node makes; zero: a new one. It has no meaning for a
	// cluster that is there.
	SealKey seal.Key
	Tune    Tuning
	// LeaderTask is work that only a leader does, besides what the cluster itself needs; nil: none.
	// It runs while this node leads, on a goroutine of its own, and returns soon after ctx has
	// ended. The next reign's starts without waiting for it.
	LeaderTask func(ctx context.Context, n *Node)
}

// Join is how a node finds a cluster, and what lets it in.
type Join struct {
	// Addresses are the API addresses of members, any of which lets this node join by itself.
	Addresses []string
	// HTTP asks them; nil: a client with short time-outs.
	HTTP *http.Client
	// NonVoter makes the node replicate without a vote.
	NonVoter bool
	// Key is the cluster key: nodes that have the same one let each other in. A member without
	// one lets in only who has a join token.
	Key string
	// Token is a join token, for a node without the cluster key.
	Token string
}

// Advertise is how others reach the node.
type Advertise struct {
	Cluster  string // host:port
	API      string // URL
	Version  string
	Hostname string
}

// Tuning holds what tests and operators of odd machines change.
type Tuning struct {
	// SnapshotThreshold is how many entries a snapshot waits for; 0: 65536.
	SnapshotThreshold uint64
	// TrailingLogs is how many entries stay behind a snapshot; 0: 65536.
	TrailingLogs uint64
	// SnapshotInterval is how often the threshold is looked at; 0: 30 s.
	SnapshotInterval time.Duration
	// MaxLogBytes is how large the log may become on the disk, but for what comes during a
	// snapshot; 0: 512 MiB.
	MaxLogBytes int64
	// Dial replaces the dialer of links, to inject faults; nil: TCP.
	Dial func(addr string, timeout time.Duration) (net.Conn, error)
	// NoGossip keeps memberlist off.
	NoGossip bool
	// CertificateLife is how long the certificate of a node holds; it is renewed when two thirds of
	// that are over. 0: 30 days.
	CertificateLife time.Duration
	// CheckInterval is how often the leader has all replicas compare their states, if there was
	// news; 0: a minute.
	CheckInterval time.Duration
	// ClockSkew is how far the clock of a leader may be from the median of the voters'; 0: 10 s.
	ClockSkew time.Duration
	// ProbeTimeout is how long a member may take to say that it is there; 0: 0.3 s, stretched. One
	// that is not refuses at once where all are on one machine, and who answers late there is only
	// slow.
	ProbeTimeout time.Duration
	// AddressTakeoverDelay is for how long a member must have said nothing before a new one that is
	// at its address takes its place; 0: a minute.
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
	if c.Multiplier == 0 {
		c.Multiplier = 1
	}
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Rand == nil {
		c.Rand = rand.Reader
	}
	if c.Join.HTTP == nil {
		c.Join.HTTP = &http.Client{Timeout: 5 * time.Second}
	}
	if err := c.Join.validate(); err != nil {
		return err
	}
	c.Tune.setDefaults()
	if c.Tune.ProbeTimeout == 0 {
		c.Tune.ProbeTimeout = time.Duration(float64(leadership.DefaultProbeTimeout) * c.Multiplier)
	}
	return nil
}

// validate looks at what is secret in j, and never repeats it.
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

// setDefaults puts the usual values in the place of zeros.
func (t *Tuning) setDefaults() {
	if t.SnapshotThreshold == 0 {
		t.SnapshotThreshold = 1 << 16
	}
	if t.TrailingLogs == 0 {
		t.TrailingLogs = 1 << 16
	}
	if t.SnapshotInterval == 0 {
		t.SnapshotInterval = 30 * time.Second
	}
	if t.MaxLogBytes == 0 {
		t.MaxLogBytes = 512 << 20
	}
	if t.Dial == nil {
		t.Dial = func(addr string, timeout time.Duration) (net.Conn, error) {
			return net.DialTimeout("tcp", addr, timeout)
		}
	}
	if t.CheckInterval == 0 {
		t.CheckInterval = time.Minute
	}
	if t.AddressTakeoverDelay == 0 {
		t.AddressTakeoverDelay = time.Minute
	}
	if t.ClockSkew == 0 {
		t.ClockSkew = clockskew.DefaultLimit
	}
	if t.CertificateLife == 0 {
		t.CertificateLife = 30 * 24 * time.Hour
	}
}
