package membership

import (
	"context"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// staysNonVoter reports whether the autopilot must not promote the node that sent a report.
func (svc *Service) staysNonVoter(in *nodeinfo.Info) bool {
	var chosen fsm.Suffrage
	svc.cfg.Replica.View(func(m *fsm.Machine) { chosen = m.Membership().Suffrage(in.Member.ID) })
	return chosen == fsm.NonVoter || chosen != fsm.Voter && in.NonVoter
}

// ServePromote allows the autopilot to promote the node with the ID in arg.
func (svc *Service) ServePromote(ctx context.Context, arg []byte) ([]byte, error) {
	return nil, svc.changeSuffrage(ctx, raft.ServerID(arg), fsm.Voter)
}

// ServeDemote takes the vote from the node with the ID in arg.
func (svc *Service) ServeDemote(ctx context.Context, arg []byte) ([]byte, error) {
	return nil, svc.changeSuffrage(ctx, raft.ServerID(arg), fsm.NonVoter)
}

// changeSuffrage replicates the decision before a demotion, which the next leader would otherwise undo.
func (svc *Service) changeSuffrage(ctx context.Context, id raft.ServerID, to fsm.Suffrage) error {
	if _, err := svc.cfg.Leader.WaitUntilReady(ctx); err != nil {
		return err
	}
	r, err := svc.cfg.Raft.Leading()
	if err != nil {
		return err
	}
	svc.changeMu.Lock()
	defer svc.changeMu.Unlock()
	s, ok := localraft.FindServer(r, id)
	if !ok {
		return rpc.RefusedError(fmt.Sprintf("no node %q in the raft configuration", id))
	}
	losesVote := to == fsm.NonVoter && s.Suffrage == raft.Voter
	if losesVote {
		if err := svc.checkDemotion(ctx, r, id); err != nil {
			return err
		}
	}
	result, err := svc.cfg.Proposer.Apply(ctx, &fsm.PutSuffrage{Node: string(id), Suffrage: to})
	switch {
	case result.Err() != nil:
		return rpc.RefusedError(result.Err().Error())
	case err != nil || !losesVote:
		return err
	}
	svc.cfg.Logger.Info("demoting a node to non-voter at an operator's request", "id", id)
	return membershipError(svc.cfg.Raft.WaitForFuture(r.DemoteVoter(id, 0, ChangeTimeout)))
}

// checkDemotion refuses to demote the leader, or a voter that the cluster needs. Raft uses a new
// configuration before it is committed, so a cluster whose other voters are down could not undo it.
func (svc *Service) checkDemotion(ctx context.Context, r *raft.Raft, id raft.ServerID) error {
	if string(id) == svc.cfg.Raft.ID() {
		return rpc.RefusedError(fmt.Sprintf("node %s is the leader: run `grove operator step-down` first", id))
	}
	var remaining, answering, minQuorum uint64
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.Suffrage != raft.Voter || s.ID == id {
			continue
		}
		remaining++
		in, err := svc.cfg.Info.Fetch(ctx, string(s.ID), string(s.Address))
		if err == nil && in.Member.ID == string(s.ID) && !in.MayNotVote {
			answering++
		}
	}
	svc.cfg.Replica.View(func(m *fsm.Machine) { minQuorum = m.Membership().Autopilot().MinQuorum })
	switch {
	case remaining < minQuorum:
		return rpc.RefusedError(fmt.Sprintf("node %s stays a voter: %d would remain, and min_quorum is %d",
			id, remaining, minQuorum))
	case answering <= remaining/2:
		return rpc.RefusedError(fmt.Sprintf("node %s stays a voter: only %d of the other %d voters can vote, "+
			"which is no majority", id, answering, remaining))
	}
	return nil
}
