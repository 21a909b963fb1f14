package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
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
	peers    *peerNetwork
	raft     *localraft.Handle
	leader   *leadership.Tracker
	proposer *propose.Proposer
	// askToCampaign is rafttransport.Transport.AskToCampaign.
	askToCampaign func(context.Context, raft.Server) error
	// askToTakeOver is slowleader.Monitor.AskToTakeOver.
	askToTakeOver func(ctx context.Context, s raft.Server, term uint64) error

	turn sync.Mutex // orders concurrent transfers
	mu   sync.Mutex // held during a transfer, and by a restore that is not overdue
}

const (
	// probeAttempts is how often the voters are asked if none that can lead answers in time.
	probeAttempts = 3
	// delayStep is the precision with which the speed of successors is compared.
	delayStep = 25 * time.Millisecond
	// maxSuccessorDelay limits how much longer a transfer waits for a slow successor.
	maxSuccessorDelay = time.Second
	// takeoverPause is how long a slow leader waits for its entries in flight.
	takeoverPause = 50 * time.Millisecond
	// takeoverTimeout is how long a slow leader waits for the result of the election that it has caused.
	takeoverTimeout = 10 * time.Second
	// firstContactTime is for how long it then follows its successor without a message from it.
	firstContactTime = 5 * time.Second
)

// successor is a voter that may take over.
type successor struct {
	raft.Server
	info  nodeinfo.Info
	delay time.Duration // of a round trip and a sync
	late  bool          // it has not answered in time
}

func notTransferred(format string, args ...any) error {
	return rpc.RefusedError("leadership was not transferred: " + fmt.Sprintf(format, args...))
}

// transferLeadership makes the healthiest other voter the leader. Requests wait meanwhile.
func (lt *leaderTransfer) transferLeadership(ctx context.Context) error {
	return lt.transferTo(ctx, "")
}

// transferTo makes the voter id the leader, or any voter if id is empty. It also succeeds if the
// leadership ends for another reason meanwhile.
func (lt *leaderTransfer) transferTo(ctx context.Context, id raft.ServerID) error {
	term := lt.raft.CurrentTerm()
	if !lt.raft.LeadsInTerm(term) {
		return rpc.ErrNotLeader
	}
	lt.turn.Lock()
	defer lt.turn.Unlock()
	if !lt.raft.LeadsInTerm(term) {
		return nil
	}
	if !lt.mu.TryLock() {
		return notTransferred("a restore is in progress")
	}
	defer lt.mu.Unlock()
	begin := time.Now()
	var err error
	if id != "" {
		err = lt.awaitTakeover(ctx, term, id)
	} else {
		var to successor
		if to, err = lt.selectSuccessor(ctx); err != nil {
			return err
		}
		id, err = to.ID, lt.handOver(ctx, term, to)
	}
	if err != nil && lt.raft.LeadsInTerm(term) {
		return err
	}
	// The caller must no longer see this node as the leader.
	lt.leader.Update(lt.raft.Get(), time.Now())
	lt.cfg.Logger.Info("another node is now the leader", "id", id, "took", time.Since(begin))
	return nil
}

// handOver pauses the proposer, lets the successor catch up, and asks it to campaign.
//
// It does not use Raft's own transfer. That one needs the main loop, which a slow disk blocks, and two
// failures in one term can leave a leader that refuses writes forever (hashicorp/raft #696).
func (lt *leaderTransfer) handOver(ctx context.Context, term uint64, to successor) error {
	timeout := lt.raft.Scale(localraft.ElectionTimeout)
	// If the entries in flight do not finish, their senders repeat them at the next leader.
	resume := lt.proposer.PauseWithin(ctx, time.After(timeout/2+2*to.delay))
	defer resume()
	patience := timeout + 4*to.delay
	var last nodeinfo.Info
	deposed := func(in nodeinfo.Info) bool { last = in; return in.LastTerm > term }
	if !lt.pollSuccessor(ctx, term, to, patience, func(in nodeinfo.Info) bool {
		return deposed(in) || in.IneligibleReason == "" && in.LastIndex >= lt.raft.LastIndex()
	}) {
		return notTransferred("%s has not replicated all %d log entries", to.ID, lt.raft.LastIndex())
	}
	// A stalled Raft misses elections. The request to campaign has no term, and would depose the winner.
	if deposed(last) {
		lt.raft.EndTerm(lt.successionOf(term, last))
		return nil
	}
	asking, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if lt.askToCampaign(asking, to.Server) != nil {
		resume() // the request may have arrived nevertheless
	}
	if !lt.pollSuccessor(ctx, term, to, 2*patience, deposed) {
		return notTransferred("%s has not won an election in time", to.ID)
	}
	lt.raft.EndTerm(lt.successionOf(term, last))
	return nil
}

