// Package gossip runs an encrypted memberlist pool in which nodes publish their addresses. The
// addresses are only hints for finding the leader. Raft alone decides about membership.
package gossip

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/memberlist"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/hostname"
)

// Config holds the dependencies of a Pool. All fields are required.
type Config struct {
	Logger  hclog.Logger
	Tasks   *task.Group
	Replica *replica.Replica
	TLS     *peertls.Store
	Raft    *localraft.Handle
	Names   *hostname.Cache
	// BindAddr is the IP address and port on which the cluster port listens.
	BindAddr string
}

// Pool is the membership of this node in the gossip pool of its cluster.
type Pool struct {
	cfg     Config
	members liveMembers

	mu        sync.Mutex
	clusterID string
	list      *memberlist.Memberlist // nil while gossip is off
	keyring   *memberlist.Keyring
}

// New returns a Pool.
func New(cfg Config) *Pool {
	return &Pool{cfg: cfg}
}

// gossipMeta is the metadata that a node publishes.
type gossipMeta struct {
	ID          string `json:"i"`
	ClusterID   string `json:"o"`
	ClusterAddr string `json:"c"`
	API         string `json:"a"`
	Version     string `json:"v"`
}

// gossipDelegate supplies the node's metadata to memberlist.
type gossipDelegate struct{ meta []byte }

// NodeMeta implements memberlist.Delegate.
func (d gossipDelegate) NodeMeta(limit int) []byte { return d.meta[:min(limit, len(d.meta))] }

// NotifyMsg implements memberlist.Delegate.
func (gossipDelegate) NotifyMsg([]byte) {}

// GetBroadcasts implements memberlist.Delegate.
func (gossipDelegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate.
func (gossipDelegate) LocalState(bool) []byte { return nil }

// MergeRemoteState implements memberlist.Delegate.
func (gossipDelegate) MergeRemoteState([]byte, bool) {}

// liveMembers copies the metadata of live nodes from memberlist's events. Reading it from
// Memberlist.Members would race with updates.
type liveMembers struct{ meta sync.Map } // node name to []byte

// NotifyJoin implements memberlist.EventDelegate.
func (l *liveMembers) NotifyJoin(n *memberlist.Node) { l.meta.Store(n.Name, bytes.Clone(n.Meta)) }

// NotifyUpdate implements memberlist.EventDelegate.
func (l *liveMembers) NotifyUpdate(n *memberlist.Node) { l.NotifyJoin(n) }

// NotifyLeave implements memberlist.EventDelegate.
func (l *liveMembers) NotifyLeave(n *memberlist.Node) { l.meta.Delete(n.Name) }

// gossipKeyBytes makes memberlist encrypt with AES-256-GCM.
const gossipKeyBytes = 32

// deriveKeys derives a gossip key from each CA. The signing CA's key encrypts, and all keys
// decrypt.
func (gp *Pool) deriveKeys() (*memberlist.Keyring, error) {
	s := gp.cfg.TLS.Current()
	primary, err := s.Bundle.Issuing().Derive(s.Name.Cluster, "gossip", gossipKeyBytes)
	if err != nil {
		return nil, err
	}
	var all [][]byte
	for _, a := range s.Bundle.Authorities {
		if a.Key == nil {
			continue
		}
		k, err := a.Derive(s.Name.Cluster, "gossip", gossipKeyBytes)
		if err != nil {
			return nil, err
		}
		all = append(all, k)
	}
	return memberlist.NewKeyring(all, primary)
}

// Rekey updates the gossip keys after a step of a CA rotation.
func (gp *Pool) Rekey() {
	gp.mu.Lock()
	ring := gp.keyring
	gp.mu.Unlock()
	if ring == nil {
		return
	}
	now, err := gp.deriveKeys()
	if err != nil {
		gp.cfg.Logger.Warn("failed to update the gossip keys", "error", err)
		return
	}
	for _, k := range now.GetKeys() {
		err = errors.Join(err, ring.AddKey(k))
	}
	err = errors.Join(err, ring.UseKey(now.GetPrimaryKey()))
	for _, k := range ring.GetKeys() {
		if !slices.ContainsFunc(now.GetKeys(), func(o []byte) bool { return bytes.Equal(o, k) }) {
			err = errors.Join(err, ring.RemoveKey(k))
		}
	}
	if err != nil {
		gp.cfg.Logger.Warn("failed to update the gossip keys", "error", err)
	}
}

// Start runs memberlist on the port after the cluster port. Messages are encrypted and labeled with
// the cluster ID, so clusters on one network never mix. A failure is only logged.
func (gp *Pool) Start(clusterID string) {
	gp.mu.Lock()
	defer gp.mu.Unlock()
	c, err := gp.memberlistConfig(clusterID)
	if err == nil {
		gp.clusterID, gp.keyring = clusterID, c.Keyring
		gp.list, err = createMemberlist(c)
	}
	if err != nil {
		gp.cfg.Logger.Warn("gossip is off; Raft continues without it", "error", err)
		return
	}
	gp.cfg.Tasks.Go(gp.joinMembers)
}

// createMemberlist is memberlist.Create, which alone leaves its ports open if it finds no address to advertise. A
// node that starts again in the same process, as after an unseal, would then find them in use.
func createMemberlist(c *memberlist.Config) (*memberlist.Memberlist, error) {
	transport, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{
		BindAddrs: []string{c.BindAddr}, BindPort: c.BindPort, Logger: log.New(io.Discard, "", 0),
	})
	if err != nil {
		return nil, err
	}
	c.Transport = transport
	list, err := memberlist.Create(c)
	if err != nil {
		closeTransport(transport)
	}
	return list, err
}

