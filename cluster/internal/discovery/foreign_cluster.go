package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/internal/enroll"
	"github.com/tokengrove/grove/cluster/internal/nodeid"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// A member keeps asking its retry_join addresses for their cluster. Another cluster there causes
// only a warning, because an address may be a mistake or may have changed hands. One exception is a
// node that has lost its data and was initialized while the other members were down. Its clients
// would get a second, empty cluster, so the node serves nothing. It recognizes this case by a
// listing: an older cluster lists the node as a member. The other cluster's age alone proves
// nothing, because a leftover directory, a retired cluster and a standby can all be older.
// The other exception is a cluster that nobody uses; see leftover_cluster.go.

const (
	// foreignCheckInterval is the longest pause between two rounds while an address has no leader to
	// report, or an older cluster lists this node. settledCheckInterval applies otherwise.
	foreignCheckInterval = 5 * time.Second
	settledCheckInterval = 20 * time.Second
	// listingLifetime is how long a listing stays in force while no node of its cluster answers.
	listingLifetime = 15 * time.Second
	// firstRoundWait is how long after the node's start requests wait for the first round. It is
	// shorter than an election.
	firstRoundWait = 300 * time.Millisecond
)

// foreignListing records that another cluster lists this node as a member.
type foreignListing struct {
	api, cluster string
	founded      time.Time // by the monotonic clock, because either cluster may have had a wrong date
	confirmed    time.Time
}

// ForeignConfig holds the dependencies of a ForeignWatch.
type ForeignConfig struct {
	Logger    hclog.Logger
	Replica   *replica.Replica
	Raft      *localraft.Handle
	Identity  *nodeid.Store
	Discovery *Client
	Enroll    *enroll.Client
	Now       func() time.Time // cluster time
	// CaughtUp reports whether the replica has been current since the start.
	CaughtUp func() bool
}

// ForeignWatch looks for other clusters at the retry_join addresses of a member.
type ForeignWatch struct {
	cfg ForeignConfig
	// informed is closed after the first round, or after firstRoundWait.
	informed chan struct{}
	roundMu  sync.Mutex // held during CheckAddresses

	found   atomic.Pointer[map[string]string] // the IDs of other clusters, by API address
	listing atomic.Pointer[foreignListing]    // of the oldest cluster that lists this node, or nil
	// unreadable holds the errors of the addresses that answer, but not with the status of a node.
	unreadable atomic.Pointer[map[string]string]

	// destinations is like found, but keeps silent addresses, and is empty if one leads to another member.
	destinations atomic.Pointer[map[string]string]
	used         atomic.Bool // the cluster is known to be no leftover
}

// NewForeignWatch returns a watch that knows no other cluster yet.
func NewForeignWatch(cfg ForeignConfig) *ForeignWatch {
	return &ForeignWatch{cfg: cfg, informed: make(chan struct{})}
}

// Run asks the addresses until ctx ends.
func (w *ForeignWatch) Run(ctx context.Context) {
	release := sync.OnceFunc(func() { close(w.informed) })
	defer release()
	if !w.cfg.Discovery.Automatic() {
		return
	}
	defer time.AfterFunc(firstRoundWait, release).Stop()
	var stopped bool
	for pause := RetryInterval; ctx.Err() == nil; task.Sleep(ctx, task.UntilTick(pause)) {
		longest := foreignCheckInterval
		w.roundMu.Lock()
		settled := w.CheckAddresses(ctx)
		w.roundMu.Unlock()
		release()
		fault := w.Fault()
		if settled && !fault.Exists() && w.cfg.CaughtUp() {
			longest = settledCheckInterval
		}
		if fault.Exists() && !stopped {
			w.cfg.Logger.Error("this node serves no client", "reason", fault.Reason)
		}
		stopped = fault.Exists()
		pause = min(2*pause, longest)
	}
}

