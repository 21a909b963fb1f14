package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// A member keeps asking its retry_join addresses for their cluster. Another cluster there is only a
// warning, because an address may be a mistake or may have changed hands. The exception is a node that
// has lost its data and was initialized while the other members were down. Its clients would get a
// second, empty cluster, so it serves nothing. The evidence is that an older cluster lists the node. Age
// alone proves nothing: a leftover directory, a retired cluster and a standby can all be older.

const (
	// foreignCheckInterval is the longest pause between two rounds while an address has no leader to
	// report, or an older cluster lists this node. settledCheckInterval applies otherwise.
	foreignCheckInterval = 5 * time.Second
	settledCheckInterval = 20 * time.Second
	// listingLifetime is how long a listing stays in force while no node of its cluster answers.
	listingLifetime = 15 * time.Second
	// firstRoundWait is how long after the start requests wait for the first round. It is shorter than
	// an election.
	firstRoundWait = 300 * time.Millisecond
)

// foreignListing records that another cluster lists this node as a member.
type foreignListing struct {
	api, cluster string
	founded      time.Time // by the monotonic clock, because either cluster may have had a wrong date
	confirmed    time.Time
}

// foreignClusterWatch looks for other clusters at the retry_join addresses of a member.
type foreignClusterWatch struct {
	joiner  *joiner
	replica *replica.Replica
	now     func() time.Time // cluster time
	// informed is closed after the first round, or after firstRoundWait.
	informed chan struct{}
	roundMu  sync.Mutex // held during checkAddresses

	found   atomic.Pointer[map[string]string] // the IDs of other clusters, by API address
	listing atomic.Pointer[foreignListing]    // of the oldest cluster that lists this node, or nil
	// unreadable holds the errors of the addresses that answer, but not with the status of a node.
	unreadable atomic.Pointer[map[string]string]
}

// run asks the addresses until ctx ends.
func (w *foreignClusterWatch) run(ctx context.Context) {
	release := sync.OnceFunc(func() { close(w.informed) })
	defer release()
	if !w.joiner.cfg.Join.automatic() {
		return
	}
	defer time.AfterFunc(firstRoundWait, release).Stop()
	for pause := retryJoinInterval; ctx.Err() == nil; task.Sleep(ctx, task.UntilTick(pause)) {
		longest := foreignCheckInterval
		w.roundMu.Lock()
		if w.checkAddresses(ctx) && !w.fault().Exists() {
			longest = settledCheckInterval
		}
		w.roundMu.Unlock()
		release()
		pause = min(2*pause, longest)
	}
}

// checkAddresses runs one round. It reports whether every address has named a leader.
func (w *foreignClusterWatch) checkAddresses(ctx context.Context) (settled bool) {
	j, own := w.joiner, w.joiner.identity.clusterID()
	found, unreadable, asked := map[string]string{}, map[string]string{}, map[string]bool{}
	query := j.askAddress
	if others, _ := j.raft.OtherVoters(); len(others) == 0 { // as the founder of a second cluster is
		query = j.searchAddress
	}
	var answers, leaders int
	for api, p := range j.queryJoinAddresses(ctx, j.cfg.Join.currentAddresses(ctx), query) {
		if answers++; p.Leader != "" && p.ClusterID != "" {
			leaders++
		}
		if p.unreadable != nil {
			unreadable[api] = p.unreadable.Error()
		}
		if p.ClusterID == "" || p.ClusterID == own {
			continue
		}
		if found[api] = p.ClusterID; w.foreignClusters()[api] != p.ClusterID {
			j.cfg.Logger.Warn("retry_join names a node of another cluster", "address", api, "its_cluster", p.ClusterID,
				"own_cluster", own)
		}
		switch l := w.listing.Load(); {
		case p.Leader != "" && !asked[p.Leader]:
			asked[p.Leader] = true
			w.updateListing(ctx, api, p.Leader)
		case p.Leader == "" && l != nil && l.cluster == p.ClusterID: // without a leader, its members cannot change
			w.listing.Store(&foreignListing{l.api, l.cluster, l.founded, time.Now()})
		}
	}
	w.found.Store(&found)
	w.unreadable.Store(&unreadable)
	if l := w.listing.Load(); l != nil && time.Since(l.confirmed) > listingLifetime {
		w.listing.Store(nil)
	}
	return answers > 0 && leaders == answers
}

