package guard

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/internal/nodeid"
	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/fsm"
)

// DuplicatesConfig holds the dependencies of Duplicates.
type DuplicatesConfig struct {
	Logger   hclog.Logger
	Identity *nodeid.Store
	Raft     *localraft.Handle
	Peers    *peernet.Network
	// ProbeTimeout is how long a member may take to answer a probe.
	ProbeTimeout time.Duration
}

// Duplicates keeps this process out of its cluster once another process has answered under the same
// node ID. Two such processes would vote twice, and displace each other at every restart.
//
// The process that finds the other one waits, whether it has a copy of the data directory or an
// empty one. It does not take the place of the other process when that falls silent, because the
// member may only be restarting. The wait ends when the member is removed, or when the waiting
// process ends.
type Duplicates struct {
	cfg DuplicatesConfig
	// formerAddr is the node's address at its last start, or "".
	formerAddr string

	found atomic.Pointer[duplicate] // nil unless this process waits
}

// duplicate says where another process runs as this node.
type duplicate struct{ cluster, addr string }

// NewDuplicates returns the Duplicates of a node that is being opened.
func NewDuplicates(cfg DuplicatesConfig) *Duplicates {
	return &Duplicates{cfg: cfg, formerAddr: cfg.Identity.CurrentLocked().ClusterAddr}
}

// FormerAddr returns the node's address at its last start, or "".
func (d *Duplicates) FormerAddr() string { return d.formerAddr }

// Waits reports whether this process has found a duplicate, and waits for the removal of that member.
func (d *Duplicates) Waits() bool { return d.found.Load() != nil }

// WaitsIn reports whether this process has found a duplicate in the given cluster. It must then not
// replace the member with its node ID there.
func (d *Duplicates) WaitsIn(cluster string) bool {
	found := d.found.Load()
	return found != nil && found.cluster == cluster
}

// Problem returns why this process waits, if it does.
func (d *Duplicates) Problem() fsm.HealthProblem {
	found := d.found.Load()
	if found == nil {
		return fsm.HealthProblem{}
	}
	return fsm.HealthProblem{Cause: fsm.CauseDuplicate, Reason: fmt.Sprintf(
		"node %[1]s is already a member: another process has answered under that ID at %[2]s, so this one waits. "+
			"It takes that member's place after `grove operator raft remove-peer %[1]s`, or if you restart it "+
			"while that member is down. "+
			"An additional node needs a node_id and a data directory of its own", d.cfg.Raft.ID(), found.addr)}
}

// StartWaiting keeps this process out of a cluster, because the process at addr has the same node
// ID there. It does nothing if this node is a member of another cluster.
func (d *Duplicates) StartWaiting(cluster, addr string) {
	own := d.cfg.Identity.ClusterID()
	isOtherCluster := own != "" && own != cluster
	if isOtherCluster || d.WaitsIn(cluster) {
		return
	}
	d.found.Store(&duplicate{cluster, addr})
	d.cfg.Logger.Error("this node already runs elsewhere", "reason", d.Problem().Reason)
	d.cfg.Peers.Port.Suspend(true)
	d.cfg.Raft.SuspendElections(true) // no campaign can succeed, and each would be logged
}

// StopWaiting ends the wait, after the leader has admitted this process.
func (d *Duplicates) StopWaiting() {
	if d.found.Swap(nil) != nil {
		d.cfg.Peers.Port.Suspend(false)
		d.cfg.Raft.SuspendElections(false)
	}
}

// askFormerAddresses looks for a duplicate wherever this data directory says that the node has run.
// That includes its present address, because a copied configuration advertises that of the original.
func (d *Duplicates) askFormerAddresses(ctx context.Context) {
	configured := d.cfg.Raft.ConfiguredAddress(raft.ServerID(d.cfg.Raft.ID()))
	addrs := []string{d.formerAddr, string(configured), d.cfg.Raft.Addr()}
	slices.Sort(addrs)
	var asking sync.WaitGroup
	for _, addr := range slices.Compact(addrs) {
		asking.Go(func() { d.Ask(ctx, addr) })
	}
	asking.Wait()
}

// askAddressKnownBy looks for a duplicate at the address that another member's Raft configuration
// has for this node. It skips a member whose log is behind, because this node's own configuration
// may be newer.
func (d *Duplicates) askAddressKnownBy(ctx context.Context, member nodeinfo.Info) {
	addr := string(member.Addresses[raft.ServerID(d.cfg.Raft.ID())])
	alreadyAsked := addr == d.cfg.Raft.Addr() || addr == d.formerAddr
	if !alreadyAsked && !member.LogEnd().Behind(d.cfg.Peers.Info.Local().LogEnd()) {
		d.Ask(ctx, addr)
	}
}

// Ask makes this process wait if another process answers at addr with the same node ID and
// incarnation. A leader does not wait, because the cluster has chosen it.
func (d *Duplicates) Ask(ctx context.Context, addr string) {
	if addr == "" || d.Waits() {
		return
	}
	if addr == d.cfg.Raft.Addr() { // in some networks a node cannot reach itself, which must not delay each start
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, d.cfg.ProbeTimeout)
		defer cancel()
	}
	there, err := d.fetchReport(ctx, addr)
	self := d.cfg.Peers.Info.Local()
	if err != nil {
		return
	}
	sameIdentity := there.Member.ID == self.Member.ID && there.Incarnation == self.Incarnation
	if !sameIdentity || there.SameProcess(self) {
		return
	}
	if _, err := d.cfg.Raft.Leading(); err != nil {
		d.StartWaiting(self.Cluster, addr)
	}
}

// fetchReport asks the process at addr for its report, and repeats a call that times out until
// ProbeTimeout has passed. One timeout must not end the search: a sole voter that misses its
// duplicate becomes the leader, and never asks again.
func (d *Duplicates) fetchReport(ctx context.Context, addr string) (nodeinfo.Info, error) {
	for start := time.Now(); ; {
		in, err := d.cfg.Peers.Info.FetchAt(ctx, addr)
		if !peernet.IsTimeout(err) || ctx.Err() != nil || time.Since(start) >= d.cfg.ProbeTimeout {
			return in, err
		}
	}
}

// recordAddress stores the present address for the next start and for copies of the directory. A process
// that waits keeps the former one, so that it asks there again after its restart.
func (d *Duplicates) recordAddress() {
	if d.Waits() {
		return
	}
	if err := d.cfg.Identity.Update(func(id *nodeid.Identity) { id.ClusterAddr = d.cfg.Raft.Addr() }); err != nil {
		d.cfg.Logger.Error("failed to record this node's address", "error", err)
	}
}
