package cluster

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/internal/readindex"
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
	identity *identityStore
	reads    *readindex.Service

	duplicates *duplicateGuard

	superseded atomic.Bool   // see joiner.supersede
	joinIndex  atomic.Uint64 // the leader's last index when it admitted this node
	missing    missingEntries
	members    memberLogs
}

const (
	// campaignAnyway is the number of election timeouts without a leader after which an ineligible
	// node campaigns. It may be the only node with the whole log. It then has to win, let another
	// node catch up, and hand over. For the same reason, other nodes do not refuse to vote for it.
	campaignAnyway = 6
)

// ineligibleReason returns why this node must not lead. It returns "" if the node may lead or Raft
// is not running.
func (g *voteGuard) ineligibleReason() string {
	if g.raft.Get() == nil {
		return "" // the store is not open either
	}
	if wait := g.raft.Store().Backoff(time.Now()); wait > 0 {
		return "it could not write its log, and does not stand for election for another " +
			wait.Round(time.Millisecond).String()
	}
	return ""
}

// candidacyError returns an error while this node must not request votes.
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

// caughtUpSinceJoin reports whether the log has reached the index at which the node was admitted.
//
// A node that returns under its old ID without its log has forgotten its votes and the entries it
// acknowledged. The leader demotes it before admitting it. But while the node replays older
// entries, it sees itself as a voter again. If it voted then, one term could get two leaders. Once
// it has the demotion entry, it refuses every candidate that lacks this entry. Such a candidate
// cannot win, because the entry is committed.
func (g *voteGuard) caughtUpSinceJoin() bool {
	r := g.raft.Get()
	return g.joinIndex.Load() == 0 || r != nil && r.LastIndex() >= g.joinIndex.Load()
}

// mayVote reports whether the node may vote. A node that has lost acknowledged entries must wait
// until it has them again, or it could elect a leader that lacks them. A duplicate or a superseded
// directory never votes.
func (g *voteGuard) mayVote() bool {
	return g.caughtUpSinceJoin() && g.hasAcknowledgedEntries() && g.duplicates.found.Load() == nil &&
		!g.superseded.Load()
}

// checkVote returns an error if mayVote is false.
func (g *voteGuard) checkVote() error {
	if g.mayVote() {
		return nil
	}
	if g.superseded.Load() {
		return fmt.Errorf("this node does not vote: %w", ErrSuperseded)
	}
	if g.duplicates.found.Load() != nil {
		return errors.New("this process does not vote: another one runs as the same node")
	}
	return errors.New("this node does not vote: its log lacks entries that it has acknowledged, " +
		"or that the cluster had when the node joined")
}

// missingEntries tracks entries that this node has acknowledged and lost.
type missingEntries struct {
	until     atomic.Pointer[raftlog.Position] // the former end of the log, or nil
	comparing atomic.Bool                      // true during the first round of compareLogWithMembers
	// compared is closed after that round. It is nil if no comparison is needed.
	compared chan struct{}
}

// setMissingEntries prevents this node from voting until its log reaches until.
func (g *voteGuard) setMissingEntries(until raftlog.Position) {
	if until == (raftlog.Position{}) {
		return
	}
	for { // several members can report a loss at the same time
		known := g.missing.until.Load()
		if known != nil && !known.Behind(until) {
			return
		}
		if g.missing.until.CompareAndSwap(known, &until) {
			break
		}
	}
	g.cfg.Logger.Warn("this node has lost log entries that it had acknowledged: "+
		"it neither votes nor leads until it has them again", "until", until.Index)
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
	// Entries of a later term come from a leader that was elected without this node, and therefore
	// has all committed entries. If the term is unknown, only the index is compared.
	end := raftlog.Position{Term: until.Term, Index: r.LastIndex()}
	if until.Term > 0 {
		end.Term = localraft.LastLogTerm(r)
	}
	if end.Behind(*until) {
		return false
	}
	if g.missing.until.CompareAndSwap(until, nil) {
		g.cfg.Logger.Info("this node has recovered its lost log entries and votes again", "until", until.Index)
	}
	return !g.missing.comparing.Load()
}
