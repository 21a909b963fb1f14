package leader

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/propose"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
)

// TransferConfig holds the dependencies of a Transfer.
type TransferConfig struct {
	Logger   hclog.Logger
	Raft     *localraft.Handle
	Info     *nodeinfo.Client
	Leader   *leadership.Tracker
	Proposer *propose.Proposer
	// AskToCampaign is rafttransport.Transport.AskToCampaign.
	AskToCampaign func(context.Context, raft.Server) error
	// AskToTakeOver is slowleader.Monitor.AskToTakeOver.
	AskToTakeOver func(ctx context.Context, s raft.Server, term uint64) error
	// Stamp records the present time in the log.
	Stamp func(context.Context)
}

// Transfer hands leadership over to another voter. It is safe for concurrent use.
type Transfer struct {
	cfg  TransferConfig
	turn sync.Mutex // orders concurrent transfers
	mu   sync.Mutex // see RestoreLock
}

// NewTransfer returns a Transfer.
func NewTransfer(cfg TransferConfig) *Transfer { return &Transfer{cfg: cfg} }

// RestoreLock returns the mutex that keeps transfers and restores apart. A transfer fails while a
// restore holds it. A restore that takes longer than expected releases it early.
func (lt *Transfer) RestoreLock() *sync.Mutex { return &lt.mu }

const (
	// takeoverPause is how long a slow leader waits for its entries in flight.
	takeoverPause = 50 * time.Millisecond
	// takeoverTimeout is how long a slow leader waits for the result of the election that it has caused.
	takeoverTimeout = 10 * time.Second
	// firstContactTime is how long the former leader then regards its successor as the leader without
	// having received a message from it.
	firstContactTime = 5 * time.Second
)

func notTransferred(format string, args ...any) error {
	return rpc.RefusedError("leadership was not transferred: " + fmt.Sprintf(format, args...))
}

// ToBest makes the healthiest other voter the leader. Requests wait meanwhile.
func (lt *Transfer) ToBest(ctx context.Context) error {
	return lt.To(ctx, "")
}

// To makes the voter id the leader, or any voter if id is empty. It also succeeds if the
// leadership ends for another reason meanwhile.
func (lt *Transfer) To(ctx context.Context, id raft.ServerID) error {
	term := lt.cfg.Raft.CurrentTerm()
	if !lt.cfg.Raft.LeadsInTerm(term) {
		return rpc.ErrNotLeader
	}
	lt.turn.Lock()
	defer lt.turn.Unlock()
	if !lt.cfg.Raft.LeadsInTerm(term) {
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
		id = to.ID
		err = lt.handOver(ctx, term, to)
	}
	if err != nil && lt.cfg.Raft.LeadsInTerm(term) {
		return err
	}
	// The caller must no longer see this node as the leader.
	lt.cfg.Leader.Update(lt.cfg.Raft.Get(), time.Now())
	lt.cfg.Logger.Info("another node is now the leader", "id", id, "took", time.Since(begin))
	return nil
}

// handOver pauses the proposer, lets the successor catch up, and asks it to campaign.
//
// It does not use Raft's own leadership transfer, for two reasons. That transfer needs Raft's main
// loop, which a slow disk blocks. And two failed transfers in one term can leave a leader that
// refuses writes forever (hashicorp/raft #696).
func (lt *Transfer) handOver(ctx context.Context, term uint64, to successor) error {
	timeout := lt.cfg.Raft.Scale(localraft.ElectionTimeout)
	// If the entries in flight do not finish, their senders repeat them at the next leader.
	resume := lt.cfg.Proposer.PauseWithin(ctx, time.After(timeout/2+2*to.delay))
	defer resume()
	patience := timeout + 4*to.delay
	var last nodeinfo.Info
	deposed := func(in nodeinfo.Info) bool {
		last = in
		return in.LastTerm > term
	}
	canTakeOver := func(in nodeinfo.Info) bool {
		return in.IneligibleReason == "" && in.LastIndex >= lt.cfg.Raft.LastIndex()
	}
	deposedOrReady := func(in nodeinfo.Info) bool { return deposed(in) || canTakeOver(in) }
	if !lt.pollSuccessor(ctx, term, to, patience, deposedOrReady) {
		return notTransferred("%s has not replicated all %d log entries", to.ID, lt.cfg.Raft.LastIndex())
	}
	// Another node may have won an election that this node's stalled Raft has missed. The request to
	// campaign carries no term, so it would depose that winner.
	if deposed(last) {
		lt.cfg.Raft.EndTerm(lt.successionOf(term, last))
		return nil
	}
	asking, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if lt.cfg.AskToCampaign(asking, to.Server) != nil {
		resume() // the request may have arrived nevertheless
	}
	if !lt.pollSuccessor(ctx, term, to, 2*patience, deposed) {
		return notTransferred("%s has not won an election in time", to.ID)
	}
	lt.cfg.Raft.EndTerm(lt.successionOf(term, last))
	return nil
}

