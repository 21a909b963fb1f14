package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/task"
)

// An older copy of a data directory looks intact, but its node has forgotten entries that it had
// acknowledged. Its vote could elect a leader without them. Every starting node therefore asks the
// other members about their logs, until it has caught up with a leader:
//
//   - If a member knows that this node had stored more, the directory is a copy. The node does not
//     vote until it has the entries again.
//   - The node supports no candidate, itself included, that lacks an entry which a member has
//     applied. Raft would never elect such a candidate, so this rule costs no availability.
//   - The node supports no candidate whose log is behind that of a running voter. That voter may
//     have entries without knowing that they are committed, and can win the election itself. In
//     case it cannot, this rule has a time limit.

// The periods of the comparison, in election timeouts.
const (
	// silentVoterPatience is how long elections wait for a voter that neither answers nor refuses
	// the connection, or that is still starting.
	silentVoterPatience = 5
	// longestLogPatience is how long the voter with the longest log has to win, from the moment at
	// which a majority answers.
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
	l.electionTimeout, l.majoritySince, l.voters = electionTimeout, now, map[raft.ServerID]*voterLog{}
	for _, s := range others {
		l.voters[s.ID] = &voterLog{heardAt: now}
	}
}

// end allows every candidate again.
func (l *memberLogs) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.voters, l.committed = nil, 0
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
	v.down = err != nil && !isTimeout(err)
	if err == nil && runsRaft(in) {
		v.end, v.heardAt = &raftlog.Position{Term: in.LastTerm, Index: in.LastIndex}, now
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

// runsRaft reports whether the node of a report has opened its log.
func runsRaft(in nodeinfo.Info) bool { return len(in.Servers) > 0 }

func isTimeout(err error) bool {
	var e net.Error // context.DeadlineExceeded is one, too
	return errors.As(err, &e) && e.Timeout()
}

// mayBeRunning reports whether elections still consider v. The caller holds l.mu.
func (l *memberLogs) mayBeRunning(v *voterLog, now time.Time) bool {
	return !v.down && now.Sub(v.heardAt) < silentVoterPatience*l.electionTimeout
}

// majorityAnswers counts this node as a voter. The caller holds l.mu.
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

// checkCandidate returns an error if this node must neither vote for a candidate whose log ends at
// end, nor campaign with such a log.
func (g *voteGuard) checkCandidate(end raftlog.Position) error {
	return g.members.checkCandidate(end, time.Now())
}

// compareLogWithMembers asks the other members about their logs until the node has caught up. Until
// each of them has answered or timed out once, and the node has looked for a duplicate, it does not vote.
// It also accepts no entries, because they would distort the comparison.
func (j *joiner) compareLogWithMembers(r *raft.Raft) {
	g := j.votes
	voters, _ := g.raft.OtherVoters()
	g.members.begin(voters, g.raft.Scale(localraft.ElectionTimeout), time.Now())
	defer g.members.end()
	var firstRound, watchers, search sync.WaitGroup
	// If a member is missing, one that knows a successor of this directory may be elsewhere.
	searching, stopSearch := context.WithTimeout(g.tasks.Context(), g.cfg.Tune.ProbeTimeout)
	defer stopSearch()
	search.Go(func() { j.newMemberSearch().followHints(searching) })
	for _, s := range g.raft.Servers() {
		if string(s.ID) != g.raft.ID() {
			firstRound.Add(1)
			watchers.Go(func() { j.watchMember(g.tasks.Context(), r, s, sync.OnceFunc(firstRound.Done)) })
		}
	}
	g.duplicates.askFormerAddresses(g.tasks.Context())
	if firstRound.Wait(); g.members.allAnswered() {
		stopSearch()
	}
	search.Wait()
	g.missing.comparing.Store(false)
	close(g.missing.compared)
	g.duplicates.recordAddress()
	watchers.Wait()
}

// watchMember polls one member until this node has caught up. It calls asked after each attempt.
func (j *joiner) watchMember(ctx context.Context, r *raft.Raft, s raft.Server, asked func()) {
	g := j.votes
	longestPause, compared := g.raft.Scale(localraft.ElectionTimeout), false
	for pause := longestPause / 8; ; pause = min(2*pause, longestPause) {
		in, err := g.peers.info.Fetch(ctx, string(s.ID), string(s.Address))
		g.members.record(s.ID, in, err, time.Now())
		if err == nil && !compared {
			g.duplicates.askAddressKnownBy(ctx, in)
			j.checkSucceededByCopy(in)
			g.detectOlderCopy(r, in)
			compared = true
		}
		asked()
		if task.Sleep(ctx, pause); ctx.Err() != nil || g.reads.Confirmed() {
			return
		}
	}
}

// detectOlderCopy withholds this node's vote if a member knows that its log was longer.
func (g *voteGuard) detectOlderCopy(r *raft.Raft, in nodeinfo.Info) {
	end := raftlog.Position{Term: localraft.LastLogTerm(r), Index: r.LastIndex()}
	var known raftlog.Position
	if g.missing.comparing.Load() { // later, a leader may be replacing uncommitted entries
		known = in.KnownPositions[g.identity.incarnation()]
	}
	// An index up to the admission can belong to an earlier node with this ID.
	if stored := in.Stored[g.raft.ID()]; !end.Behind(known) && stored > g.joinIndex.Load() {
		known = raftlog.Position{Term: end.Term, Index: stored}
	}
	if !end.Behind(known) {
		return
	}
	// Log only if damage on disk, another member or a duplicate does not already explain the gap.
	if until := g.missing.until.Load(); (until == nil || until.Index < known.Index) && g.duplicates.found.Load() == nil {
		g.cfg.Logger.Error("this data directory is an older copy: the node has acknowledged more than its log holds. "+
			"It votes again when it has caught up. Never put back a copy of a data directory",
			"directory", g.cfg.DataDir, "last_entry", end.Index, "acknowledged", known.Index, "known_by", in.Member.ID)
	}
	g.setMissingEntries(known)
}