// awaitTakeover replaces handOver for a slow leader, whose successor has just answered a survey.
func (lt *leaderTransfer) awaitTakeover(ctx context.Context, term uint64, id raft.ServerID) error {
	to, found := localraft.FindServer(lt.raft.Get(), id)
	if !found || to.Suffrage != raft.Voter {
		return notTransferred("%s is no longer a voter", id)
	}
	resume := lt.proposer.PauseWithin(ctx, time.After(lt.raft.Scale(takeoverPause)))
	defer resume()
	// The election can end ctx before the response arrives.
	if err := lt.askToTakeOver(ctx, to, term); err != nil && lt.raft.LeadsInTerm(term) {
		return notTransferred("%s has not taken over: %v", id, err)
	}
	var last nodeinfo.Info
	deposed := func(in nodeinfo.Info) bool { last = in; return in.LastTerm > term }
	s := localraft.Succession{Ended: term, Leader: to, Term: term + 1}
	if lt.pollSuccessor(ctx, term, successor{Server: to}, lt.raft.Scale(takeoverTimeout), deposed) {
		s = lt.successionOf(term, last)
	} else if lt.raft.LeadsInTerm(term) {
		return notTransferred("%s has not won an election in time", id)
	}
	s.ExpectedUntil = time.Now().Add(lt.raft.Scale(firstContactTime))
	lt.raft.EndTerm(s)
	return nil
}

// successionOf names the leader that a voter reports, whose log has an entry of a later term.
func (lt *leaderTransfer) successionOf(term uint64, in nodeinfo.Info) localraft.Succession {
	s := localraft.Succession{Ended: term, Term: in.LastTerm}
	voters, _ := lt.raft.OtherVoters()
	if i := slices.IndexFunc(voters, func(v raft.Server) bool { return string(v.Address) == in.Leader }); i >= 0 {
		s.Leader = voters[i]
	}
	return s
}

// pollSuccessor reports whether the successor meets a condition within the timeout. It gives up when
// this node no longer leads in term.
func (lt *leaderTransfer) pollSuccessor(
	ctx context.Context, term uint64, to successor, timeout time.Duration, met func(nodeinfo.Info) bool,
) bool {
	end := time.Now().Add(timeout)
	for pause := time.Millisecond; ctx.Err() == nil && lt.raft.LeadsInTerm(term); pause += pause / 4 {
		if in, err := lt.peers.info.Fetch(ctx, string(to.ID), string(to.Address)); err == nil && met(in) {
			return lt.raft.LeadsInTerm(term)
		}
		if time.Now().After(end) {
			break
		}
		task.Sleep(ctx, pause)
	}
	return false
}

// compareSuccessors prefers a healthy voter, then a fast one, then the longest log. An unhealthy voter
// remains a choice, because the present leader may be the cause of its problem.
func compareSuccessors(a, b successor) int {
	switch sickA, sickB := a.info.Problem.Exists(), b.info.Problem.Exists(); {
	case sickA && !sickB:
		return 1
	case sickB && !sickA:
		return -1
	}
	return cmp.Or(cmp.Compare(a.delay/delayStep, b.delay/delayStep), cmp.Compare(b.info.LastIndex, a.info.LastIndex))
}

// inTurn orders voters by their IDs, beginning after self. If equally good voters take over in this
// order, repeated step-downs reach each of them. A fixed order would alternate between the first two.
func inTurn(voters []raft.Server, self raft.ServerID) []raft.Server {
	byID := func(a, b raft.Server) int { return cmp.Compare(a.ID, b.ID) }
	sorted := slices.SortedFunc(slices.Values(voters), byID)
	next, _ := slices.BinarySearchFunc(sorted, raft.Server{ID: self}, byID)
	return slices.Concat(sorted[next:], sorted[:next])
}

// selectSuccessor returns the best eligible voter.
func (lt *leaderTransfer) selectSuccessor(ctx context.Context) (successor, error) {
	voters, _ := lt.raft.OtherVoters()
	if len(voters) == 0 {
		return successor{}, notTransferred("this node is the only voter")
	}
	voters = inTurn(voters, raft.ServerID(lt.raft.ID()))
	probed := make([]successor, len(voters))
	for range probeAttempts {
		var probing sync.WaitGroup
		for i, s := range voters {
			probing.Go(func() { probed[i] = lt.probeCandidate(ctx, s) })
		}
		probing.Wait() // Fetch has a timeout
		slices.SortStableFunc(probed, compareSuccessors)
		if i := slices.IndexFunc(probed, func(s successor) bool { return s.info.IneligibleReason == "" }); i >= 0 {
			return probed[i], nil
		}
		if !slices.ContainsFunc(probed, func(s successor) bool { return s.late }) {
			break
		}
	}
	why := ""
	for _, s := range probed {
		why += fmt.Sprintf("; %s: %s", s.ID, s.info.IneligibleReason)
	}
	return successor{}, notTransferred("no other voter can lead%s", why)
}

// probeCandidate asks s for its report. An unreachable server is ineligible.
func (lt *leaderTransfer) probeCandidate(ctx context.Context, s raft.Server) successor {
	start := time.Now()
	in, err := lt.peers.info.Fetch(ctx, string(s.ID), string(s.Address))
	switch {
	case err != nil:
		in.IneligibleReason = fmt.Sprintf("does not answer (%v)", err)
	case in.Member.ID != string(s.ID):
		in.IneligibleReason = "does not answer (another node has its address)"
	}
	delay := time.Since(start) + max(in.Disk.Typical, in.Disk.Last, in.Disk.Pending)
	return successor{Server: s, info: in, delay: min(delay, lt.raft.Scale(maxSuccessorDelay)), late: isTimeout(err)}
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
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, n.raft.Scale(transferTimeout))
	defer cancel()
	if localraft.CountVoters(r) < 2 {
		n.stamp(ctx) // a successor would do so with its first entry
		return
	}
	if err := n.transfer.transferLeadership(ctx); err != nil {
		n.cfg.Logger.Warn("failed to transfer leadership", "error", err)
		return
	}
	n.cfg.Logger.Info("transferred leadership")
}