// awaitTakeover asks the voter id to take over, and waits until it has won an election. A slow
// leader uses it instead of handOver, after that voter has answered a survey of package slowleader.
func (lt *Transfer) awaitTakeover(ctx context.Context, term uint64, id raft.ServerID) error {
	to, found := localraft.FindServer(lt.cfg.Raft.Get(), id)
	if !found || to.Suffrage != raft.Voter {
		return notTransferred("%s is no longer a voter", id)
	}
	resume := lt.cfg.Proposer.PauseWithin(ctx, time.After(lt.cfg.Raft.Scale(takeoverPause)))
	defer resume()
	// The election can end ctx before the response arrives.
	if err := lt.cfg.AskToTakeOver(ctx, to, term); err != nil && lt.cfg.Raft.LeadsInTerm(term) {
		return notTransferred("%s has not taken over: %v", id, err)
	}
	var last nodeinfo.Info
	deposed := func(in nodeinfo.Info) bool {
		last = in
		return in.LastTerm > term
	}
	s := localraft.Succession{Ended: term, Leader: to, Term: term + 1}
	if lt.pollSuccessor(ctx, term, successor{Server: to}, lt.cfg.Raft.Scale(takeoverTimeout), deposed) {
		s = lt.successionOf(term, last)
	} else if lt.cfg.Raft.LeadsInTerm(term) {
		return notTransferred("%s has not won an election in time", id)
	}
	s.ExpectedUntil = time.Now().Add(lt.cfg.Raft.Scale(firstContactTime))
	lt.cfg.Raft.EndTerm(s)
	return nil
}

// successionOf describes which leader has succeeded this node after term. in is the report of a
// voter whose log has an entry of a later term.
func (lt *Transfer) successionOf(term uint64, in nodeinfo.Info) localraft.Succession {
	s := localraft.Succession{Ended: term, Term: in.LastTerm}
	voters, _ := lt.cfg.Raft.OtherVoters()
	if i := slices.IndexFunc(voters, func(v raft.Server) bool { return string(v.Address) == in.Leader }); i >= 0 {
		s.Leader = voters[i]
	}
	return s
}

// pollSuccessor reports whether the successor meets a condition within the timeout. It gives up when
// this node no longer leads in term.
func (lt *Transfer) pollSuccessor(
	ctx context.Context, term uint64, to successor, timeout time.Duration, met func(nodeinfo.Info) bool,
) bool {
	end := time.Now().Add(timeout)
	for pause := time.Millisecond; ctx.Err() == nil && lt.cfg.Raft.LeadsInTerm(term); pause += pause / 4 {
		if in, err := lt.cfg.Info.Fetch(ctx, string(to.ID), string(to.Address)); err == nil && met(in) {
			return lt.cfg.Raft.LeadsInTerm(term)
		}
		if time.Now().After(end) {
			break
		}
		task.Sleep(ctx, pause)
	}
	return false
}

// ServeStepDown answers rpc.CallStepDown.
func (lt *Transfer) ServeStepDown(ctx context.Context, _ []byte) ([]byte, error) {
	return nil, lt.ToBest(ctx)
}

// transferTimeout bounds Yield.
const transferTimeout = 3 * time.Second

// Yield transfers leadership if this node leads and another voter can take over. It only logs a failure.
func (lt *Transfer) Yield(ctx context.Context) {
	r, err := lt.cfg.Raft.Leading()
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lt.cfg.Raft.Scale(transferTimeout))
	defer cancel()
	if localraft.CountVoters(r) < 2 {
		lt.cfg.Stamp(ctx) // no successor will record the time with its first entry
		return
	}
	if err := lt.ToBest(ctx); err != nil {
		lt.cfg.Logger.Warn("failed to transfer leadership", "error", err)
		return
	}
	lt.cfg.Logger.Info("transferred leadership")
}
