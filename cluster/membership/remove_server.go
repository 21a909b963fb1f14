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
		return nil, nil // the next leader forgets it
	}
	if _, err := mm.cfg.Proposer.Apply(ctx, &fsm.AnnounceMember{Member: fsm.Member{ID: id}, Removed: true}); err != nil {
		mm.cfg.Logger.Debug("forgetting a member; the leader tries again", "id", id, "error", err)
	}
	return nil, nil
}

// ServeLeave takes out the node that asks for it.
func (mm *Manager) ServeLeave(ctx context.Context, arg []byte) ([]byte, error) {
	id := string(arg)
	if from := rpc.CallerOf(ctx); from != "" && from != id {
		return nil, rpc.RefusedError(fmt.Sprintf("node %s asks to take out node %s", from, id))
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
	mm.cfg.Replica.View(func(m *fsm.Machine) { least = max(least, int(m.Autopilot().MinQuorum)) })
	s, ok := localraft.FindServer(r, raft.ServerID(id))
	switch voters := localraft.CountVoters(r); {
	case !ok:
		return nil, nil
	case s.Suffrage == raft.Voter && voters <= least:
		return nil, rpc.RefusedError(fmt.Sprintf("node %s stays a member: %d voters are there, and %d must stay", id, voters, least))
	}
	if err := mm.cfg.Raft.WaitForFuture(r.RemoveServer(raft.ServerID(id), 0, ChangeTimeout)); err != nil {
		return nil, membershipError(err)
	}
	mm.cfg.Logger.Info("a node has left", "id", id)
	return nil, nil
}

// RemoveDeadServer takes a dead server out of the configuration, if that leaves enough voters, and
// it still says nothing. A majority of the voters must answer now: to a leader that was cut off,
// everybody else looks dead.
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
		return fmt.Errorf("%d voters are there, and min_quorum is %d", localraft.CountVoters(p.raft), a.MinQuorum)
	}
	if in, err := mm.cfg.Info.Fetch(mm.cfg.Tasks.Context(), string(id), string(s.Address)); err == nil && in.Member.ID == string(id) {
		return nil // it was not heard for a while, because one of the two was busy
	}
	if err := mm.cfg.Raft.WaitForFuture(p.raft.RemoveServer(id, 0, ChangeTimeout)); err != nil {
		return err
	}
	mm.cfg.Logger.Warn("a dead node was taken out of the cluster", "id", id, "silent for", p.timeSinceContact(string(id)).Round(time.Second))
	return nil
}
