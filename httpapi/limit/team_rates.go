package limit

import (
	"maps"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm/namespace"
)

// Traffic is a class of requests. Each class has a whole rate and accounts of its own, so strangers use up nothing
// that tokens need, and a flood of other requests prevents no revocation.
type Traffic uint8

// The classes of traffic.
const (
	TokenTraffic Traffic = iota
	StrangerTraffic
	RevocationTraffic
	// BackgroundTraffic is the leader's work for mounts, such as rotations.
	BackgroundTraffic
	// SudoTraffic exists only in the root namespace, because a team writes its own policies.
	SudoTraffic
)

type teamTraffic struct {
	team    namespace.ID
	traffic Traffic
}

const (
	// burstSeconds is how far a namespace may be ahead of its rate.
	burstSeconds = 2
	// minSweep is the number of buckets or accounts below which none is dropped.
	minSweep = 1024
	// RefusalPause delays a refusal by the limits of a team. Clients that retry at once would otherwise keep the
	// processors busy with refusals.
	RefusalPause = 250 * time.Millisecond
)

// NamespaceRate is the rate of one namespace, in requests per second.
type NamespaceRate struct {
	ID   namespace.ID
	Rate int64
}

// TeamOf returns the team that has a namespace. The result is zero for the root namespace.
func TeamOf(table namespace.Table, id namespace.ID) NamespaceRate {
	if id == namespace.Root {
		return NamespaceRate{}
	}
	team := table.TeamOf(id)
	if team == "" {
		return NamespaceRate{}
	}
	return NamespaceRate{ID: team, Rate: table.Get(team).OwnLimits(0).Rate}
}

// weight is the rate in multiples of the default.
func (r NamespaceRate) weight() int {
	return 1 + int(min(max(0, r.Rate-1)/namespace.DefaultRate, 1<<16))
}

// TeamRates counts the requests of namespaces at one node. It is safe for concurrent use, and the zero value is ready.
type TeamRates struct {
	mu      sync.Mutex
	emptyAt map[rateBucket]time.Time // when the counted requests are within the rate; see Rate
	sweepAt int                      // the number of buckets at which the empty ones are dropped
}

// rateBucket includes the rate, so that a new one applies at once.
type rateBucket struct {
	NamespaceRate
	traffic Traffic
}

// Admit counts a request against all rates or none. If it refuses, it returns the exceeded rate and a positive wait.
func (t *TeamRates) Admit(rates []NamespaceRate, traffic Traffic, clock func() time.Time) (NamespaceRate, time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := clock() // inside the lock, or a request that another has overtaken would look like a step back
	if len(t.emptyAt) >= t.sweepAt {
		buckets := map[rateBucket]time.Time{}
		maps.Copy(buckets, t.emptyAt)
		maps.DeleteFunc(buckets, func(_ rateBucket, at time.Time) bool { return !at.After(now) })
		t.emptyAt, t.sweepAt = buckets, max(minSweep, 2*len(buckets))
	}
	backlog := func(r NamespaceRate) time.Duration {
		ahead := t.emptyAt[rateBucket{r, traffic}].Sub(now)
		if ahead < 0 || ahead > burstSeconds*time.Second { // the latter follows a step back of the clock
			ahead = 0
		}
		return ahead + time.Second/time.Duration(r.Rate)
	}
	for _, r := range rates {
		if excess := backlog(r) - burstSeconds*time.Second; excess > 0 {
			return r, excess
		}
	}
	for _, r := range rates {
		t.emptyAt[rateBucket{r, traffic}] = now.Add(backlog(r))
	}
	return NamespaceRate{}, 0
}
