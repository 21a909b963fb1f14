package join

import (
	"context"
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/internal/discovery"
	"github.com/tokengrove/grove/cluster/internal/enroll"
	"github.com/tokengrove/grove/cluster/internal/health"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

const (
	// retryJoinWarnInterval is how often a node warns that it is still in no cluster.
	retryJoinWarnInterval = time.Minute
	// duplicateRetryInterval is the additional pause of a process that waits for the removal of its
	// duplicate. That wait can last for ever, and the leader logs each attempt.
	duplicateRetryInterval = 5 * time.Second
)

// StartSearch makes a new node look for its cluster, if it has retry_join addresses.
func (j *Joiner) StartSearch() {
	if j.cfg.Discovery.Automatic() {
		j.cfg.Tasks.Go(j.retryJoin)
	}
}

// LacksLog reports whether this is a member without a log that waits for its admission.
func (j *Joiner) LacksLog() bool { return j.lacksLog.Load() }

// RejoinWithoutLog makes a member that has no log join again.
func (j *Joiner) RejoinWithoutLog() {
	j.lacksLog.Store(true)
	if !j.cfg.Discovery.Automatic() {
		j.cfg.Logger.Error("this node has no log: it was superseded, lost or never received. "+
			"Without retry_join the node cannot rejoin automatically: use `grove operator raft join`",
			"cluster", j.cfg.Identity.CurrentLocked().ClusterID)
		return
	}
	j.cfg.Logger.Warn("this node has no log: it was superseded, lost or never received. Rejoining the cluster",
		"cluster", j.cfg.Identity.CurrentLocked().ClusterID)
	j.cfg.Tasks.Go(j.retryJoin)
}

// Problem returns why a node that does not run Raft has not joined, if it knows a reason.
func (j *Joiner) Problem() fsm.HealthProblem {
	if p := j.cfg.Duplicates.Problem(); p.Exists() || !j.lacksLog.Load() {
		return p
	}
	return fsm.HealthProblem{Cause: fsm.CauseStarting, Reason: "this node has no log, or has set a superseded one " +
		"aside, and waits for a leader to admit it through retry_join or `grove operator raft join`. " +
		"If it has logged damaged or missing files, you can also put them back and restart it. " +
		"If the other nodes have no quorum, " + health.RecoveryAdvice + ". Do not list this node in that file"}
}

// retryJoin tries the configured addresses in turn until this node is in a cluster.
func (j *Joiner) retryJoin() {
	tick := time.NewTicker(discovery.RetryInterval)
	defer tick.Stop()
	warned := time.Now()
	for last := map[string]string{}; ; {
		for _, api := range j.cfg.Discovery.Addresses(j.cfg.Tasks.Context()) {
			if j.cfg.Tasks.Context().Err() != nil || j.hasConfiguration() {
				return
			}
			err := j.JoinThrough(j.cfg.Tasks.Context(), api)
			if err == nil {
				j.cfg.Logger.Info("joined", "through", api)
				return
			}
			if err.Error() != last[api] {
				last[api] = err.Error()
				j.cfg.Logger.Info("looking for a cluster", "error", err)
			}
		}
		if time.Since(warned) >= retryJoinWarnInterval {
			warned = time.Now()
			for api, why := range last { // order: each is a message
				j.cfg.Logger.Warn("this node has not joined a cluster yet", "retry_join", api, "error", why)
			}
		}
		if j.cfg.Duplicates.Waits() {
			task.Sleep(j.cfg.Tasks.Context(), duplicateRetryInterval)
		}
		select {
		case <-tick.C:
		case <-j.cfg.Tasks.Done():
			return
		}
	}
}

// hasConfiguration reports whether Raft is running with at least one server.
func (j *Joiner) hasConfiguration() bool {
	r := j.cfg.Raft.Get()
	return r != nil && len(r.GetConfiguration().Configuration().Servers) > 0
}

// backgroundJoin holds the one join request that a node repeats for an operator.
type backgroundJoin struct {
	mu     sync.Mutex
	cancel context.CancelFunc // nil before the first request
}

// replace ends the previous request.
func (b *backgroundJoin) replace(cancel context.CancelFunc) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.cancel != nil {
		b.cancel()
	}
	b.cancel = cancel
}

// RetryJoin repeats Join in the background until the node is in a cluster, or until the next call.
func (j *Joiner) RetryJoin(ctx context.Context, api, token string, nonVoter bool) {
	values := context.WithoutCancel(ctx)
	ctx, cancel := context.WithCancel(j.cfg.Tasks.Context())
	j.background.replace(cancel)
	j.cfg.Tasks.Go(func() {
		defer cancel()
		for last := ""; ; {
			select {
			case <-time.After(enroll.OfferInterval):
			case <-ctx.Done():
				return
			}
			err := j.Join(valueContext{ctx, values}, api, token, nonVoter)
			if j.cfg.Raft.Get() != nil {
				return
			}
			if err != nil && err.Error() != last {
				last = err.Error()
				j.cfg.Logger.Info("looking for a cluster", "error", err)
			}
		}
	})
}
