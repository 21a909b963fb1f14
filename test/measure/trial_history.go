package main

import (
	"slices"
	"time"
)

// timedRequest is one request of a paced load.
type timedRequest struct {
	Kind        requestKind
	Node        int
	Start, Took time.Duration
	Error       string `json:",omitempty"`
}

// history lists requests in the order of their start. Those before the fault have a negative one.
type history []*timedRequest

func (h history) where(keep func(*timedRequest) bool) history {
	return slices.DeleteFunc(slices.Clone(h), func(r *timedRequest) bool { return !keep(r) })
}

func (h history) since(start time.Duration) history {
	return h.where(func(r *timedRequest) bool { return r.Start >= start })
}

func (h history) failures() int {
	return len(h.since(0).where(func(r *timedRequest) bool { return r.Error != "" }))
}

// normalMedian returns the median latency before the fault, or 0 if no request has succeeded then.
func (h history) normalMedian(kind requestKind) time.Duration {
	var took samples
	for _, r := range h {
		if r.Start < 0 && r.Kind == kind && r.Error == "" {
			took.add(float64(r.Took))
		}
	}
	if len(took) == 0 {
		return 0
	}
	return time.Duration(took.median())
}

const (
	// A request is slow if it fails, or takes slowFactor times the normal median of its kind.
	slowFactor = 3
	// medianSpan is the number of consecutive requests of a kind whose median is compared.
	medianSpan = 20
	// recoveryGoal is the time after which a fault should no longer show.
	recoveryGoal = 5 * time.Second
)

// recovery describes how clients have fared during a fault.
type recovery struct {
	after     time.Duration // the median was never slow again
	never     bool          // the median was slow until the end
	slowShare float64       // of the requests after recoveryGoal
}

// recovery finds the last span of writes or reads of which at least half are slow. The clients have recovered
// when the last slow request of that span has been followed by the next request.
func (h history) recovery() (rec recovery) {
	for _, kind := range requestKinds {
		limit := slowFactor * h.normalMedian(kind)
		isSlow := func(r *timedRequest) bool { return r.Error != "" || r.Took >= limit }
		during := h.since(0).where(func(r *timedRequest) bool { return r.Kind == kind })
		for end := len(during); end > 0; end-- {
			span := during[max(0, end-medianSpan):end]
			if slow := span.where(isSlow); 2*len(slow) >= len(span) {
				rec.after = max(rec.after, slow[len(slow)-1].Start+2*requestInterval)
				rec.never = rec.never || end == len(during)
				break
			}
		}
		rec.slowShare += float64(len(during.since(recoveryGoal).where(isSlow))) / float64(max(1, len(h.since(recoveryGoal))))
	}
	return rec
}

// servedAfter returns the time at which each node has answered a write and a read that began after zero.
func (h history) servedAfter() (after time.Duration, ok bool) {
	for _, r := range h {
		served := h.since(0).where(func(s *timedRequest) bool { return s.Kind == r.Kind && s.Node == r.Node && s.Error == "" })
		if len(served) == 0 {
			return 0, false
		}
		first := served[0].Start + served[0].Took
		for _, s := range served {
			first = min(first, s.Start+s.Took)
		}
		after = max(after, first)
	}
	return after, len(h) > 0
}
