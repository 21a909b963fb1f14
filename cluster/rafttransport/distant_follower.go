package rafttransport

import "time"

// Many appends are on their way to a distant follower at once. The follower's answers come too late
// to limit their number: by the first answer, a slow disk would have a round trip's worth of syncs
// queued. The appends are therefore spaced by the time that the follower needs for one.

// appendsPerRoundTrip limits the appends on their way to a distant follower with a fast disk.
const appendsPerRoundTrip = maxRequestsInFlight / 4

// appendPace spaces the appends with entries to one follower. inflightAppends.mu guards it.
type appendPace struct {
	distance   time.Duration // 0 for a nearby follower
	perAppend  time.Duration // the moving average of the follower's time for one append
	sentAt     time.Time
	answeredAt time.Time
}

// timeAtFollower returns the age of a request, less the distance.
func (a *appendPace) timeAtFollower(sent time.Time) time.Duration {
	return max(0, time.Since(sent)-a.distance)
}

// onAnswer records the answer to an append, and returns its time at the follower.
func (a *appendPace) onAnswer(sent time.Time) time.Duration {
	took := a.timeAtFollower(sent)
	// The time in which this append waited behind the previous one does not count. The limit of
	// slowAppend keeps one pause of the follower from slowing the pace for long.
	own := min(took, time.Since(a.answeredAt), slowAppend)
	if a.distance == 0 {
		own = 0 // the follower may be distant, with a distance that is not measured yet
	}
	a.perAppend, a.answeredAt = a.perAppend+(own-a.perAppend)/8, time.Now()
	return took
}

// untilNext returns the time until the next append is due. The interval is a quarter longer than
// the follower needs for an append, so that a backlog shrinks.
func (a *appendPace) untilNext() time.Duration {
	if a.distance == 0 {
		return 0
	}
	return max(a.perAppend*5/4, a.distance/appendsPerRoundTrip) - time.Since(a.sentAt)
}

func (p *appendPipeline) updateDistance() {
	if p.distance == nil {
		return
	}
	distance := p.distance()
	p.inflight.mu.Lock()
	defer p.inflight.mu.Unlock()
	p.inflight.pace.distance = distance
}

// waitForPace waits until the next append is due, and reports whether it had to wait.
func (p *appendPipeline) waitForPace() (waited bool) {
	p.inflight.mu.Lock()
	wait := p.inflight.pace.untilNext()
	p.inflight.mu.Unlock()
	if wait <= 0 {
		return false
	}
	select {
	case <-time.After(wait):
	case <-p.closed:
	}
	return true
}
