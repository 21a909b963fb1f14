// Package clustertime decides what time it is in a cluster. It is pure: the caller passes in all
// readings of clocks, so that a simulation can drive it.
//
// Cluster time decides all deadlines. It follows five rules:
//   - It runs with the monotonic clock, and never goes back within an epoch.
//   - If the clocks of a majority of all voters agree on a later time, it leaps to that time. If they
//     agree on an earlier one, it keeps running, ahead of them by an offset; see token.Calendar.
//   - A node that starts takes the time from a member that has kept running.
//   - After all voters were off, it runs on from the last entry of the log, and adds the time spent
//     switched off; see token.Calendar.Resume. Until a majority agrees, it adds only as much as the
//     clocks of a majority have all reached.
//   - The promotion of a standby begins an epoch. Each node forgets its time, and runs on from the log.
//
// # Decisions
//
// Each node runs cluster time by itself, and compares it with the clocks of the voters and the
// reports of all members. So no log entry is needed while the clocks are right, and any node can
// lead.
//
// When clocks are set forward, cluster time leaps to their new reading, and never by the size of
// the step. Otherwise clocks that fall back to 1970 and are then corrected would add decades, and
// every token would expire.
//
// docs/architecture.md explains how restores, promotions and pauses affect cluster time.
package clustertime

import (
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// Uptime is a reading of a node's monotonic clock.
type Uptime time.Duration

// Clock is one node's knowledge of cluster time. It is a value. The zero Clock is that of a node that
// has just started.
type Clock struct {
	base  token.Instant // cluster time at uptime 0
	floor token.Instant // the lower limit of Now: its value when base was last moved

	epoch  uint64         // as in the log
	logged token.Calendar // as in the log
	era    token.Era      // the present era, which the log may not have yet

	compared bool // Compare has run
	known    bool // see Report.Known
	agreed   bool // a majority agreed in the last comparison
	doubt    Doubt
}

// Log is what the applied log says about time.
type Log struct {
	// Stamp is the time of the last entry.
	Stamp    token.Instant
	Calendar token.Calendar
	// Epoch changes with each promotion that replaces the time of the cluster.
	Epoch uint64
}

// Doubt describes the time that may have passed while all voters were off. The zero value means none.
type Doubt struct {
	// Since is the cluster time at which the voters resumed. Later deadlines are not in doubt.
	Since token.Instant
	// Pause is the longest pause that the clock of an answering voter suggests.
	Pause time.Duration
}

// Report is what a node tells the others about its cluster time. The JSON names are a wire format.
type Report struct {
	Now    token.Instant `json:"now"`
	Offset time.Duration `json:"offset,omitempty"`
	// Known means that Now includes the time for which all voters were off. If Known is false, Since
	// holds the node's Doubt.Since.
	Known bool          `json:"known,omitempty"`
	Since token.Instant `json:"since,omitempty"`
	Epoch uint64        `json:"epoch,omitempty"`
}

// Now returns cluster time.
func (c Clock) Now(at Uptime) token.Instant { return max(c.floor, c.base.Add(time.Duration(at))) }

// RealNow returns real time.
func (c Clock) RealNow(at Uptime) token.Instant { return c.Now(at).Add(-c.era.Offset) }

// Calendar returns the calendar of the log, with the present era.
func (c Clock) Calendar() token.Calendar { return c.logged.With(c.era) }

// Epoch returns the epoch of the last Log that Follow has seen.
func (c Clock) Epoch() uint64 { return c.epoch }

// Compared reports whether Compare has run. Until then, the Clock knows only the log.
func (c Clock) Compared() bool { return c.compared }

// Agreed reports whether the clocks of a majority of the voters agreed in the last comparison.
func (c Clock) Agreed() bool { return c.agreed }

// Doubt returns the time that may have passed while all voters were off, and that Now does not include.
func (c Clock) Doubt() Doubt { return c.doubt }

// Report returns the node's cluster time for the other nodes, or the zero Report before the first
// comparison.
func (c Clock) Report(at Uptime) Report {
	if !c.compared {
		return Report{}
	}
	return Report{Now: c.Now(at), Offset: c.era.Offset, Known: c.known, Since: c.doubt.Since, Epoch: c.epoch}
}

// UnloggedEra returns the present era, and whether a leader must still add it to the log.
func (c Clock) UnloggedEra() (e token.Era, ok bool) {
	return c.era, c.known && c.era.Offset != c.logged.Offset()
}

// StampInterval returns the longest time that a leader may let pass without an entry, or 0 for no
// limit. Calendar.Resume needs a recent entry to recognize the correction of slow clocks.
func (c Clock) StampInterval() time.Duration {
	if offset := c.logged.Offset(); offset > token.SmallestCorrection {
		return min(max(token.SmallestCorrection, offset/100), time.Hour)
	}
	return 0
}

// Follow returns the Clock after the node has applied log. A Clock that has changed needs a new
// comparison.
func (c Clock) Follow(at Uptime, log Log) (next Clock, changed bool) {
	stamp, logged := log.Stamp, log.Calendar
	if log.Epoch != c.epoch {
		c.epoch = log.Epoch
		c.base = stamp.Add(-time.Duration(at))
		c.floor = 0
		c.logged = logged
		c.era = token.Era{From: stamp, Offset: logged.Offset()}
		c.doubt.Since = min(c.doubt.Since, stamp)
		return c, true
	}
	tolerance := token.ClockTolerance
	if !c.compared {
		tolerance = 0 // the log is the only source of time so far
	}
	if ahead := stamp.Sub(c.Now(at)); ahead > tolerance {
		c.set(at, stamp)
		changed = true
	}
	if logged != c.logged {
		c.logged = logged
		c.era = token.Era{From: stamp, Offset: logged.Offset()}
		changed = true
	}
	return c, changed
}

// set makes cluster time run on from now. Cluster time never goes back: if now is earlier than the
// present cluster time, cluster time stands still until the difference has elapsed.
func (c *Clock) set(at Uptime, now token.Instant) {
	c.floor = c.Now(at)
	c.base = now.Add(-time.Duration(at))
}

// setOffset begins an era at now if offset differs from that of the present era. An offset within
// token.ClockTolerance of the log's offset, of 0 or of the present offset is first rounded to that
// value.
func (c *Clock) setOffset(now token.Instant, offset time.Duration) {
	for _, usual := range []time.Duration{c.logged.Offset(), 0, c.era.Offset} {
		if (offset - usual).Abs() <= token.ClockTolerance {
			offset = usual
			break
		}
	}
	if offset != c.era.Offset {
		c.era = token.Era{From: now, Offset: offset}
	}
}
