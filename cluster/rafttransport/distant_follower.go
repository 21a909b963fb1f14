package rafttransport

import "time"

// Many appends are on their way to a distant follower at once. Its answers come too late to limit them: by
// then a slow disk would have a round trip's worth of syncs ahead of it. The appends are therefore spaced by
// the time that the follower needs for one.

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
	// The wait behind the previous append does not count. A pause must not space the appends for long.
	own := min(took, time.Since(a.answeredAt), slowAppend)
	if a.distance == 0 {
		own = 0 // the distance may only be unknown yet
	}
	a.perAppend, a.answeredAt = a.perAppend+(own-a.perAppend)/8, time.Now()
	return took
}

// untilNext returns the time until the next append is due. The margin lets a backlog shrink.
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

// waitForPace reports whether it had to wait.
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