// updateListing asks the leader of another cluster whether it lists this node. A node that has a cluster key
// or a key service believes only a leader that proves it. Any other node trusts the address, as Init does.
func (w *foreignClusterWatch) updateListing(ctx context.Context, api, leader string) {
	answer, err := w.joiner.queryMembership(ctx, leader)
	if errors.Is(err, errNothingToProve) {
		answer, err = w.joiner.queryMembershipBy(ctx, leader, &joinSecret{anonymous: true})
	}
	switch known, founded := w.listing.Load(), time.Now().Add(-answer.Age); {
	case err != nil:
		w.joiner.cfg.Logger.Debug("failed to ask another cluster whether it lists this node", "address", api,
			"error", err)
	case answer.Cluster == w.joiner.identity.clusterID(): // the API has named the wrong leader
	case !answer.Listed || answer.Age == 0:
		if known != nil && known.cluster == answer.Cluster {
			w.listing.Store(nil)
		}
	case known == nil || known.cluster == answer.Cluster || founded.Before(known.founded):
		w.listing.Store(&foreignListing{api, answer.Cluster, founded, time.Now()})
	}
}

// foreignClusters returns the IDs of the other clusters of the last round, by API address.
func (w *foreignClusterWatch) foreignClusters() map[string]string {
	if found := w.found.Load(); found != nil {
		return *found
	}
	return nil
}

// refusal returns the reason to refuse a new request. A request that arrives at the start would
// otherwise wait for the election, and be served before fault can judge.
func (w *foreignClusterWatch) refusal(ctx context.Context, caughtUp bool) fsm.HealthProblem {
	if !caughtUp {
		select {
		case <-w.informed:
		case <-ctx.Done():
		}
		if w.listing.Load() != nil {
			return fsm.HealthProblem{
				Cause: fsm.CauseStarting, Reason: "this node is starting, and another cluster lists it as a member",
			}
		}
	}
	return w.fault()
}

// fault returns a problem if an older cluster lists this node. A restore or a promotion shows that an
// operator wants the node's own cluster. The state is judged at each call, because a starting node
// learns of the listing before it has applied its log.
func (w *foreignClusterWatch) fault() fsm.HealthProblem {
	l := w.listing.Load()
	if l == nil {
		return fsm.HealthProblem{}
	}
	second, now := false, w.now()
	w.replica.View(func(m *fsm.Machine) {
		own := ageOf(m, now)
		second = m.Maintenance().LastRestore().StoreEpoch == 0 && own != 0 && own < time.Since(l.founded)
	})
	if !second {
		return fsm.HealthProblem{}
	}
	return fsm.HealthProblem{Cause: fsm.CauseSecondCluster, Reason: fmt.Sprintf(
		"init has created a second cluster on this node, which the older cluster %s at %s lists as its member. "+
			"To return, check with `grove status -address=%[2]s` that the older cluster serves, and that your "+
			"tokens work there. Then stop this node, move its data directory aside, and start it. "+
			"To keep both clusters, remove the addresses of the older one from retry_join, and restart this node",
		l.cluster, l.api)}
}

// ageOf returns how long the cluster has existed at a cluster time, and 0 only before Init.
func ageOf(m *fsm.Machine, now time.Time) time.Duration {
	if founded := foundingTime(m); founded != 0 {
		return max(1, token.InstantOf(now).Sub(founded))
	}
	return 0
}

// foundingTime returns when the cluster made its first data key, which Init does. If a restore has
// replaced its keys, it returns the time of that restore. It returns 0 before Init.
func foundingTime(m *fsm.Machine) token.Instant {
	for _, k := range m.Keyring().Keys {
		if k.Cluster == m.ClusterIdentity().ClusterID {
			return k.Installed
		}
	}
	return m.Maintenance().LastRestore().Restored
}
