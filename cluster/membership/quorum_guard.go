package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// Raft uses a new configuration before it is committed. If no majority of the new voters answers,
// the cluster stops and cannot take the change back. Every change of the voters therefore probes
// the new voters first. The reports of Monitor are no evidence, because they can be seconds old.

// voterChange is a way to change the set of voters. Its value completes the text of a refusal:
// "node X stays a member".
type voterChange string

const (
	removal   voterChange = "a member"
	demotion  voterChange = "a voter"
	promotion voterChange = "a non-voter"
)

// changeVoters applies a change to the server id, unless checkQuorum refuses it. The caller holds
// changeMu.
func (svc *Service) changeVoters(ctx context.Context, r *raft.Raft, change voterChange, id raft.ServerID) error {
	if err := svc.checkQuorum(ctx, r, change, id); err != nil {
		return err
	}
	return svc.applyChange(r, change, id)
}

// takeVote removes or demotes a node on the leader's own initiative, without giving its vote to
// another node. Unlike changeVoters, it first calls rememberVoters. The caller holds changeMu.
func (svc *Service) takeVote(ctx context.Context, r *raft.Raft, change voterChange, id raft.ServerID) error {
	if err := svc.rememberVoters(ctx, r, id); err != nil {
		return err
	}
	return svc.changeVoters(ctx, r, change, id)
}

// applyChange applies a change that checkQuorum has accepted.
func (svc *Service) applyChange(r *raft.Raft, change voterChange, id raft.ServerID) error {
	var future raft.Future
	switch s, known := localraft.FindServer(r, id); {
	case !known:
		return nil
	case change == removal:
		future = r.RemoveServer(id, 0, ChangeTimeout)
	case change == demotion:
		future = r.DemoteVoter(id, 0, ChangeTimeout)
	default:
		future = r.AddVoter(id, s.Address, 0, ChangeTimeout)
	}
	return membershipError(svc.cfg.Raft.WaitForFuture(future))
}

// checkQuorum returns an rpc.RefusedError unless a majority of the voters that result from a change
// answers now. It accepts a change that leaves the voters as they are.
func (svc *Service) checkQuorum(ctx context.Context, r *raft.Raft, change voterChange, id raft.ServerID) error {
	server, known := localraft.FindServer(r, id)
	votesNow := server.Suffrage == raft.Voter
	votesAfterwards := change == promotion
	if !known || votesNow == votesAfterwards {
		return nil
	}
	servers := slices.Clone(r.GetConfiguration().Configuration().Servers)
	voters := slices.DeleteFunc(servers, func(s raft.Server) bool {
		if s.ID == id {
			return !votesAfterwards
		}
		return s.Suffrage != raft.Voter
	})
	if len(voters) == 0 {
		return rpc.RefusedError(fmt.Sprintf("node %s stays %s: it is the last voter. "+
			"First add or promote another node, and wait until it votes", id, change))
	}
	var answering int
	var missing []probeResult
	for p := range svc.probeAll(ctx, voters) {
		if p.err == nil && p.id != id { // the node to promote may be behind: the autopilot waits for it
			p.err = checkCanVote(&p.info)
		}
		if p.err != nil {
			missing = append(missing, p)
			continue
		}
		answering++
		if answering > len(voters)/2 {
			return nil
		}
	}
	if ctx.Err() != nil { // the probes were cut short, so they prove nothing
		return rpc.ErrBusy
	}
	return rpc.RefusedError(fmt.Sprintf("node %s stays %s: only %d of the %d resulting voters can vote, "+
		"which is no majority. %s", id, change, answering, len(voters), adviceFor(missing)))
}

// checkCanVote returns an error if a voter's report shows that it cannot count towards a quorum.
func checkCanVote(in *nodeinfo.Info) error {
	switch {
	case in.MayNotVote:
		return errors.New("has not caught up")
	case in.Problem.Cause == fsm.CauseDiskFailed:
		return errors.New("cannot write its log")
	}
	return nil
}

// adviceFor names the voters that are missing from a quorum, and the step to take first.
func adviceFor(missing []probeResult) string {
	slices.SortFunc(missing, func(a, b probeResult) int { return strings.Compare(string(a.id), string(b.id)) })
	var advice strings.Builder
	for _, p := range missing {
		fmt.Fprintf(&advice, "Node %s %v. ", p.id, p.err)
	}
	fmt.Fprintf(&advice, "First bring each such node back, or remove it if it is gone for good: "+
		"`grove operator raft remove-peer %s`", missing[0].id)
	return advice.String()
}
