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
func (svc *Service) ServeRemove(ctx context.Context, arg []byte) ([]byte, error) {
	if _, err := svc.cfg.Leader.WaitUntilReady(ctx); err != nil {
		return nil, err
	}
	r, err := svc.cfg.Raft.Leading()
	if err != nil {
		return nil, err
	}
	id := string(arg)
	svc.changeMu.Lock()
	defer svc.changeMu.Unlock()
	if err := svc.removeForGood(ctx, r, id); err != nil {
		return nil, err
	}
	svc.cfg.Logger.Info("a node was removed", "id", id)
	if id == svc.cfg.Raft.ID() {
		return nil, nil // the next leader updates the member list
	}
	forget := &fsm.AnnounceMember{Member: fsm.Member{ID: id}, Removed: true}
	if _, err := svc.cfg.Proposer.Apply(ctx, forget); err != nil {
		svc.cfg.Logger.Debug("failed to remove a node from the member list, will retry", "id", id, "error", err)
	}
	return nil, nil
}

// ServeLeave removes the calling node if enough voters remain.
func (svc *Service) ServeLeave(ctx context.Context, arg []byte) ([]byte, error) {
	id := string(arg)
	if from := rpc.CallerOf(ctx); from != "" && from != id {
		return nil, rpc.RefusedError(fmt.Sprintf("node %s may not request the removal of node %s", from, id))
	}
	if _, err := svc.cfg.Leader.WaitUntilReady(ctx); err != nil {
		return nil, err
	}
	r, err := svc.cfg.Raft.Leading()
	if err != nil {
		return nil, err
	}
	svc.changeMu.Lock()
	defer svc.changeMu.Unlock()
	least := max(minVotersAfterLeave, int(svc.settings().MinQuorum))
	s, ok := localraft.FindServer(r, raft.ServerID(id))
	isVoter := ok && s.Suffrage == raft.Voter
	voters := localraft.CountVoters(r)
	if isVoter && voters <= least {
		return nil, rpc.RefusedError(
			fmt.Sprintf("node %s stays a member: the cluster has %d voters, and needs at least %d", id, voters, least))
	}
	if err := svc.removeForGood(ctx, r, id); err != nil {
		return nil, err
	}
	svc.cfg.Logger.Info("a node has left", "id", id)
	return nil, nil
}

// removeForGood removes a node so that it cannot return with its data, even if it was cleaned up before.
// The caller holds changeMu.
func (svc *Service) removeForGood(ctx context.Context, r *raft.Raft, id string) error {
	if record := svc.recordOf(id); record.CleanedUp {
		record.CleanedUp = false
		if err := svc.announce(ctx, record); err != nil {
			return err
		}
	}
	return svc.changeVoters(ctx, r, removal, raft.ServerID(id))
}

// MayReturn reports whether a node may rejoin with its data: the cleanup of dead servers has
// removed it, and no other incarnation is recorded for its ID.
func (svc *Service) MayReturn(id, incarnation string) bool {
	known := svc.IncarnationOf(id)
	sameData := known == incarnation || known == ""
	return svc.recordOf(id).CleanedUp && !svc.cfg.Raft.HasServer(id) && sameData
}

// RemoveDeadServer removes a server that p considers dead, if enough voters remain and the server
// still does not answer. A majority must confirm the leader first, because all servers look dead to
// a partitioned leader.
//
// A dead server cannot be told from one behind a cut link, so its record stays, with the mark
// CleanedUp, which lets it return. The mark is replicated before the removal, because the next
// leader drops the unmarked records of former members.
func (svc *Service) RemoveDeadServer(p *Autopilot, id raft.ServerID) error {
	svc.changeMu.Lock()
	defer svc.changeMu.Unlock()
	if err := svc.cfg.ConfirmLeadership(); err != nil {
		return fmt.Errorf("no majority answers: %w", err)
	}
	a := svc.settings()
	s, ok := localraft.FindServer(p.raft, id)
	switch {
	case !ok || svc.autopilot.Load() != p:
		return nil
	case !a.CleanupDeadServers || p.timeSinceContact(string(id)) <= a.DeadServerLastContactThreshold:
		return nil
	case s.Suffrage == raft.Voter && localraft.CountVoters(p.raft) <= int(a.MinQuorum):
		return fmt.Errorf("the cluster has %d voters, and min_quorum is %d", localraft.CountVoters(p.raft), a.MinQuorum)
	}
	ctx := svc.cfg.Tasks.Context()
	if svc.probe(ctx, s).err == nil {
		return nil // the server or the leader was only busy
	}
	if err := svc.checkQuorum(ctx, p.raft, removal, id); err != nil {
		return err
	}
	record := svc.recordOf(string(id))
	record.ID = string(id) // the node may have had no record
	record.CleanedUp = true
	if err := svc.announce(ctx, record); err != nil {
		return err
	}
	if err := svc.takeVote(ctx, p.raft, removal, id); err != nil {
		return err
	}
	svc.cfg.Logger.Warn("removed a dead node from the cluster", "id", id, "may_return", svc.recordOf(string(id)).CleanedUp,
		"silent for", p.timeSinceContact(string(id)).Round(time.Second))
	return nil
}
