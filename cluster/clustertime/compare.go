package clustertime

import (
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// ownClockTolerance is how close to the majority a node's own clock must be for the node to follow it
// exactly. With synchronized clocks, cluster time thus is the plain wall clock.
const ownClockTolerance = 100 * time.Millisecond

// Reading is the answer of one voter, brought forward to the time of the comparison.
type Reading struct {
	// Wall is the voter's wall clock, give or take Error.
	Wall  token.Instant
	Error time.Duration
	// Report is zero for the node itself, and for a voter that has sent none. Its Now is a lower
	// bound of the voter's cluster time.
	Report Report
}

// Round holds the input of one comparison.
type Round struct {
	// Readings has the voters that have answered in this round, including the node itself if it votes.
	Readings []Reading
	// NonVoters has the reports of the other members. Their clocks do not count, but they may have kept
	// running while all voters were off.
	NonVoters []Report
	// Quorum is a majority of all voters, whether they answer or not.
	Quorum int
	// Limit is the largest difference between clocks that agree.
	Limit time.Duration
	// Own is the node's own wall clock.
	Own token.Instant
	// OldLeaderStamp is the time of the last log entry if the leader runs an earlier release, and
	// otherwise 0. The time of such a leader stands still while the log is ahead of its clock.
	OldLeaderStamp token.Instant
}

// Agrees reports whether the clocks of a majority are within the limit of each other.
func (r Round) Agrees() bool {
	walls := r.sorted(0)
	for i := r.Quorum - 1; i < len(walls); i++ {
		if walls[i].Sub(walls[i+1-r.Quorum]) <= r.Limit {
			return true
		}
	}
	return false
}

// sorted returns the wall clocks in ascending order, each moved by its error in the direction of sign.
func (r Round) sorted(sign time.Duration) []token.Instant {
	walls := make([]token.Instant, len(r.Readings))
	for i, v := range r.Readings {
		walls[i] = v.Wall.Add(sign * v.Error)
	}
	slices.Sort(walls)
	return walls
}

// majority returns the time nearest to expected that no majority of the voters contradicts. If the
// number of voters is odd and all answer, that is their median. r.Agrees must be true.
func (r Round) majority(expected token.Instant) token.Instant {
	earliest := r.sorted(-1)[len(r.Readings)-r.Quorum] // the clocks of a majority have reached it
	latest := r.sorted(1)[r.Quorum-1]                  // the clocks of a majority have not passed it
	reading := min(max(expected, earliest), latest)
	if r.Own.Sub(reading).Abs() <= ownClockTolerance {
		return r.Own
	}
	return reading
}

// Compare returns the Clock after a round. The node must have applied the committed log.
func (c Clock) Compare(at Uptime, r Round) Clock {
	if !c.compared {
		c.compared = true
		c.doubt.Since = c.Now(at)
	}
	c.agreed = r.Agrees()
	if r.OldLeaderStamp != 0 && c.agreed {
		// The time of such a leader can stand still, so this node's must too. If it ran on, the
		// tokens that the leader issues could be expired here as soon as they arrive.
		reading := r.majority(c.RealNow(at))
		c.followMajority(at, r.OldLeaderStamp, reading)
		c.floor = r.OldLeaderStamp
		c.base = reading.Add(-time.Duration(at))
		return c
	}
	for _, v := range r.Readings {
		c.learn(at, v.Report)
	}
	for _, report := range r.NonVoters {
		c.learn(at, report)
	}
	switch now := c.Now(at); {
	case c.agreed && c.known:
		c.followMajority(at, now, r.majority(c.RealNow(at)))
	case c.agreed:
		reading := r.majority(now.Add(-c.logged.Offset()))
		c.followMajority(at, c.logged.Resume(now, reading), reading)
	case c.known:
		c.doubt = Doubt{}
	default:
		c.countCertainPause(at, r)
		c.estimatePause(c.Now(at), r)
	}
	return c
}

// learn adopts the cluster time of a peer that is clearly ahead of this node. While this node does
// not know how long the voters were off, it adopts any later time, and the offset of a peer that
// knows.
func (c *Clock) learn(at Uptime, peer Report) {
	if peer == (Report{}) || peer.Epoch != c.epoch {
		return
	}
	ahead := peer.Now > c.Now(at)
	farAhead := peer.Now.Sub(c.Now(at)) > token.ClockTolerance
	if farAhead || (ahead && !c.known) {
		c.set(at, peer.Now)
	}
	switch {
	case peer.Known && (farAhead || !c.known):
		c.known = true
		c.setOffset(c.Now(at), peer.Offset)
	case !peer.Known && !c.known:
		c.doubt.Since = min(c.doubt.Since, peer.Since)
	}
}

// followMajority sets cluster time to now or to the reading of the majority, whichever is later. It
// follows the reading even if that is slightly earlier than expected (see setOffset), so that the
// drift of the monotonic clock does not add up.
func (c *Clock) followMajority(at Uptime, now, reading token.Instant) {
	now = max(now, reading)
	c.setOffset(now, now.Sub(reading))
	c.set(at, reading.Add(c.era.Offset))
	c.known = true
	c.doubt = Doubt{}
}

// countCertainPause handles a round without agreement after all voters were off. It advances
// cluster time to the latest time that the clocks of a majority have all reached. If that part of
// the pause were added later, it would shorten the tokens that are issued meanwhile. Every majority
// includes a right clock, so a minority of wrong clocks makes no token expire.
func (c *Clock) countCertainPause(at Uptime, r Round) {
	if len(r.Readings) < r.Quorum {
		return
	}
	now := c.Now(at)
	var resumed []token.Instant
	for _, wall := range r.sorted(-1) {
		t := c.logged.Resume(now, wall)
		// Resume limits a very long pause, so each round would add a further part of it.
		if c.logged.Resume(t, wall) != t {
			t = max(now, wall)
		}
		resumed = append(resumed, t)
	}
	slices.Sort(resumed)
	if reached := resumed[len(resumed)-r.Quorum]; reached.Sub(now) > token.ClockTolerance {
		c.set(at, reached)
	}
}

// estimatePause records in Doubt the longest pause that any clock suggests. If a majority has
// answered, it also estimates real time, which decides no deadline. The estimate is the earliest
// clock that is not behind the expected real time, or the latest clock if all are behind.
func (c *Clock) estimatePause(now token.Instant, r Round) {
	walls := r.sorted(0)
	c.doubt.Pause = 0
	for _, wall := range walls {
		pause := c.logged.Resume(now, wall).Sub(now)
		c.doubt.Pause = max(c.doubt.Pause, pause)
	}
	if len(walls) >= r.Quorum {
		notBehind := now.Add(-c.logged.Offset() - token.ClockTolerance)
		i, _ := slices.BinarySearch(walls, notBehind)
		realNow := walls[min(i, len(walls)-1)]
		c.setOffset(now, now.Sub(realNow))
	}
}
