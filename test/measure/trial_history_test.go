package main

import (
	"testing"
	"time"
)

// historyWith returns a minute of requests at two nodes. Those that hit selects fail.
func historyWith(hit func(*timedRequest) bool) (h history) {
	for i := range 1300 {
		r := &timedRequest{
			Kind: requestKinds[i%2], Node: i / 2 % 2, Start: time.Duration(i-100) * requestInterval, Took: time.Millisecond,
		}
		if r.Start >= 0 && hit(r) {
			r.Error = "failed"
		}
		h = append(h, r)
	}
	return h
}

func TestRecoveryIsForGood(t *testing.T) {
	for name, c := range map[string]struct {
		hit  func(*timedRequest) bool
		want string
	}{
		"no effect":  {func(*timedRequest) bool { return false }, "0.0 s, 0, 0 %"},
		"an outlier": {func(r *timedRequest) bool { return r.Start == 30*time.Second }, "0.0 s, 1, 0 %"},
		"a gap":      {func(r *timedRequest) bool { return r.Start <= 2*time.Second }, "2.1 s, 41, 0 %"},
		"a relapse": {
			func(r *timedRequest) bool { return r.Kind == writeRequest && r.Start/time.Second == 30 }, "31.0 s, 10, 1 %",
		},
		"one node": {func(r *timedRequest) bool { return r.Node == 1 }, "never, 600, 50 %"},
		"slow reads": {func(r *timedRequest) bool {
			if r.Kind == readRequest {
				r.Took *= slowFactor
			}
			return false
		}, "never, 0, 50 %"},
	} {
		if got := recoveryCell(historyWith(c.hit)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestAClusterServesWhenAllItsNodesDo(t *testing.T) {
	for outage, want := range map[time.Duration]bool{4 * time.Second: true, time.Hour: false} {
		after, ok := historyWith(func(r *timedRequest) bool { return r.Node == 1 && r.Start < outage }).servedAfter()
		if ok != want || ok && after.Truncate(time.Second) != outage {
			t.Errorf("an outage of %v at one node: got %v and %t, want %t", outage, after, ok, want)
		}
	}
}
