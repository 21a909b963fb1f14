package guard

import (
	"cmp"
	"context"

	"github.com/tokengrove/grove/fsm"
)

// CheckServing returns an *fsm.Error with code Unavailable if the node must refuse a new request.
func (s *Set) CheckServing(ctx context.Context) error {
	return s.decide(serve, question{ctx: ctx, caughtUp: s.cfg.Reads.Confirmed()})
}

// Fault returns the problem of this member that the guards already know: a duplicate, another
// cluster that it belongs to, or a failed disk. It asks no other node, and does not wait.
func (s *Set) Fault() fsm.HealthProblem {
	return cmp.Or(s.cfg.Duplicates.Problem(), s.cfg.Foreign.Fault(), s.diskFault())
}

// RefusalFor returns the error of a request that a problem prevents, or nil if p is no problem.
func RefusalFor(p fsm.HealthProblem) error {
	if !p.Exists() {
		return nil
	}
	return fsm.Errorf(fsm.Unavailable, "%s", p.Reason)
}

func (s *Set) diskFault() fsm.HealthProblem {
	if err := s.cfg.Raft.Store().Failure(); err != nil {
		return fsm.HealthProblem{Cause: fsm.CauseDiskFailed, Reason: "this node could not write its log: " + err.Error()}
	}
	return fsm.HealthProblem{}
}

func checkNotRejoining(s *Set, _ question) error {
	if s.IsSuperseded() {
		return fsm.Errorf(fsm.Unavailable, "%v: the node is about to rejoin", ErrSuperseded)
	}
	return nil
}

func isOutsideCluster(s *Set) bool { return s.cfg.Raft.Get() == nil }

// awaitForeignClusters delays a request to a starting node until the node has looked for other
// clusters at its retry_join addresses. The request would otherwise wait for the election, and be
// served before the node has heard of an older cluster.
func awaitForeignClusters(s *Set, q question) error {
	if !q.caughtUp {
		s.cfg.Foreign.AwaitFirstRound(q.ctx)
	}
	return nil
}

func checkSoleServer(s *Set, _ question) error { return RefusalFor(s.cfg.Duplicates.Problem()) }

func checkNotSecondCluster(s *Set, q question) error {
	return RefusalFor(s.cfg.Foreign.Refusal(q.caughtUp))
}

func sharesDiskFault(s *Set) bool { return s.cfg.Health.SharesDiskFault() }

func checkDisk(s *Set, _ question) error { return RefusalFor(s.diskFault()) }

func checkHealthMonitor(s *Set, q question) error { return RefusalFor(s.cfg.Health.Refusal(q.ctx)) }
