package guard

import (
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/raftlog"
)

// The periods of the comparison, in election timeouts.
const (
	// silentVoterPatience is how long elections wait for a voter that neither answers nor refuses
	// the connection, or that is still starting.
	silentVoterPatience = 5
	// longestLogPatience is how much time the voter with the longest log gets to win an election. It
	// counts from the moment at which a majority answers.
	longestLogPatience = 25
)

// memberLogs holds what the other members have reported about their logs. It is safe for concurrent
// use, and its zero value allows every candidate.
type memberLogs struct {
	mu              sync.Mutex
	electionTimeout time.Duration
	voters          map[raft.ServerID]*voterLog // nil outside a comparison
	committed       uint64                      // the highest index that is reported as committed
	committedAt     raft.ServerID               // the member that has reported it
	majoritySince   time.Time                   // the last time at which no majority answered
}

// voterLog is the latest report of a voter.
type voterLog struct {
	end     *raftlog.Position // nil before the first answer
	heardAt time.Time         // of the last answer, or the start of the comparison
	down    bool              // the last attempt to reach it was refused
}

// begin starts a comparison with the other voters.
func (l *memberLogs) begin(others []raft.Server, electionTimeout time.Duration, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.electionTimeout = electionTimeout
	l.majoritySince = now
	l.voters = map[raft.ServerID]*voterLog{}
	for _, s := range others {
		l.voters[s.ID] = &voterLog{heardAt: now}
	}
}

// end allows every candidate again.
func (l *memberLogs) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.voters = nil
	l.committed = 0
}

// record stores the result of asking a member.
func (l *memberLogs) record(id raft.ServerID, in nodeinfo.Info, err error, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.majorityAnswers(now) {
		l.majoritySince = now
	}
	if err == nil && in.Index > l.committed {
		l.committed, l.committedAt = in.Index, id
	}
	v := l.voters[id]
	if v == nil {
		return
	}
	v.down = err != nil && !peernet.IsTimeout(err)
	if err == nil && runsRaft(in) {
		v.end = &raftlog.Position{Term: in.LastTerm, Index: in.LastIndex}
		v.heardAt = now
	}
}

// allAnswered reports whether every other voter has reported its log.
func (l *memberLogs) allAnswered() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, v := range l.voters { // order: any
		if v.end == nil {
			return false
		}
	}
	return true
}

// mayBeRunning reports whether elections still consider v. The caller holds l.mu.
func (l *memberLogs) mayBeRunning(v *voterLog, now time.Time) bool {
	return !v.down && now.Sub(v.heardAt) < silentVoterPatience*l.electionTimeout
}

// majorityAnswers reports whether a majority of the voters, counting this node, answers with the
// ends of their logs. The caller holds l.mu.
func (l *memberLogs) majorityAnswers(now time.Time) bool {
	answering := 1
	for _, v := range l.voters {
		if v.end != nil && l.mayBeRunning(v, now) {
			answering++
		}
	}
	return answering > (len(l.voters)+1)/2
}

// checkCandidate returns an error if this node must not support a candidate whose log ends at end.
func (l *memberLogs) checkCandidate(end raftlog.Position, now time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if end.Index < l.committed {
		return fmt.Errorf("the candidate's log ends at entry %d, but node %s has applied entry %d",
			end.Index, l.committedAt, l.committed)
	}
	patient := now.Sub(l.majoritySince) < longestLogPatience*l.electionTimeout
	for id, v := range l.voters {
		switch {
		case !l.mayBeRunning(v, now):
		case v.end == nil:
			return fmt.Errorf("this node has just started, and node %s has not reported its log yet", id)
		case patient && end.Behind(*v.end):
			return fmt.Errorf("the candidate's log ends at entry %d of term %d, "+
				"but node %s is running and has entry %d of term %d",
				end.Index, end.Term, id, v.end.Index, v.end.Term)
		}
	}
	return nil
}

// runsRaft reports whether the node of a report has opened its log.
func runsRaft(in nodeinfo.Info) bool { return len(in.Servers) > 0 }
