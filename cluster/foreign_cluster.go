package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// A member keeps asking its retry_join addresses for their cluster. Another cluster there is only a
// warning, because an address may be a mistake or may have changed hands. The exception is an older
// cluster that expects this node: it lists the node, or its own retry_join leads to the node's cluster.
// Init would have been refused if that cluster had answered, and clients would get a second, empty
// cluster. The node therefore serves nothing.

const (
	// foreignCheckInterval is the longest pause between two rounds while an address has no leader to
	// report, or leads to another cluster. settledCheckInterval applies otherwise.
	foreignCheckInterval = 5 * time.Second
	settledCheckInterval = 20 * time.Second
	// listingLifetime is how long a listing stays in force while no node of its cluster answers.
	listingLifetime = 15 * time.Second
	// firstRoundWait is how long after the start requests wait for the first round. It is shorter than
	// an election.
	firstRoundWait = 300 * time.Millisecond
	// maxMetClusters bounds foreignClusterWatch.met.
	maxMetClusters = 64
	// severalNodes takes the place of a node ID for an address that may be a load balancer.
	severalNodes = "several nodes"
)

// founding is the time of a cluster's Init.
type founding struct {
	cluster string
	date    token.Instant // in the time of that cluster, which may be wrong
	local   time.Time     // by this node's monotonic clock; late by the delay of an answer
}

// before reports whether f is the older of two clusters. The dates decide, corrected by the difference
// between the two clusters' clocks. That difference is rounded, so that both sides compute the same gap,
// however small it is. A slow answer only makes the other side look younger, so the two never both yield.
func (f founding) before(other founding) bool {
	dates := other.date.Sub(f.date)
	gap := dates + (other.local.Sub(f.local) - dates).Round(time.Second)
	return gap > 0 || gap == 0 && f.cluster < other.cluster
}

// foreignListing records that another cluster expects this node.
type foreignListing struct {
	founding
	api       string
	met       bool // the retry_join of that cluster has led to this node's cluster
	confirmed time.Time
}

// foreignClusterWatch looks for other clusters at the retry_join addresses of a member.
type foreignClusterWatch struct {
	joiner  *joiner
	replica *replica.Replica
	now     func() time.Time // cluster time
	// informed is closed after the first round, or after firstRoundWait.
	informed chan struct{}

	roundMu sync.Mutex
	nodeAt  map[string]string // the ID of the node that answers, or severalNodes, by API address

	found   atomic.Pointer[map[string]string] // the IDs of other clusters, by API address
	listing atomic.Pointer[foreignListing]    // of the oldest cluster that expects this node, or nil
	// met holds the IDs of the other clusters of all rounds, because a load balancer hides a second
	// cluster as soon as it stops serving.
	met atomic.Pointer[[]string]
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
		if w.checkAddressesLocked(ctx) {
			longest = settledCheckInterval
		}
		w.roundMu.Unlock()
		release()
		pause = min(2*pause, longest)
	}
}

// checkAddressesLocked runs one round. It reports whether every other address has named a leader, and no
// other cluster is known. The caller holds w.roundMu.
func (w *foreignClusterWatch) checkAddressesLocked(ctx context.Context) (settled bool) {
	j, own := w.joiner, w.joiner.identity.clusterID()
	found, unreadable := map[string]string{}, map[string]string{}
	asked, hasLeader := map[string]bool{}, map[string]bool{}
	addresses, before := j.cfg.Join.currentAddresses(ctx), w.listing.Load()
	for api, p := range j.queryJoinAddresses(ctx, w.planQuestions(addresses), j.askAnyAddress) {
		w.recordNode(api, p.NodeID)
		hasLeader[api] = hasLeader[api] || p.Leader != "" && p.ClusterID != ""
		if p.unreadable != nil && !j.isOwnAddress(api) {
			unreadable[api] = p.unreadable.Error()
		}
		if p.ClusterID == "" || p.ClusterID == own {
			continue
		}
		found[api] = p.ClusterID
		w.recordCluster(api, p.ClusterID)
		switch l := w.listing.Load(); {
		case p.Leader != "" && !asked[p.Leader]:
			asked[p.Leader] = true
			w.updateListing(ctx, api, p.Leader)
		case p.Leader == "" && l != nil && l.cluster == p.ClusterID: // without a leader, its members cannot change
			w.listing.Store(&foreignListing{l.founding, l.api, l.met, time.Now()})
		}
	}
	w.found.Store(&found)
	w.unreadable.Store(&unreadable)
	if before != nil && time.Since(before.confirmed) > listingLifetime {
		w.listing.CompareAndSwap(before, nil) // unless it has been confirmed meanwhile
	}
	return len(addresses) > 0 && len(found) == 0 && w.listing.Load() == nil &&
		!slices.ContainsFunc(addresses, func(api string) bool { return !hasLeader[api] && !j.isOwnAddress(api) })
}

