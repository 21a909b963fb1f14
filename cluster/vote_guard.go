package cluster

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/clockskew"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
)

// voteGuard decides whether this node may vote and whether it may campaign.
type voteGuard struct {
	cfg      *Config
	tasks    *task.Group
	peers    *peerNetwork
	raft     *localraft.Handle
	leader   *leadership.Tracker
	clocks   *clockskew.Monitor
	identity *identityStore

	joinIndex atomic.Uint64 // the leader's last index when it admitted this node
	missing   missingEntries
}

const (
	// campaignAnyway is how many election time-outs a node that must not lead waits for another
	// leader. It may be the only one left that has the whole log: then it has to win, if only to
	// hand over.
	campaignAnyway = 6
)

// ineligibleReason returns why this node must not lead, "" if it may, or if Raft does not run yet.
func (g *voteGuard) ineligibleReason() string {
	if g.raft.Get() == nil {
		return "" // nor is there a store
	}
	if err := g.clocks.Check(); err != nil {
		return err.Error()
	}
	if wait := g.raft.Store().Backoff(time.Now()); wait > 0 {
		return "it could not write its log, and does not stand for election for another " + wait.Round(time.Millisecond).String()
	}
	return ""
}

// candidacyError returns why this node does not ask for votes now, nil if it may.
func (g *voteGuard) candidacyError() error {
	if err := g.checkVote(); err != nil {
		return err
	}
	why := g.ineligibleReason()
	if why == "" || time.Since(g.leader.LostSince()) > campaignAnyway*g.raft.Scale(localraft.ElectionTimeout) {
		return nil
	}
	return rpc.RefusedError("this node does not stand for election: " + why)
}

// caughtUpSinceJoin reports whether the node's log holds everything that the leader knew when it
// let the node in.
//
// A node that comes back without its log, under the ID that it had, has forgotten whom it has voted
// for, and which entries it has promised to keep. The leader takes its vote away before it lets
// the node in again. But the log that the node then gets begins long before that: on its
// way the node sees itself as the voter that it was. Were it to vote then, two leaders could be
// elected in a term that it has voted in already. Once it holds the entry that took its vote
// away, it refuses every candidate that does not, and no other can win: that entry is
// committed.
func (g *voteGuard) caughtUpSinceJoin() bool {
	r := g.raft.Get()
	return g.joinIndex.Load() == 0 || r != nil && r.LastIndex() >= g.joinIndex.Load()
}

// mayVote reports whether the node votes. One that has lost entries which it had acknowledged must
// not vote before it has them again: another node could win an election without them.
func (g *voteGuard) mayVote() bool { return g.caughtUpSinceJoin() && g.hasAcknowledgedEntries() }

// checkVote returns an error if mayVote is false.
func (g *voteGuard) checkVote() error {
	if g.mayVote() {
		return nil
	}
	return errors.New("this node does not vote: its log lacks entries that it has acknowledged, or that the cluster had when the node joined")
}

// missingEntries is what this node has acknowledged and lost.
type missingEntries struct {
	until     atomic.Pointer[raftlog.Position] // where the log ended; nil: nothing is missing
	comparing atomic.Bool                      // the other members have not been asked yet
	// closed when they have been asked; nil: they need not be
	compared chan struct{}
}

// setMissingEntries keeps this node from voting until its log is as long as it was.
func (g *voteGuard) setMissingEntries(until raftlog.Position) {
	if until == (raftlog.Position{}) {
		return
	}
	if known := g.missing.until.Load(); known == nil || known.Behind(until) {
		g.missing.until.Store(&until)
	}
	g.cfg.Logger.Warn("this node has lost log entries that it had acknowledged: it neither votes nor leads until it has them again", "until", until.Index)
}

// hasAcknowledgedEntries reports whether the log has everything that this node has acknowledged.
func (g *voteGuard) hasAcknowledgedEntries() bool {
	until := g.missing.until.Load()
	if until == nil {
		return !g.missing.comparing.Load()
	}
	r := g.raft.Get()
	if r == nil {
		return false
	}
	// Entries of a later term come from a leader that was elected without this node, and so has all
	// that was committed before. Without the term only the index counts.
	end := raftlog.Position{Term: until.Term, Index: r.LastIndex()}
	if until.Term > 0 {
		end.Term = localraft.LastLogTerm(r)
	}
	if end.Behind(*until) {
		return false
	}
	if g.missing.until.CompareAndSwap(until, nil) {
		g.cfg.Logger.Info("this node has the log entries again that it had lost, and votes", "until", until.Index)
	}
	return !g.missing.comparing.Load()
}

// compareLogWithMembers asks the other members how far the log of this node went. An older copy of
// a data directory looks whole, and nothing on the disk says that it is old. The node does not vote
// before all have answered or have had the time to, and it takes no entries for a moment: the
// answers would count them.
func (g *voteGuard) compareLogWithMembers(r *raft.Raft) {
	defer close(g.missing.compared)
	defer g.missing.comparing.Store(false)
	var wait sync.WaitGroup
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if string(s.ID) == g.raft.ID() {
			continue
		}
		wait.Go(func() {
			in, err := g.peers.info.Fetch(g.tasks.Context(), string(s.ID), string(s.Address))
			known, ok := in.KnownPositions[g.identity.incarnation()]
			end := raftlog.Position{Term: localraft.LastLogTerm(r), Index: r.LastIndex()}
			if err != nil || !ok || !end.Behind(known) {
				return
			}
			// otherwise the damage was noticed
			if until := g.missing.until.Load(); until == nil || until.Index < known.Index {
				g.cfg.Logger.Error("this data directory is an older copy: the node has acknowledged more than its log holds. Never put back a copy of it: empty it, and the node joins again",
					"directory", g.cfg.DataDir, "last_entry", end.Index, "acknowledged", known.Index, "known_by", s.ID)
			}
			g.setMissingEntries(known)
		})
	}
	wait.Wait()
}
