package cluster

import (
	"context"
	"encoding/json"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/backup"
	"github.com/tokengrove/grove/cluster/consistency"
	"github.com/tokengrove/grove/cluster/lastuse"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/preselect"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// adminServices holds the components behind the operator API. They do most of their work on the
// leader, and the other nodes reach them by RPC.
type adminServices struct {
	members   *membership.Service
	transfer  *leaderTransfer
	backup    *backup.Service
	checker   *consistency.Checker
	ca        *caService
	keys      *dataKeyRotator
	uses      *lastuse.Collector
	preselect *preselect.Service
}

// startLeaderLoops starts the background work of the services. ctx ends with the leadership.
func (a *adminServices) startLeaderLoops(ctx context.Context, tasks *task.Group, r *raft.Raft) {
	tasks.Go(func() { a.checker.Run(ctx) })
	tasks.Go(func() { a.members.Monitor(ctx, r, a.ca.advanceRotation) })
	tasks.Go(func() { a.members.RaiseClusterVersion(ctx, r) })
	tasks.Go(func() { a.backup.RunSchedules(ctx) })
	tasks.Go(func() { a.keys.rotateDataKeys(ctx) })
	tasks.Go(func() { a.uses.WriteBatches(ctx) })
}

// SaveSnapshot exports a state that contains every write acknowledged before the call. See
// backup.Service.Save.
func (n *Node) SaveSnapshot(ctx context.Context) (fsm.SnapshotExport, error) {
	return n.admin.backup.Save(ctx)
}

// RestoreSnapshot replaces the state of the whole cluster with a snapshot. After an Invalid or
// Unavailable error nothing was restored. See backup.Service.Restore.
func (n *Node) RestoreSnapshot(ctx context.Context, body io.Reader, force bool) (fsm.RestoreReport, error) {
	return n.admin.backup.Restore(ctx, body, force)
}

// PreviewRestore reports the effects of RestoreSnapshot, and changes nothing.
func (n *Node) PreviewRestore(ctx context.Context, body io.Reader, force bool) (fsm.RestoreReport, error) {
	return n.admin.backup.Preview(ctx, body, force)
}

// RemovePeer removes a node from the cluster. It works on any member. The removed node keeps its
// data and refuses requests. An unknown ID is Invalid.
func (n *Node) RemovePeer(ctx context.Context, id string) error {
	if n.raft.Get() == nil {
		return localraft.NoClusterError()
	}
	if !n.raft.HasServer(id) {
		return fsm.Errorf(fsm.Invalid, "no node %q in the raft configuration", id)
	}
	_, err := n.leader.Call(ctx, rpc.CallRemove, []byte(id))
	return err
}

// StepDown makes the leader transfer leadership to another voter. It works on any member.
func (n *Node) StepDown(ctx context.Context) error {
	_, err := n.leader.Call(ctx, rpc.CallStepDown, nil)
	return err
}

const (
	// transferTimeout bounds Yield, and leaveTimeout bounds Leave.
	transferTimeout = 3 * time.Second
	leaveTimeout    = 10 * time.Second
)

// Yield transfers leadership if this node leads and another voter can take over. Called before a
// shutdown, it saves clients the wait for an election timeout. The node stays a member.
func (n *Node) Yield(ctx context.Context) {
	r, err := n.raft.Leading()
	if err != nil || localraft.CountVoters(r) < 2 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, n.raft.Scale(transferTimeout))
	defer cancel()
	if err := n.admin.transfer.transferLeadership(ctx); err != nil {
		n.cfg.Logger.Warn("failed to transfer leadership before stopping", "error", err)
		return
	}
	n.cfg.Logger.Info("leadership was handed over")
}

// RecordUse collects the use of a token, to be replicated with the next batch. It must not be
// called inside View.
func (n *Node) RecordUse(h token.Hash, at token.Instant) { n.admin.uses.Record(h, at) }

// FlushUses replicates the collected uses now. Called before a shutdown, it prevents their loss.
func (n *Node) FlushUses(ctx context.Context) error { return n.admin.uses.Flush(ctx) }

// Leave asks the leader to remove this node from the configuration. The leader refuses if too few
// voters would remain. The node needs an empty data directory to join again.
func (n *Node) Leave(ctx context.Context) error {
	if n.raft.Get() == nil {
		return localraft.NoClusterError()
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	_, err := n.leader.Call(ctx, rpc.CallLeave, []byte(n.raft.ID()))
	return err
}

// AutopilotStatus returns the leader's view of the members' health. It works on any member.
func (n *Node) AutopilotStatus(ctx context.Context) (fsm.AutopilotStatus, error) {
	st, err := queryLeader[fsm.AutopilotStatus](ctx, n.leader, rpc.CallAutopilot, nil)
	// A leader of an earlier release does not pass on the cluster versions that the servers support.
	for i := range st.Servers {
		if s := &st.Servers[i]; s.MaxClusterVersion == nil && s.Healthy {
			if in, err := n.peers.info.Fetch(ctx, s.ID, s.Address); err == nil {
				s.MaxClusterVersion = &in.ClusterVersion
			}
		}
	}
	return st, err
}

// RotateCA starts a rotation of the cluster's CA, which continues in the background. It does
// nothing if a rotation is in progress.
func (n *Node) RotateCA(ctx context.Context) error {
	_, err := n.leader.Call(ctx, rpc.CallRotate, nil)
	return err
}

// TrustStatus returns the trusted CAs and the progress of a rotation.
func (n *Node) TrustStatus(ctx context.Context) (fsm.TrustStatus, error) {
	return queryLeader[fsm.TrustStatus](ctx, n.leader, rpc.CallTrust, nil)
}

// MintJoinToken generates a join token and its hash. The token is valid only after a PutJoinToken
// command with that hash is applied.
func (n *Node) MintJoinToken() (text string, h fsm.JoinHash, err error) {
	s := n.peers.tls.Current()
	if s == nil {
		return "", h, localraft.NoClusterError()
	}
	t, err := pki.NewJoinToken(n.cfg.Rand, s.Bundle.Issuing().Fingerprint())
	if err != nil {
		return "", h, err
	}
	return t.Text(), t.Hash(), nil
}

// CheckReplicas compares the replicas and verifies their invariants. It works on any member, and
// takes seconds for a large state.
func (n *Node) CheckReplicas(ctx context.Context) (fsm.CheckReport, error) {
	return queryLeader[fsm.CheckReport](ctx, n.leader, rpc.CallCheckAll, nil)
}

// LastCheck returns the result of the leader's last comparison of the replicas.
func (n *Node) LastCheck(ctx context.Context) (fsm.CheckReport, error) {
	return queryLeader[fsm.CheckReport](ctx, n.leader, rpc.CallCheckAll, []byte("last"))
}

// queryLeader makes a call to the leader and decodes its JSON result.
func queryLeader[T any](ctx context.Context, leader *leadership.Tracker, kind byte, arg []byte) (result T, err error) {
	out, err := leader.Call(ctx, kind, arg)
	if err == nil {
		err = json.Unmarshal(out, &result)
	}
	return result, err
}
