package cluster

import (
	"context"
	"encoding/json"
	"maps"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/clockskew"
	"github.com/tokengrove/grove/cluster/internal/guard"
	"github.com/tokengrove/grove/cluster/internal/health"
	"github.com/tokengrove/grove/cluster/internal/keys"
	"github.com/tokengrove/grove/cluster/internal/nodeid"
	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/rafttransport"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// infoReporter describes this node to the other members.
type infoReporter struct {
	cfg      *Config
	replica  *replica.Replica
	peers    *peernet.Network
	raft     *localraft.Handle
	members  *membership.Service
	identity *nodeid.Store
	guards   *guard.Set
	acks     *rafttransport.Acknowledgements
	seal     *keys.Migration
	health   *health.Monitor
	clocks   *clockskew.Monitor
	lacksLog func() bool
	process  string // see nodeinfo.Info.Process
}

// serveInfo returns this node's Info and records addr as the caller's address.
func (ir *infoReporter) serveInfo(ctx context.Context, addr []byte) ([]byte, error) {
	// A node that waits for its admission refuses, so that it is not mistaken for the member with its
	// ID. FetchAt and nodes of an early release send no address, and still get an answer.
	if len(addr) > 0 && ir.lacksLog() {
		return nil, rpc.RefusedError("this node has no log, and waits for its admission")
	}
	if from := rpc.CallerOf(ctx); from != "" && len(addr) > 0 {
		ir.peers.Port.SetAddress(raft.ServerID(from), raft.ServerAddress(addr))
	}
	return json.Marshal(ir.localInfo())
}

func (ir *infoReporter) localInfo() nodeinfo.Info {
	verdict := ir.health.Verdict()
	in := nodeinfo.Info{
		Member: ir.raft.Self(), NonVoter: ir.identity.NonVoter(),
		JoinInfo:    nodeinfo.JoinInfo{Cluster: ir.identity.ClusterID(), Incarnation: ir.identity.Incarnation()},
		LogProgress: ir.localProgress(), Index: ir.replica.Applied(),
		Clock: ir.cfg.Now().UnixNano(), Time: new(ir.clocks.Report()), ClusterVersion: fsm.ClusterVersion,
		Memory: ir.cfg.Memory, Seal: ir.seal.Status(), Problem: verdict.Health, ProcessorWait: verdict.ProcessorWait,
		Process: ir.process, Reported: ir.peers.Port.ReportedAddresses(),
	}
	in.Member.Zone = ir.cfg.Zone
	if s := ir.peers.TLS.Current(); s != nil {
		in.Trust = nodeinfo.Trust{Version: s.Bundle.Version, Authority: s.SignedBy}
		if err := ir.peers.TLS.UpdateError(); err != nil {
			in.Trust.Failure = ir.cfg.Lock.TranslateError(err).Error()
		}
	}
	if r := ir.raft.Get(); r != nil {
		addr, _ := r.LeaderWithID()
		in.Leader = string(addr)
		in.LastIndex = r.LastIndex()
		in.IneligibleReason = ir.guards.IneligibleReason()
		in.Addresses = map[raft.ServerID]raft.ServerAddress{}
		for _, s := range r.GetConfiguration().Configuration().Servers {
			in.Servers = append(in.Servers, string(s.ID))
			in.Addresses[s.ID] = s.Address
		}
	}
	return in
}

// localProgress returns the state of this node's log.
func (ir *infoReporter) localProgress() nodeinfo.LogProgress {
	r := ir.raft.Get()
	if r == nil {
		return nodeinfo.LogProgress{MayNotVote: true}
	}
	p := nodeinfo.LogProgress{
		Applied: r.AppliedIndex(), MayNotVote: !ir.guards.MayVote(), KnownPositions: ir.knownPositions(),
		Stored: ir.acks.Committed(), Disk: ir.raft.Store().Latency(time.Now()),
		DiskFull: ir.raft.Store().Full(), Copied: ir.replica.IsUnconfirmedCopy(),
	}
	p.LastTerm = localraft.LastLogTerm(r)
	if last := r.LastContact(); r.State() != raft.Leader && !last.IsZero() {
		p.LastContact = time.Since(last)
	}
	return p
}

// knownPositions returns the log ends that members reported when this node last led. It omits
// positions that this node's log contradicts or does not reach. Those entries were never committed,
// so the member may rightly have truncated them. It must not conclude from such a position that its
// data directory is an older copy.
func (ir *infoReporter) knownPositions() map[string]raftlog.Position {
	known := ir.members.Reports().Positions()
	maps.DeleteFunc(known, func(_ string, p raftlog.Position) bool {
		if last, err := ir.raft.Store().LastIndex(); err == nil && p.Index > last {
			return true
		}
		var l raft.Log
		// An entry that was compacted into a snapshot was committed.
		return ir.raft.Store().GetLog(p.Index, &l) == nil && l.Term != p.Term
	})
	return known
}
