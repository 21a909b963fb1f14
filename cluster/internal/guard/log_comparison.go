package guard

import (
	"context"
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

// ExpectComparison withholds the node's vote until CompareWithMembers has finished its first round. It
// is called before Raft starts.
func (l *Log) ExpectComparison() {
	l.missing.comparing.Store(true)
	l.missing.compared = make(chan struct{})
}

// Compared returns a channel that is closed after the first round of CompareWithMembers, or nil if
// no comparison is expected.
func (l *Log) Compared() <-chan struct{} { return l.missing.compared }

// SuccessorSearch looks for a data directory that has taken this one's place in the cluster.
type SuccessorSearch interface {
	// SearchMembers looks for members at other addresses than the configured ones, until ctx ends.
	SearchMembers(ctx context.Context)
	// CheckSucceededByCopy examines the first report of a member for signs that a copy of this
	// directory has run as this node.
	CheckSucceededByCopy(member nodeinfo.Info)
}

// CompareWithMembers asks the other members about their logs until the node has caught up. The
// first round ends when each member has answered or timed out once, and the node has looked for a
// duplicate. During that round the node does not vote. It also accepts no entries, because they
// would distort the comparison.
func (l *Log) CompareWithMembers(r *raft.Raft, successors SuccessorSearch) {
	voters, _ := l.cfg.Raft.OtherVoters()
	l.members.begin(voters, l.cfg.Raft.Scale(localraft.ElectionTimeout), time.Now())
	defer l.members.end()
	var firstRound, watchers, search sync.WaitGroup
	// A member that does not answer may have moved, and may know that another directory has succeeded
	// this one. So the node also searches at other addresses.
	searching, stopSearch := context.WithTimeout(l.cfg.Tasks.Context(), l.cfg.ProbeTimeout)
	defer stopSearch()
	search.Go(func() { successors.SearchMembers(searching) })
	for _, s := range l.cfg.Raft.Servers() {
		if string(s.ID) != l.cfg.Raft.ID() {
			firstRound.Add(1)
			watchers.Go(func() { l.watchMember(r, s, successors, sync.OnceFunc(firstRound.Done)) })
		}
	}
	l.cfg.Duplicates.askFormerAddresses(l.cfg.Tasks.Context())
	firstRound.Wait()
	if l.members.allAnswered() {
		stopSearch()
	}
	search.Wait()
	l.missing.comparing.Store(false)
	close(l.missing.compared)
	l.cfg.Duplicates.recordAddress()
	watchers.Wait()
}

// watchMember polls one member until this node has caught up. It calls asked after each attempt.
func (l *Log) watchMember(r *raft.Raft, s raft.Server, successors SuccessorSearch, asked func()) {
	ctx := l.cfg.Tasks.Context()
	longestPause := l.cfg.Raft.Scale(localraft.ElectionTimeout)
	compared := false
	for pause := longestPause / 8; ; pause = min(2*pause, longestPause) {
		in, err := l.cfg.Info.Fetch(ctx, string(s.ID), string(s.Address))
		l.members.record(s.ID, in, err, time.Now())
		if err == nil && !compared {
			l.cfg.Duplicates.askAddressKnownBy(ctx, in)
			successors.CheckSucceededByCopy(in)
			l.detectOlderCopy(r, in)
			compared = true
		}
		asked()
		task.Sleep(ctx, pause)
		if ctx.Err() != nil || l.cfg.Reads.Confirmed() {
			return
		}
	}
}

// detectOlderCopy withholds this node's vote if a member knows that its log was longer.
func (l *Log) detectOlderCopy(r *raft.Raft, in nodeinfo.Info) {
	end := raftlog.Position{Term: localraft.LastLogTerm(r), Index: r.LastIndex()}
	var known raftlog.Position
	// Known positions count only in the first round. Later, a leader may be replacing this node's
	// uncommitted entries.
	if l.missing.comparing.Load() {
		known = in.KnownPositions[l.cfg.Identity.Incarnation()]
	}
	// An index up to the admission can belong to an earlier node with this ID.
	if stored := in.Stored[l.cfg.Raft.ID()]; !end.Behind(known) && stored > l.joinIndex.Load() {
		known = raftlog.Position{Term: end.Term, Index: stored}
	}
	if !end.Behind(known) {
		return
	}
	// Log only if damage on disk, another member or a duplicate does not already explain the gap.
	until := l.missing.until.Load()
	isNewLoss := until == nil || until.Index < known.Index
	if isNewLoss && !l.cfg.Duplicates.Waits() {
		l.cfg.Logger.Error("this data directory is an older copy: the node has acknowledged more than its log holds. "+
			"It votes again when it has caught up. Never put back a copy of a data directory",
			"directory", l.cfg.DataDir, "last_entry", end.Index, "acknowledged", known.Index, "known_by", in.Member.ID)
	}
	l.SetMissingEntries(known)
}
