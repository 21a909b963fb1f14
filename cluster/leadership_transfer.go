package cluster

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/propose"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
)

// leaderTransfer hands leadership over to another voter.
type leaderTransfer struct {
	cfg      *Config
	tasks    *task.Group
	peers    *peerNetwork
	raft     *localraft.Handle
	leader   *leadership.Tracker
	proposer *propose.Proposer

	mu                 sync.Mutex // held during a transfer or a restore
	lastFailedTransfer time.Time
}

// transferLeadership makes another voter the leader. Requests wait meanwhile.
//
// Raft's transfer does not check the target's log first. Two failures in one term can leave a
// leader that refuses writes forever (hashicorp/raft #696). Therefore it is called only when the
// proposer is paused, no entry is in flight, and the target has just confirmed that it has the
// whole log. Without such a target nothing changes.
func (lt *leaderTransfer) transferLeadership(ctx context.Context) error {
	if !lt.mu.TryLock() {
		return rpc.RefusedError("leadership is being transferred by another request")
	}
	defer lt.mu.Unlock()
	r, err := lt.raft.Leading()
	if err != nil {
		return err
	}
	if wait := lt.raft.Scale(2*localraft.ElectionTimeout) - time.Since(lt.lastFailedTransfer); wait > 0 {
		return rpc.RefusedError("leadership was not transferred: the last attempt failed a moment ago: wait " +
			wait.Round(time.Millisecond).String())
	}
	to, err := lt.selectSuccessor(ctx)
	if err != nil {
		return err
	}
	resume := lt.proposer.Pause(ctx)
	defer resume()
	if to, err = lt.waitForCatchUp(ctx, r, to); err != nil {
		return err
	}
	begin := time.Now()
	if err := lt.raft.WaitForFuture(r.LeadershipTransferToServer(raft.ServerID(to.Member.ID),
		raft.ServerAddress(to.Member.ClusterAddr))); err != nil {
		resume()
		if !lt.leaderChanged(ctx) {
			lt.lastFailedTransfer = time.Now()
			return rpc.RefusedError(fmt.Sprintf("leadership was not transferred: %v", err))
		}
	}
	// The caller must no longer see this node as the leader.
	lt.leader.Update(r, time.Now())
	lt.cfg.Logger.Info("another node is now the leader", "id", to.Member.ID, "took", time.Since(begin))
	return nil
}

// leaderChanged reports whether another node leads within two election timeouts. Raft reports a
// slow transfer as failed even if the target has started its election.
func (lt *leaderTransfer) leaderChanged(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, lt.raft.Scale(2*localraft.ElectionTimeout))
	defer cancel()
	for {
		t, known, leaderCtx := lt.leader.Current()
		if known && !t.Local {
			return true
		}
		select {
		case <-leaderCtx.Done():
		case <-ctx.Done():
			return false
		}
	}
}

// selectSuccessor returns the reachable, eligible voter with the longest log.
func (lt *leaderTransfer) selectSuccessor(ctx context.Context) (nodeinfo.Info, error) {
	others, _ := lt.raft.OtherVoters()
	if len(others) == 0 {
		return nodeinfo.Info{}, rpc.RefusedError("leadership was not transferred: this node is the only voter")
	}
	answers := make(chan nodeinfo.Info, len(others))
	for _, s := range others {
		if !lt.tasks.Go(func() {
			answers <- lt.probeCandidate(ctx, s)
		}) {
			return nodeinfo.Info{}, rpc.ErrNotLeader
		}
	}
	var best nodeinfo.Info
	why := ""
	for range others {
		in := <-answers // Fetch has a timeout
		if in.IneligibleReason != "" {
			why += fmt.Sprintf("; %s: %s", in.Member.ID, in.IneligibleReason)
		} else if best.Member.ID == "" || in.LastIndex > best.LastIndex {
			best = in
		}
	}
	if best.Member.ID == "" {
		return best, rpc.RefusedError("leadership was not transferred: no other voter can lead" + why)
	}
	return best, nil
}

// probeCandidate returns the report of s. An unreachable server is reported as ineligible.
func (lt *leaderTransfer) probeCandidate(ctx context.Context, s raft.Server) nodeinfo.Info {
	in, err := lt.peers.info.Fetch(ctx, string(s.ID), string(s.Address))
	if err != nil {
		in = nodeinfo.Info{IneligibleReason: fmt.Sprintf("does not answer (%v)", err)}
	} else if in.Member.ID != string(s.ID) {
		in = nodeinfo.Info{IneligibleReason: "does not answer (another node has its address)"}
	}
	in.Member.ID, in.Member.ClusterAddr = string(s.ID), string(s.Address)
	return in
}

// waitForCatchUp waits until the successor has the whole log. The proposer must be paused.
func (lt *leaderTransfer) waitForCatchUp(ctx context.Context, r *raft.Raft, to nodeinfo.Info) (nodeinfo.Info, error) {
	ctx, cancel := context.WithTimeout(ctx, lt.raft.Scale(localraft.ElectionTimeout))
	defer cancel()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for {
		in, err := lt.peers.info.Fetch(ctx, to.Member.ID, to.Member.ClusterAddr)
		if err == nil && in.IneligibleReason == "" && in.LastIndex >= r.LastIndex() {
			return to, nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return to, rpc.RefusedError(fmt.Sprintf("leadership was not transferred: "+
				"%s has replicated only %d of %d log entries", to.Member.ID, in.LastIndex, r.LastIndex()))
		}
	}
}

func (lt *leaderTransfer) serveStepDown(ctx context.Context, _ []byte) ([]byte, error) {
	return nil, lt.transferLeadership(ctx)
}

// StepDown makes the leader transfer leadership to another voter. It works on any member.
func (n *Node) StepDown(ctx context.Context) error {
	_, err := n.leader.Call(ctx, rpc.CallStepDown, nil)
	return err
}

// transferTimeout bounds Yield.
const transferTimeout = 3 * time.Second

// Yield transfers leadership if this node leads and another voter can take over. Called before a
// shutdown, it saves clients the wait for an election timeout. The node stays a member.
func (n *Node) Yield(ctx context.Context) {
	r, err := n.raft.Leading()
	if err != nil || localraft.CountVoters(r) < 2 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, n.raft.Scale(transferTimeout))
	defer cancel()
	if err := n.transfer.transferLeadership(ctx); err != nil {
		n.cfg.Logger.Warn("failed to transfer leadership before stopping", "error", err)
		return
	}
	n.cfg.Logger.Info("transferred leadership")
}
