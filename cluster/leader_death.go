package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
)

const (
	// leaderProbeTimeout bounds one attempt to connect to the leader, and a question to a voter. The time
	// that their distance needs is added.
	leaderProbeTimeout = 200 * time.Millisecond
	// A dying process closes its sockets one by one, and the followers may still be storing its last
	// entries. The check therefore follows a pause, and is repeated.
	leaderProbePause  = 5 * time.Millisecond
	leaderProbeRounds = 4
)

// leaderDeathWatch starts an election as soon as the leader's process has ended, without Raft's
// heartbeat timeout.
//
// The evidence is that the leader's host refuses connections to the cluster port. A leader that is
// slow, paused or cut off never causes that. A majority of the voters must see it, so one member's
// firewall cannot depose a leader. Of these voters, only the one with the newest log campaigns.
// In every other case the timeout applies.
type leaderDeathWatch struct {
	log   hclog.Logger
	peers *peerNetwork
	raft  *localraft.Handle
	votes *voteGuard
}

// leaderDeathReport is a voter's answer to rpc.CallLeaderDied.
type leaderDeathReport struct {
	// Term is the term whose leader refuses connections, and 0 if the leader does not.
	Term      uint64           `json:"term"`
	LogEnd    raftlog.Position `json:"log_end"`
	Candidate bool             `json:"candidate"` // the voter may campaign
}

// run checks the leader whenever a Raft connection to this node has closed or the leader has refused a
// call, until ctx ends. The latter finds a leader that still sends heartbeats, but serves no follower.
// campaign starts an election unless the term has passed.
func (w *leaderDeathWatch) run(ctx context.Context, campaign func(ctx context.Context, term uint64)) {
	for {
		select {
		case <-w.peers.port.RaftConnectionClosed():
		case id := <-w.peers.rpc.Refused():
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
				w.log.Warn("the leader refuses connections: starting an election", "term", own.Term)
				campaign(ctx, own.Term)
				break
			}
		}
	}
}

func (w *leaderDeathWatch) isLeader(id raft.ServerID) bool {
	r := w.raft.Get()
	if r == nil {
		return false
	}
	_, leader := r.LeaderWithID()
	return leader == id
}

// probeLeader tries to connect to the leader, unless this node leads or knows none.
func (w *leaderDeathWatch) probeLeader() (report leaderDeathReport, answers bool) {
	r := w.raft.Get()
	if r == nil {
		return report, false
	}
	term := r.CurrentTerm()
	addr, id := r.LeaderWithID()
	if addr == "" || r.State() != raft.Follower {
		return report, addr != ""
	}
	timeout := leaderProbeTimeout + w.peers.connectTime(addr)
	conn, err := w.peers.port.Dial(peertls.ProtoCalls, raft.Server{ID: id, Address: addr}, timeout)
	if err == nil {
		conn.Close()
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return report, err == nil
	}
	self, _ := localraft.FindServer(r, raft.ServerID(w.raft.ID()))
	end := raftlog.Position{Term: localraft.LastLogTerm(r), Index: r.LastIndex()}
	mayCampaign := self.ID != "" && self.Suffrage == raft.Voter && w.votes.candidacyError() == nil &&
		w.votes.checkCandidate(end) == nil
	return leaderDeathReport{Term: term, LogEnd: end, Candidate: mayCampaign}, false
}

// serveReport answers rpc.CallLeaderDied.
func (w *leaderDeathWatch) serveReport(context.Context, []byte) ([]byte, error) {
	report, _ := w.probeLeader()
	return json.Marshal(report)
}

// isSuccessor reports whether a majority confirms the leader's death, and none of its members is a
// better candidate. Between equal logs, the smaller ID wins.
func (w *leaderDeathWatch) isSuccessor(ctx context.Context, own leaderDeathReport) bool {
	others, need := w.raft.OtherVoters()
	reports := make([]leaderDeathReport, len(others))
	var asking sync.WaitGroup
	for i, s := range others {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, leaderProbeTimeout+w.peers.connectTime(s.Address))
			defer cancel()
			// Earlier releases refuse the call, and so confirm nothing.
			if out, err := w.peers.rpc.Call(ctx, s, rpc.CallLeaderDied, nil); err != nil ||
				json.Unmarshal(out, &reports[i]) != nil {
				reports[i] = leaderDeathReport{}
			}
		})
	}
	asking.Wait()
	for i, theirs := range reports {
		if theirs.Term != own.Term {
			continue
		}
		if own.LogEnd.Behind(theirs.LogEnd) ||
			own.LogEnd == theirs.LogEnd && theirs.Candidate && string(others[i].ID) < w.raft.ID() {
			return false
		}
		need--
	}
	return need <= 0
}