// CheckAddresses runs one round. It reports whether every address has named a leader. Rounds must
// not overlap.
func (w *ForeignWatch) CheckAddresses(ctx context.Context) (settled bool) {
	client := w.cfg.Discovery
	own := w.cfg.Identity.ClusterID()
	found, unreadable, asked := map[string]string{}, map[string]string{}, map[string]bool{}
	query := client.askAddress
	// The founder of a second cluster is a sole voter, so a sole voter asks more thoroughly.
	if others, _ := w.cfg.Raft.OtherVoters(); len(others) == 0 {
		query = client.searchAddress
	}
	answers := map[string]Location{}
	settled = true
	for api, p := range client.queryJoinAddresses(ctx, client.Addresses(ctx), query) {
		answers[api] = p
		if p.Leader == "" || p.ClusterID == "" {
			settled = false
		}
		if p.unreadable != nil {
			unreadable[api] = p.unreadable.Error()
		}
		if p.ClusterID == "" || p.ClusterID == own {
			continue
		}
		found[api] = p.ClusterID
		if w.Clusters()[api] != p.ClusterID {
			w.cfg.Logger.Warn("retry_join names a node of another cluster", "address", api, "its_cluster", p.ClusterID,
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
	w.trackDestinations(answers)
	w.found.Store(&found)
	w.unreadable.Store(&unreadable)
	if l := w.listing.Load(); l != nil && time.Since(l.confirmed) > listingLifetime {
		w.listing.Store(nil)
	}
	return settled && len(answers) > 0
}

// updateListing asks the leader of another cluster whether it lists this node. A node that has a
// cluster key or a key service believes only a leader that proves access to the same key. Any other
// node trusts the address, as Init does.
func (w *ForeignWatch) updateListing(ctx context.Context, api, leader string) {
	answer, err := w.cfg.Enroll.QueryMembership(ctx, leader)
	if errors.Is(err, enroll.ErrNothingToProve) {
		answer, err = w.cfg.Enroll.QueryMembershipUnproved(ctx, leader)
	}
	known := w.listing.Load()
	founded := time.Now().Add(-answer.Age)
	switch {
	case err != nil:
		w.cfg.Logger.Debug("failed to ask another cluster whether it lists this node", "address", api,
			"error", err)
	case answer.Cluster == w.cfg.Identity.ClusterID(): // the API has named the wrong leader
	case !answer.Listed || answer.Age == 0:
		if known != nil && known.cluster == answer.Cluster {
			w.listing.Store(nil)
		}
	case known == nil || known.cluster == answer.Cluster || founded.Before(known.founded):
		w.listing.Store(&foreignListing{api, answer.Cluster, founded, time.Now()})
	}
}

// Clusters returns the IDs of the other clusters of the last round, by API address.
func (w *ForeignWatch) Clusters() map[string]string {
	if found := w.found.Load(); found != nil {
		return *found
	}
	return nil
}

// Unreadable returns the errors of the addresses that answer, but not with the status of a node.
func (w *ForeignWatch) Unreadable() map[string]string {
	if unreadable := w.unreadable.Load(); unreadable != nil {
		return *unreadable
	}
	return nil
}

// AwaitFirstRound returns after the first round of questions, or after firstRoundWait.
func (w *ForeignWatch) AwaitFirstRound(ctx context.Context) {
	select {
	case <-w.informed:
	case <-ctx.Done():
	}
}

// Refusal returns the reason to refuse a new request. A node that has not caught up does not know
// the age of its own cluster yet, so it refuses as long as any other cluster lists it.
func (w *ForeignWatch) Refusal(caughtUp bool) fsm.HealthProblem {
	if !caughtUp && w.listing.Load() != nil {
		return fsm.HealthProblem{
			Cause: fsm.CauseStarting, Reason: "this node is starting, and another cluster lists it as a member",
		}
	}
	if !caughtUp && w.seemsLeftover() {
		return fsm.HealthProblem{
			Cause: fsm.CauseStarting, Reason: "this node is starting, and its retry_join names another cluster",
		}
	}
	return w.Fault()
}

// Fault returns a problem if this node must not serve beside another cluster. It reads the state at
// each call, because a starting node learns of that cluster before it has applied its log.
func (w *ForeignWatch) Fault() fsm.HealthProblem { return cmp.Or(w.listingFault(), w.leftoverFault()) }

// listingFault returns a problem if an older cluster lists this node. There is no problem if this
// node's cluster was restored or promoted, because that shows that an operator wants it.
func (w *ForeignWatch) listingFault() fsm.HealthProblem {
	l := w.listing.Load()
	if l == nil {
		return fsm.HealthProblem{}
	}
	second := false
	now := w.cfg.Now()
	w.cfg.Replica.View(func(m *fsm.Machine) {
		age := enroll.ClusterAge(m, now)
		restored := m.Maintenance().LastRestore().StoreEpoch != 0
		second = !restored && age != 0 && age < time.Since(l.founded)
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
