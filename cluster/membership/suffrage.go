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
	switch svc.suffrageOf(in.Member.ID) { // an operator's decision overrides the node's configuration
	case fsm.NonVoter:
		return true
	case fsm.Voter:
		return false
	}
	return in.NonVoter
}

// suffrageOf returns an operator's decision about a node, or 0.
func (svc *Service) suffrageOf(id string) (chosen fsm.Suffrage) {
	svc.cfg.Replica.View(func(m *fsm.Machine) { chosen = m.Membership().Suffrage(id) })
	return chosen
}

// ServePromote allows the autopilot to promote the node with the ID in arg.
func (svc *Service) ServePromote(ctx context.Context, arg []byte) ([]byte, error) {
	return nil, svc.changeSuffrage(ctx, raft.ServerID(arg), fsm.Voter)
}

// ServeDemote takes the vote from the node with the ID in arg.
func (svc *Service) ServeDemote(ctx context.Context, arg []byte) ([]byte, error) {
	return nil, svc.changeSuffrage(ctx, raft.ServerID(arg), fsm.NonVoter)
}

// changeSuffrage records an operator's decision about a node's vote, and demotes the node if
// necessary. The decision is replicated first, or the next leader would promote the node again.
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
	switch {
	case losesVote:
		err = svc.checkDemotion(ctx, r, id)
	case to == fsm.Voter && s.Suffrage != raft.Voter:
		err = svc.checkPromotion(ctx, r, id)
	}
	if err != nil {
		return err
	}
	result, err := svc.cfg.Proposer.Apply(ctx, &fsm.PutSuffrage{Node: string(id), Suffrage: to})
	switch {
	case result.Err() != nil:
		return rpc.RefusedError(result.Err().Error())
	case err != nil:
		return err
	case to == fsm.Voter:
		svc.cfg.Logger.Info("a node may now become a voter at an operator's request", "id", id)
	}
	if !losesVote {
		return nil
	}
	svc.cfg.Logger.Info("demoting a node to non-voter at an operator's request", "id", id)
	// A second check could refuse a demotion whose decision is already replicated.
	return svc.applyChange(r, demotion, id)
}

// checkPromotion refuses a promotion that would cost the quorum. It also refuses to promote a spare
// of a redundancy zone, because the zones decide when a spare votes. That second refusal does not
// apply if an operator has already decided about the node's vote, so a request can be repeated.
func (svc *Service) checkPromotion(ctx context.Context, r *raft.Raft, id raft.ServerID) error {
	reported, _ := svc.reports.get(string(id))
	in := &reported.info
	isSpare := svc.followsZones(in) && !in.NonVoter
	if isSpare && svc.suffrageOf(string(id)) == 0 {
		return rpc.RefusedError(fmt.Sprintf("node %s is a spare of the redundancy zone %q, and the autopilot decides "+
			"when it votes. For more voters, raise min_quorum", id, in.Member.Zone))
	}
	return svc.checkQuorum(ctx, r, promotion, id)
}

// checkDemotion refuses to demote the leader, or a voter that the cluster needs.
func (svc *Service) checkDemotion(ctx context.Context, r *raft.Raft, id raft.ServerID) error {
	if err := svc.checkQuorum(ctx, r, demotion, id); err != nil {
		return err
	}
	remaining := uint64(localraft.CountVoters(r) - 1)
	minQuorum := svc.settings().MinQuorum
	switch {
	case string(id) == svc.cfg.Raft.ID():
		return rpc.RefusedError(fmt.Sprintf("node %s is the leader: run `grove operator step-down` first", id))
	case remaining < minQuorum:
		return rpc.RefusedError(fmt.Sprintf("node %s stays a voter: %d would remain, and min_quorum is %d",
			id, remaining, minQuorum))
	}
	return nil
}
