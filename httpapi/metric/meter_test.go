package metric

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/httpapi/history"
)

func TestHistoryHasLatenciesWithoutWaits(t *testing.T) {
	r, now := New(func(func(Metric)) {}), time.Unix(1_800_000_000, 0)
	var h history.History
	h.Add(now, history.Sample{})
	timer := r.RouteTimer("a")
	for range 97 {
		timer.Observe(200, 400*time.Microsecond)
	}
	timer.Observe(403, 40*time.Millisecond)
	timer.Observe(503, 40*time.Millisecond)
	timer.Observe(200, time.Hour)
	for range 5 {
		timer.ObserveWait(200, time.Minute)
	}
	h.Add(now.Add(time.Second), history.Sample{Traffic: r.Requests.Traffic()})
	s, _ := h.Read("5m", now)
	got := fmt.Sprint(*s.Requests[299], *s.Refused[299], *s.Failed[299], *s.Median[299], *s.P99[299])
	if want := "105 1 1 500 50000"; got != want {
		t.Errorf("got the requests, refusals, failures, median and 99th percentile %s, want %s", got, want)
	}
}