// planQuestions repeats the addresses that may be load balancers, so that a round reaches the nodes behind
// them. A sole voter repeats all, because a balancer may have shown it only itself.
func (w *foreignClusterWatch) planQuestions(addresses []string) (questions []string) {
	others, _ := w.joiner.raft.OtherVoters()
	maps.DeleteFunc(w.nodeAt, func(api, _ string) bool { return !slices.Contains(addresses, api) })
	for _, api := range addresses {
		times := 1
		if len(others) == 0 || w.nodeAt[api] == severalNodes {
			times = balancerQuestions
		}
		questions = append(questions, slices.Repeat([]string{api}, times)...)
	}
	return questions
}

// recordNode notes that the node id, if any, has answered at api.
func (w *foreignClusterWatch) recordNode(api, id string) {
	if known := w.nodeAt[api]; known == "" {
		w.nodeAt[api] = id
	} else if id != "" && id != known {
		w.nodeAt[api] = severalNodes
	}
}

// recordCluster notes another cluster, and warns of it once.
func (w *foreignClusterWatch) recordCluster(api, cluster string) {
	met := w.metClusters()
	if slices.Contains(met, cluster) {
		return
	}
	w.met.Store(new(append([]string{cluster}, met[:min(len(met), maxMetClusters-1)]...)))
	w.joiner.cfg.Logger.Warn("retry_join names a node of another cluster", "address", api, "its_cluster", cluster,
		"own_cluster", w.joiner.identity.clusterID())
}

// metClusters returns the IDs of the other clusters to which retry_join has led since the start.
func (w *foreignClusterWatch) metClusters() []string {
	if met := w.met.Load(); met != nil {
		return *met
	}
	return nil
}

// updateListing asks the leader of another cluster whether it expects this node. A node that has a cluster
// key or a key service believes only a leader that proves it.
func (w *foreignClusterWatch) updateListing(ctx context.Context, api, leader string) {
	j := w.joiner
	answer, err := j.queryMembership(ctx, leader)
	if errors.Is(err, errNothingToProve) {
		answer, err = j.queryMembershipBy(ctx, leader, &joinSecret{anonymous: true})
	}
	now := time.Now()
	theirs := founding{answer.Cluster, answer.Founded, now.Add(-answer.Age)}
	// A cluster at the address of one of this node's members is the intruder, even if the correction of its
	// clock has made it look older.
	met := answer.Met && !w.hasMemberAt(leader)
	known := w.listing.Load()
	if known != nil && known.cluster == answer.Cluster {
		met = met || known.met                // a new leader may not have seen this cluster
		if known.local.Before(theirs.local) { // the fastest answer has measured best
			theirs = known.founding
		}
	}
	switch {
	case err != nil:
		j.cfg.Logger.Debug("failed to ask another cluster whether it expects this node", "address", api, "error", err)
	case answer.Cluster == j.identity.clusterID(): // the API has named the wrong leader
	case !answer.Listed && !met || answer.Founded == 0:
		if known != nil && known.cluster == answer.Cluster {
			w.listing.Store(nil)
		}
	case known == nil || known.cluster == answer.Cluster || theirs.before(known.founding):
		w.listing.Store(&foreignListing{theirs, api, met, now})
	}
}

// hasMemberAt reports whether another member of this node's cluster has the cluster address addr.
func (w *foreignClusterWatch) hasMemberAt(addr string) bool {
	servers := w.joiner.raft.Get().GetConfiguration().Configuration().Servers
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.Address) == addr })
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
				Cause: fsm.CauseStarting, Reason: "this node is starting, and another cluster expects it as a member",
			}
		}
	}
	return w.fault()
}

// fault returns a problem if an older cluster expects this node. A restore or a promotion shows that an
// operator wants the node's own cluster. The state is judged at each call, because a starting node
// learns of the listing before it has applied its log.
func (w *foreignClusterWatch) fault() fsm.HealthProblem {
	l := w.listing.Load()
	if l == nil {
		return fsm.HealthProblem{}
	}
	second, local, now := false, time.Now(), token.InstantOf(w.now())
	w.replica.View(func(m *fsm.Machine) {
		date := foundingTime(m)
		own := founding{m.ClusterIdentity().ClusterID, date, local.Add(-now.Sub(date))}
		second = m.Maintenance().LastRestore().StoreEpoch == 0 && date != 0 && l.before(own)
	})
	if !second {
		return fsm.HealthProblem{}
	}
	return fsm.HealthProblem{Cause: fsm.CauseSecondCluster, Reason: fmt.Sprintf(
		"init has created a second cluster on this node, which the older cluster %s at %s expects as its member. "+
			"To return, check with `grove status -address=%[2]s` that the older cluster serves. "+
			"Then stop this node, move its data directory aside, and start it. "+
			"To keep both clusters, remove the addresses of the older one from retry_join, and restart this node",
		l.cluster, l.api)}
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
