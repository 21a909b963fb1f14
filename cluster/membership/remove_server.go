package membership

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// minVotersAfterLeave is the number of voters that must remain when a node leaves on its own,
// unless min_quorum is higher.
const minVotersAfterLeave = 3

// ServeRemove removes the node with the ID in arg, at an operator's request.
func (mm *Manager) ServeRemove(ctx context.Context, arg []byte) ([]byte, error) {
	r, err := mm.cfg.Raft.Leading()
	if err != nil {
		return nil, err
	}
	id := string(arg)
	mm.changeMu.Lock()
	defer mm.changeMu.Unlock()
	if err := mm.cfg.Raft.WaitForFuture(r.RemoveServer(raft.ServerID(id), 0, ChangeTimeout)); err != nil {
		return nil, membershipError(err)
	}
	mm.cfg.Logger.Info("a node was removed", "id", id)
	if id == mm.cfg.Raft.ID() {
		return nil, nil // the next leader updates the member list
	}
	if _, err := mm.cfg.Proposer.Apply(ctx, &fsm.AnnounceMember{Member: fsm.Member{ID: id}, Removed: true}); err != nil {
		mm.cfg.Logger.Debug("failed to remove a node from the member list, will retry", "id", id, "error", err)
	}
	return nil, nil
}

// ServeLeave removes the calling node if enough voters remain.
func (mm *Manager) ServeLeave(ctx context.Context, arg []byte) ([]byte, error) {
	id := string(arg)
	if from := rpc.CallerOf(ctx); from != "" && from != id {
		return nil, rpc.RefusedError(fmt.Sprintf("node %s may not request the removal of node %s", from, id))
	}
	if _, err := mm.cfg.Leader.WaitUntilReady(ctx); err != nil {
		return nil, err
	}
	r, err := mm.cfg.Raft.Leading()
	if err != nil {
		return nil, err
	}
	mm.changeMu.Lock()
	defer mm.changeMu.Unlock()
	least := minVotersAfterLeave
	mm.cfg.Replica.View(func(m *fsm.Machine) { least = max(least, int(m.Membership().Autopilot().MinQuorum)) })
	s, ok := localraft.FindServer(r, raft.ServerID(id))
	switch voters := localraft.CountVoters(r); {
	case !ok:
		return nil, nil
	case s.Suffrage == raft.Voter && voters <= least:
		return nil, rpc.RefusedError(fmt.Sprintf("node %s stays a member: the cluster has %d voters, and %d must stay", id, voters, least))
	}
	if err := mm.cfg.Raft.WaitForFuture(r.RemoveServer(raft.ServerID(id), 0, ChangeTimeout)); err != nil {
		return nil, membershipError(err)
	}
	mm.cfg.Logger.Info("a node has left", "id", id)
	return nil, nil
}

// RemoveDeadServer removes a server that p considers dead, if enough voters remain and the server
// still does not answer. A majority must confirm the leader first, because all servers look dead to
// a partitioned leader.
func (mm *Manager) RemoveDeadServer(p *Autopilot, id raft.ServerID) error {
	mm.changeMu.Lock()
	defer mm.changeMu.Unlock()
	if err := mm.cfg.ConfirmLeadership(); err != nil {
		return fmt.Errorf("no majority answers: %w", err)
	}
	a := p.config()
	s, ok := localraft.FindServer(p.raft, id)
	switch {
	case !ok || mm.autopilot.Load() != p:
		return nil
	case !a.CleanupDeadServers || p.timeSinceContact(string(id)) <= a.DeadServerLastContactThreshold:
		return nil
	case s.Suffrage == raft.Voter && localraft.CountVoters(p.raft) <= int(a.MinQuorum):
		return fmt.Errorf("the cluster has %d voters, and min_quorum is %d", localraft.CountVoters(p.raft), a.MinQuorum)
	}
	if in, err := mm.cfg.Info.Fetch(mm.cfg.Tasks.Context(), string(id), string(s.Address)); err == nil && in.Member.ID == string(id) {
		return nil // the server or the leader was only busy
	}
	if err := mm.cfg.Raft.WaitForFuture(p.raft.RemoveServer(id, 0, ChangeTimeout)); err != nil {
		return err
	}
	mm.cfg.Logger.Warn("a dead node was taken out of the cluster", "id", id, "silent for", p.timeSinceContact(string(id)).Round(time.Second))
	return nil
}
