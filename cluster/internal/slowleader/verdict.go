package slowleader

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// A leader is slow if a write through it costs at least minCost, and slowFactor times as much as
	// through another voter.
	minCost    = 40 * time.Millisecond
	slowFactor = 4
	// graveCost is the cost from which a leader hands over even to a resting voter; see rest.
	graveCost = time.Second
	// noMajority is the cost of a write through a voter that cannot form a majority, because too
	// few others reach it.
	noMajority time.Duration = math.MaxInt64
)

// survey is one measurement of all voters.
type survey struct {
	leader    raft.ServerID
	sync      time.Duration // the duration of a sync on the leader's disk
	committed uint64        // the commit index when the survey began
	need      int           // the number of followers that a leader needs for a majority
	reports   map[raft.ServerID]report
	// distances holds, for each follower, the part of its round trip to the leader that is due to
	// distance and not to a fault.
	distances map[raft.ServerID]time.Duration
}

// verdict compares the leader with the best successor.
type verdict struct {
	successor  raft.ServerID // "" if there is none
	own, their time.Duration // the cost of a write through the leader, and through the successor
}

// cost estimates the duration of a write if id leads. That is the longer of sync, the time of id's
// own disk, and the time in which enough followers for a majority receive and sync an entry.
//
// The present leader does not count as a follower of another voter, because a successor that needs
// it would be no faster. The round trips are those that the followers have measured to id, since a
// node that lacks processor time sends only in the moments in which it runs. For the present
// leader, the distance is subtracted from each round trip.
func (s survey) cost(id raft.ServerID, sync time.Duration) time.Duration {
	var followers []time.Duration
	for follower, r := range s.reports {
		if trip, ok := r.RoundTrips[id]; ok {
			if id == s.leader {
				trip = max(0, trip-s.distances[follower])
			}
			followers = append(followers, trip+r.Sync)
		}
	}
	return max(sync, slowestOfMajority(followers, s.need))
}

// slowestOfMajority returns the time after which need of the followers have answered.
func slowestOfMajority(followers []time.Duration, need int) time.Duration {
	if need < 1 || len(followers) < need {
		return noMajority
	}
	slices.Sort(followers)
	return followers[need-1]
}

// judge finds the voter through which a write would be fastest.
func (s survey) judge() verdict {
	v := verdict{own: s.cost(s.leader, s.sync), their: noMajority}
	if v.own == noMajority {
		return v
	}
	for id, r := range s.reports {
		mayLead := r.Eligible && r.LastIndex >= s.committed
		keepsResting := r.Resting && v.own < graveCost
		if !mayLead || keepsResting {
			continue
		}
		cost := s.cost(id, r.Sync)
		if cost != noMajority && (v.successor == "" || s.compare(id, v.successor) < 0) {
			v.successor, v.their = id, cost
		}
	}
	return v
}

// compare orders two successors by their speed. If their speeds are about the same, the one with
// the longer log comes first, because a slow leader may take long to send the missing entries.
func (s survey) compare(a, b raft.ServerID) int {
	const step = minCost / 2
	ra, rb := s.reports[a], s.reports[b]
	// Among three voters, either successor needs the disks of both followers, so their costs hardly
	// differ. Adding the successor's own sync tells them apart.
	costA, costB := s.cost(a, ra.Sync)+ra.Sync, s.cost(b, rb.Sync)+rb.Sync
	return cmp.Or(cmp.Compare(costA/step, costB/step), cmp.Compare(rb.LastIndex, ra.LastIndex), cmp.Compare(costA, costB))
}

// leaderIsSlow reports whether the leader should hand over. least is minCost, scaled by the
// performance multiplier.
func (v verdict) leaderIsSlow(least time.Duration) bool {
	return v.own >= least && v.own/slowFactor >= v.their
}

const (
	minRest = time.Minute
	maxRest = time.Hour
)

// rest is the time after a hand-over in which the former leader is not chosen as a successor. A
// load that slows down whichever node leads would otherwise pass the leadership around for ever.
type rest struct {
	until  time.Time
	length time.Duration
}

// next returns the rest after a hand-over at now. It lasts minRest, unless the previous rest r
// ended less than its own length ago. Then it lasts four times as long as r, up to maxRest.
func (r rest) next(now time.Time) rest {
	length := minRest
	if now.Sub(r.until) < r.length {
		length = min(4*r.length, maxRest)
	}
	return rest{now.Add(length), length}
}
