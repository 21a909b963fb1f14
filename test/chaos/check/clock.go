package check

import (
	"slices"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// leapDelay is the time after the correction of clocks in which the cluster may still act on their readings.
const leapDelay = 5 * time.Second

// deadlineTolerance allows for nodes that differ about the time, and that round deadlines to whole seconds.
func (x *index) deadlineTolerance() time.Duration { return x.h.Header.Skew + time.Second }

// leapsDuring reports whether a step of most clocks may make the cluster's time leap in an interval.
func leapsDuring(e history.Event, from, to time.Duration) bool {
	return e.Shift > 0 && e.From <= to && e.To+leapDelay >= from
}

func (x *index) mayLeap(from, to time.Duration) bool {
	return slices.ContainsFunc(x.clockSteps, func(e history.Event) bool { return leapsDuring(e, from, to) })
}

// earliestDeadline returns the earliest time at which a TTL that began at start may have passed. The time leaps
// to a reading and not by the size of a step, so leaps do not add up.
func (x *index) earliestDeadline(start, ttl time.Duration) time.Duration {
	end := start + ttl
	for _, e := range x.clockSteps {
		if leapsDuring(e, start, end) {
			end = min(end, max(start, e.From, start+ttl-e.Shift))
		}
	}
	return end
}

// deathByExpiry applies the refusals of a token that may have expired: it must stay ended when the clocks return.
// That needs a deadline that nothing moves, because a renewal in progress may overtake a refusal.
func (w *World) deathByExpiry(t *token, id history.Token) {
	renews := func(o *history.Operation) bool { return o.Kind == history.Renew }
	if t.parent != 0 || slices.ContainsFunc(t.ops, renews) {
		return
	}
	for _, o := range t.ops {
		if denies(o, id) {
			t.dead.earlier(death{o.Return + w.run.deadlineTolerance(), "P6", "it was seen dead", o})
		}
	}
}

// countClockCases counts the answers that show what the steps of most clocks have done to deadlines.
func (w *World) countClockCases() {
	for n := 1; n < len(w.tokens) && len(w.run.clockSteps) > 0; n++ {
		t, id := &w.tokens[n], history.Token(n)
		if !t.created() || t.parent != 0 || t.create.Request.TTL >= time.Minute {
			continue
		}
		for _, o := range t.ops {
			if shows(o, id) || denies(o, id) {
				w.countClockCase(t, o)
			}
		}
	}
}

func (w *World) countClockCase(t *token, o *history.Operation) {
	created := t.create
	outlived := slices.ContainsFunc(w.run.clockSteps, func(e history.Event) bool {
		return e.Shift < 0 && created.Return < e.To && e.To < o.Invoke
	})
	early := o.Outcome == history.Refused && o.Return < created.Invoke+created.Request.TTL-w.run.deadlineTolerance()
	switch later := w.run.clockSteps[0].To < created.Invoke; {
	case outlived && o.Return < t.mayDie:
		w.run.judged.add(caseOutlivesStep, o.Number)
	case early && o.Return >= t.mayExpire && t.mayDie == t.mayExpire:
		w.run.judged.add(caseEndedByLeap, o.Number)
	case later && o.Return < t.mayDie:
		w.run.judged.add(caseAliveAfterStep, o.Number)
	case later && o.Invoke > t.expires:
		w.run.judged.add(caseEndedAfterStep, o.Number)
	}
}
