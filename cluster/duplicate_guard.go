package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/fsm"
)

// duplicateGuard keeps this process out of its cluster once another process has answered under the same
// node ID. Two such processes would vote twice, and displace each other at every restart.
//
// The process that finds the other one waits, whether it has a copy of the data directory or an empty
// one. It does not take the member's place when that falls silent, because the member may only be
// restarting. The wait ends with the member's removal, or with the process.
type duplicateGuard struct {
	cfg      *Config
	peers    *peerNetwork
	raft     *localraft.Handle
	identity *identityStore
	// formerAddr is the node's address at its last start, or "".
	formerAddr string

	found atomic.Pointer[duplicate] // nil unless this process waits
}

// duplicate says where another process runs as this node.
type duplicate struct{ cluster, addr string }

// waitsIn reports whether this process must not take the place of its ID's member in a cluster.
func (d *duplicateGuard) waitsIn(cluster string) bool {
	found := d.found.Load()
	return found != nil && found.cluster == cluster
}

// problem returns why this process waits, if it does.
func (d *duplicateGuard) problem() fsm.HealthProblem {
	found := d.found.Load()
	if found == nil {
		return fsm.HealthProblem{}
	}
	return fsm.HealthProblem{Cause: fsm.CauseDuplicate, Reason: fmt.Sprintf(
		"node %[1]s is already a member: another process has answered under that ID at %[2]s, so this one waits. "+
			"It takes that member's place after `grove operator raft remove-peer %[1]s`, or if you restart it "+
			"while that member is down. "+
			"An additional node needs a node_id and a data directory of its own", d.raft.ID(), found.addr)}
}

// wait makes this process wait because of the one at addr. The node IDs of another cluster than its own
// mean nothing to a member.
func (d *duplicateGuard) wait(cluster, addr string) {
	if own := d.identity.clusterID(); own != "" && own != cluster || d.waitsIn(cluster) {
		return
	}
	d.found.Store(&duplicate{cluster, addr})
	d.cfg.Logger.Error("this node already runs elsewhere", "reason", d.problem().Reason)
	d.peers.port.Suspend(true)
	d.raft.SuspendElections(true) // no campaign can succeed, and each would be logged
}

// resume ends the wait, after the leader has admitted this process.
func (d *duplicateGuard) resume() {
	if d.found.Swap(nil) != nil {
		d.peers.port.Suspend(false)
		d.raft.SuspendElections(false)
	}
}

// askFormerAddresses looks for a duplicate wherever this data directory says that the node has run.
// That includes its present address, because a copied configuration advertises that of the original.
func (d *duplicateGuard) askFormerAddresses(ctx context.Context) {
	addrs := []string{d.formerAddr, string(d.raft.ConfiguredAddress(raft.ServerID(d.raft.ID()))), d.raft.Addr()}
	slices.Sort(addrs)
	var asking sync.WaitGroup
	for _, addr := range slices.Compact(addrs) {
		asking.Go(func() { d.ask(ctx, addr) })
	}
	asking.Wait()
}

// askAddressKnownBy looks for a duplicate where another member's configuration has this node, unless
// this node's own configuration may be newer.
func (d *duplicateGuard) askAddressKnownBy(ctx context.Context, member nodeinfo.Info) {
	addr := string(member.Addresses[raft.ServerID(d.raft.ID())])
	if addr != d.raft.Addr() && addr != d.formerAddr && !member.LogEnd().Behind(d.peers.info.Local().LogEnd()) {
		d.ask(ctx, addr)
	}
}

// ask makes this process wait if another one answers at addr with its identity. A leader stays,
// because the cluster has chosen it.
func (d *duplicateGuard) ask(ctx context.Context, addr string) {
	if addr == "" || d.found.Load() != nil {
		return
	}
	if addr == d.raft.Addr() { // in some networks a node cannot reach itself, which must not delay each start
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, d.cfg.Tune.ProbeTimeout)
		defer cancel()
	}
	there, err := d.fetchReport(ctx, addr)
	self := d.peers.info.Local()
	if err != nil || there.Member.ID != self.Member.ID || there.Incarnation != self.Incarnation ||
		there.SameProcess(self) {
		return
	}
	if _, err := d.raft.Leading(); err != nil {
		d.wait(self.Cluster, addr)
	}
}

// fetchReport repeats a call that times out, until the time for a probe has passed. A sole voter that misses
// its duplicate leads, and never asks again.
func (d *duplicateGuard) fetchReport(ctx context.Context, addr string) (nodeinfo.Info, error) {
	for start := time.Now(); ; {
		in, err := d.peers.info.FetchAt(ctx, addr)
		if !isTimeout(err) || ctx.Err() != nil || time.Since(start) >= d.cfg.Tune.ProbeTimeout {
			return in, err
		}
	}
}

// recordAddress stores the present address for the next start and for copies of the directory. A process
// that waits keeps the former one, so that it asks there again after its restart.
func (d *duplicateGuard) recordAddress() {
	if d.found.Load() != nil {
		return
	}
	if err := d.identity.update(func(id *identity) { id.ClusterAddr = d.raft.Addr() }); err != nil {
		d.cfg.Logger.Error("failed to record this node's address", "error", err)
	}
}
