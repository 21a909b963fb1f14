package guard

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/rpc"
)

// campaignAnyway is the number of election timeouts without a leader after which a node campaigns
// although a write to its log has failed. It may be the only node with the whole log. It then has
// to win, let another node catch up, and hand over. For the same reason, other nodes do not refuse
// to vote for it.
const campaignAnyway = 6

// The reasons to withhold a vote.
var (
	errSupersededVoter = fmt.Errorf("this node does not vote: %w", ErrSuperseded)
	errDuplicateVoter  = errors.New("this process does not vote: another one runs as the same node")
	errLacksEntries    = errors.New("this node does not vote: its log lacks entries that it has acknowledged, " +
		"or that the cluster had when the node joined")
)

// MayVote reports whether the node may vote.
func (s *Set) MayVote() bool { return s.decide(vote, question{}) == nil }

// CheckVote returns an error if MayVote is false.
func (s *Set) CheckVote() error {
	refusal := s.decide(vote, question{})
	if refusal == nil {
		return nil
	}
	// A superseded directory or a duplicate also explains a short log, so the error names them first.
	return cmp.Or(checkCurrentDirectory(s, question{}), checkSoleProcess(s, question{}), refusal)
}

// CheckCampaign returns an error while this node must not request votes.
func (s *Set) CheckCampaign() error {
	if err := s.CheckVote(); err != nil {
		return err
	}
	return s.decide(campaign, question{})
}

// CheckCandidate returns an error if this node must neither vote for a candidate whose log ends at
// end, nor campaign with such a log.
func (s *Set) CheckCandidate(end raftlog.Position) error {
	return s.decide(support, question{logEnd: end})
}

// IneligibleReason returns why this node must not lead. It returns "" if the node may lead or Raft
// is not running.
func (s *Set) IneligibleReason() string {
	if s.cfg.Raft.Get() == nil {
		return "" // the store is not open either
	}
	if wait := s.cfg.Raft.Store().Backoff(time.Now()); wait > 0 {
		return "it could not write its log, and does not stand for election for another " +
			wait.Round(time.Millisecond).String()
	}
	return ""
}

func checkAdmission(s *Set, _ question) error {
	if !s.cfg.Log.CaughtUpSinceJoin() {
		return errLacksEntries
	}
	return nil
}

// checkAcknowledged keeps a node that has lost entries from electing a leader that lacks them.
func checkAcknowledged(s *Set, _ question) error {
	if !s.cfg.Log.hasAcknowledgedEntries() {
		return errLacksEntries
	}
	return nil
}

func checkSoleProcess(s *Set, _ question) error {
	if s.cfg.Duplicates.Waits() {
		return errDuplicateVoter
	}
	return nil
}

func checkCurrentDirectory(s *Set, _ question) error {
	if s.IsSuperseded() {
		return errSupersededVoter
	}
	return nil
}

func checkLogWritable(s *Set, _ question) error {
	why := s.IneligibleReason()
	if why == "" {
		return nil
	}
	leaderless := time.Since(s.cfg.Leader.LostSince())
	if leaderless > campaignAnyway*s.cfg.Raft.Scale(localraft.ElectionTimeout) {
		return nil
	}
	return rpc.RefusedError("this node does not stand for election: " + why)
}

func checkCandidateLog(s *Set, q question) error {
	return s.cfg.Log.members.checkCandidate(q.logEnd, time.Now())
}
