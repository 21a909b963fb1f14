package leader

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/nodeinfo"
)

const (
	// probeAttempts is how often the voters are asked if none that can lead answers in time.
	probeAttempts = 3
	// delayStep is the precision with which the delays of successors are compared.
	delayStep = 25 * time.Millisecond
	// maxSuccessorDelay limits how much longer a transfer waits for a slow successor.
	maxSuccessorDelay = time.Second
)

// successor is a voter that may take over.
type successor struct {
	raft.Server
	info  nodeinfo.Info
	delay time.Duration // of a round trip and a sync
	late  bool          // it has not answered in time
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
// order, repeated step-downs reach each of them. With the same order on all nodes, the leadership
// would alternate between the first two.
func inTurn(voters []raft.Server, self raft.ServerID) []raft.Server {
	byID := func(a, b raft.Server) int { return cmp.Compare(a.ID, b.ID) }
	sorted := slices.SortedFunc(slices.Values(voters), byID)
	next, _ := slices.BinarySearchFunc(sorted, raft.Server{ID: self}, byID)
	return slices.Concat(sorted[next:], sorted[:next])
}

// selectSuccessor returns the best eligible voter.
func (lt *Transfer) selectSuccessor(ctx context.Context) (successor, error) {
	voters, _ := lt.cfg.Raft.OtherVoters()
	if len(voters) == 0 {
		return successor{}, notTransferred("this node is the only voter")
	}
	voters = inTurn(voters, raft.ServerID(lt.cfg.Raft.ID()))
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
func (lt *Transfer) probeCandidate(ctx context.Context, s raft.Server) successor {
	start := time.Now()
	in, err := lt.cfg.Info.Fetch(ctx, string(s.ID), string(s.Address))
	switch {
	case err != nil:
		in.IneligibleReason = fmt.Sprintf("does not answer (%v)", err)
	case in.Member.ID != string(s.ID):
		in.IneligibleReason = "does not answer (another node has its address)"
	}
	delay := time.Since(start) + max(in.Disk.Typical, in.Disk.Last, in.Disk.Pending)
	delay = min(delay, lt.cfg.Raft.Scale(maxSuccessorDelay))
	return successor{Server: s, info: in, delay: delay, late: peernet.IsTimeout(err)}
}
