package leader

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/internal/guard"
	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
)

const (
	// leaderProbeTimeout bounds one attempt to connect to the leader, and one request to a voter. For
	// a distant node, peernet.Network.ConnectTime is added.
	leaderProbeTimeout = 200 * time.Millisecond
	// A dying process closes its sockets one by one, and the followers may still be storing its last
	// entries. The check therefore follows a pause, and is repeated.
	leaderProbePause  = 5 * time.Millisecond
	leaderProbeRounds = 4
)

// DeathWatchConfig holds the dependencies of a DeathWatch.
type DeathWatchConfig struct {
	Logger hclog.Logger
	Raft   *localraft.Handle
	Peers  *peernet.Network
	Guards *guard.Set
}

// DeathWatch starts an election as soon as the leader's process has ended, without waiting for
// Raft's heartbeat timeout.
//
// The evidence is that the leader's host refuses connections to the cluster port. A leader that is
// slow, paused or cut off never causes that. A majority of the voters must see it, so one member's
// firewall cannot depose a leader. Of these voters, only the one with the newest log campaigns.
// In every other case the timeout applies.
type DeathWatch struct{ cfg DeathWatchConfig }

// NewDeathWatch returns a DeathWatch.
func NewDeathWatch(cfg DeathWatchConfig) *DeathWatch { return &DeathWatch{cfg: cfg} }

// leaderDeathReport is a voter's answer to rpc.CallLeaderDied.
type leaderDeathReport struct {
	// Term is the term whose leader refuses connections, and 0 if the leader does not.
	Term      uint64           `json:"term"`
	LogEnd    raftlog.Position `json:"log_end"`
	Candidate bool             `json:"candidate"` // the voter may campaign
}

// Run probes the leader whenever a Raft connection to this node has closed or the leader has
// refused a call, until ctx ends. A refused call reveals a leader that still sends heartbeats, but
// serves no follower. campaign starts an election unless the term has passed.
func (w *DeathWatch) Run(ctx context.Context, campaign func(ctx context.Context, term uint64)) {
	for {
		select {
		case <-w.cfg.Peers.Port.RaftConnectionClosed():
		case id := <-w.cfg.Peers.RPC.Refused():
			if !w.isLeader(id) {
				continue
			}
		case <-ctx.Done():
			return
		}
		for round := range leaderProbeRounds {
			task.Sleep(ctx, leaderProbePause<<round)
			own, leaderAnswers := w.probeLeader()
			if leaderAnswers {
				break
			}
			if own.Term != 0 && own.Candidate && w.isSuccessor(ctx, own) {
				w.cfg.Logger.Warn("the leader refuses connections: starting an election", "term", own.Term)
				campaign(ctx, own.Term)
				break
			}
		}
	}
}

func (w *DeathWatch) isLeader(id raft.ServerID) bool {
	r := w.cfg.Raft.Get()
	if r == nil {
		return false
	}
	_, leader := r.LeaderWithID()
	return leader == id
}

// probeLeader tries to connect to the leader, unless this node leads or knows no leader. The report
// is empty unless the connection is refused. answers is true if the leader accepts the connection,
// or if this node leads.
func (w *DeathWatch) probeLeader() (report leaderDeathReport, answers bool) {
	r := w.cfg.Raft.Get()
	if r == nil {
		return report, false
	}
	term := r.CurrentTerm()
	addr, id := r.LeaderWithID()
	if addr == "" || r.State() != raft.Follower {
		return report, addr != ""
	}
	timeout := leaderProbeTimeout + w.cfg.Peers.ConnectTime(addr)
	conn, err := w.cfg.Peers.Port.Dial(peertls.ProtoCalls, raft.Server{ID: id, Address: addr}, timeout)
	if err == nil {
		conn.Close()
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return report, err == nil
	}
	self, _ := localraft.FindServer(r, raft.ServerID(w.cfg.Raft.ID()))
	end := raftlog.Position{Term: localraft.LastLogTerm(r), Index: r.LastIndex()}
	isVoter := self.ID != "" && self.Suffrage == raft.Voter
	mayCampaign := isVoter && w.cfg.Guards.CheckCampaign() == nil && w.cfg.Guards.CheckCandidate(end) == nil
	return leaderDeathReport{Term: term, LogEnd: end, Candidate: mayCampaign}, false
}

// ServeReport answers rpc.CallLeaderDied.
func (w *DeathWatch) ServeReport(context.Context, []byte) ([]byte, error) {
	report, _ := w.probeLeader()
	return json.Marshal(report)
}

// isSuccessor reports whether a majority of the voters confirms the leader's death, and none of the
// confirming voters is a better candidate than this node. Between equal logs, the smaller ID wins.
func (w *DeathWatch) isSuccessor(ctx context.Context, own leaderDeathReport) bool {
	others, need := w.cfg.Raft.OtherVoters()
	reports := make([]leaderDeathReport, len(others))
	var asking sync.WaitGroup
	for i, s := range others {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, leaderProbeTimeout+w.cfg.Peers.ConnectTime(s.Address))
			defer cancel()
			// Earlier releases refuse the call, and so confirm nothing.
			out, err := w.cfg.Peers.RPC.Call(ctx, s, rpc.CallLeaderDied, nil)
			if err != nil || json.Unmarshal(out, &reports[i]) != nil {
				reports[i] = leaderDeathReport{}
			}
		})
	}
	asking.Wait()
	for i, theirs := range reports {
		if theirs.Term != own.Term {
			continue
		}
		winsTie := own.LogEnd == theirs.LogEnd && theirs.Candidate && string(others[i].ID) < w.cfg.Raft.ID()
		if own.LogEnd.Behind(theirs.LogEnd) || winsTie {
			return false
		}
		need--
	}
	return need <= 0
}