// closeTransport discards what t has received, because Shutdown waits until that has a reader.
func closeTransport(t *memberlist.NetTransport) {
	closed := make(chan error)
	go func() { closed <- t.Shutdown() }()
	for {
		select {
		case conn := <-t.StreamCh():
			conn.Close()
		case <-t.PacketCh():
		case <-closed:
			return
		}
	}
}

// Shutdown stops gossip if it is running.
func (gp *Pool) Shutdown() error {
	if list := gp.running(); list != nil {
		return list.Shutdown()
	}
	return nil
}

// running returns the memberlist, or nil while gossip is off.
func (gp *Pool) running() *memberlist.Memberlist {
	gp.mu.Lock()
	defer gp.mu.Unlock()
	return gp.list
}

func (gp *Pool) memberlistConfig(clusterID string) (*memberlist.Config, error) {
	host, gossipPort, err := Addr(gp.cfg.BindAddr)
	if err != nil {
		return nil, err
	}
	m, err := json.Marshal(gossipMeta{
		ID: gp.cfg.Raft.ID(), ClusterID: clusterID, ClusterAddr: gp.cfg.Raft.Addr(),
		API: gp.cfg.Raft.Self().APIAddr, Version: gp.cfg.Raft.Self().Version,
	})
	if err != nil {
		return nil, err
	}
	c := memberlist.DefaultLANConfig()
	c.Name = gp.cfg.Raft.ID()
	c.BindAddr, c.BindPort = host, gossipPort
	if net.ParseIP(host).IsUnspecified() {
		// This form also binds all interfaces, but makes memberlist advertise a real address.
		c.BindAddr = "0.0.0.0"
	}
	c.AdvertiseAddr, c.AdvertisePort = advertisedAddr(gp.cfg.Raft.Addr())
	// Raft detects failures, and joinMembers contacts new members directly, so gossip can be slow.
	c.GossipInterval = 5 * time.Second
	c.ProbeInterval = 15 * time.Second
	c.PushPullInterval = time.Minute
	c.EnableCompression = false // the messages are small
	c.Label = clusterID
	c.GossipVerifyIncoming, c.GossipVerifyOutgoing = true, true
	if c.Keyring, err = gp.deriveKeys(); err != nil {
		return nil, err
	}
	c.TCPTimeout = peertls.DialTimeout // Node.Close waits for a running Join
	c.DeadNodeReclaimTime = 30 * time.Second
	c.Delegate = gossipDelegate{m}
	c.Events = &gp.members
	c.LogOutput = io.Discard
	return c, nil
}

// joinMembers periodically contacts the cluster's members while some are missing from the pool.
func (gp *Pool) joinMembers() {
	var applied uint64
	var peers []string // read again only when applied changes, so an idle node reads no state
	for {
		if now := gp.cfg.Replica.Applied(); now != applied {
			applied, peers = now, gp.memberAddrs()
		}
		if g := gp.running(); g != nil && len(peers) > 0 && g.NumMembers() <= len(peers) {
			if _, err := g.Join(gp.resolve(peers)); err != nil {
				gp.cfg.Logger.Debug("failed to join the gossip pool", "error", err)
			}
		}
		select {
		case <-task.Tick(2 * time.Second):
		case <-gp.cfg.Tasks.Done():
			return
		}
	}
}

// resolve replaces the host names in addrs with IP addresses. memberlist would look them up without
// a deadline, and delay Node.Close.
func (gp *Pool) resolve(addrs []string) (resolved []string) {
	for _, addr := range addrs {
		name, port, _ := net.SplitHostPort(addr)
		hosts, _ := gp.cfg.Names.Lookup(gp.cfg.Tasks.Context(), name) // the node's health reports failed lookups
		for _, host := range hosts {
			resolved = append(resolved, net.JoinHostPort(host, port))
		}
	}
	return resolved
}

// memberAddrs returns the gossip addresses of the other members in the replicated state.
func (gp *Pool) memberAddrs() (addrs []string) {
	gp.cfg.Replica.View(func(m *fsm.Machine) {
		for _, mb := range m.Membership().All() {
			if host, port, err := Addr(mb.ClusterAddr); err == nil && mb.ID != gp.cfg.Raft.ID() {
				addrs = append(addrs, net.JoinHostPort(host, strconv.Itoa(port)))
			}
		}
	})
	return addrs
}

// Addresses returns the cluster addresses of the other nodes in the pool.
func (gp *Pool) Addresses() []string {
	if gp.running() == nil {
		return nil
	}
	var addrs []string
	for _, meta := range gp.members.meta.Range {
		var m gossipMeta
		if err := json.Unmarshal(meta.([]byte), &m); err != nil {
			continue
		}
		if m.ClusterID == gp.clusterID && m.ClusterAddr != "" && m.ID != gp.cfg.Raft.ID() {
			addrs = append(addrs, m.ClusterAddr)
		}
	}
	return addrs
}

// advertisedAddr returns the gossip address to publish for a cluster address. For a host name or a
// wildcard it returns "", and memberlist derives the address from its listener.
func advertisedAddr(cluster string) (host string, port int) {
	host, port, err := Addr(cluster)
	if ip := net.ParseIP(host); err != nil || ip == nil || ip.IsUnspecified() {
		return "", 0
	}
	return host, port
}

// Addr returns the gossip address for a cluster address: the same host and the next port.
func Addr(cluster string) (host string, port int, err error) {
	h, p, err := net.SplitHostPort(cluster)
	if err != nil {
		return "", 0, err
	}
	n, err := strconv.Atoi(p)
	if err != nil || n >= 65535 {
		return "", 0, fmt.Errorf("no gossip port after %s", cluster)
	}
	return h, n + 1, nil
}
