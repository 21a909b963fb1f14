package limit

import (
	"testing"
	"time"
)

func TestTeamRates(t *testing.T) {
	var teams TeamRates
	team, now := NamespaceRate{"team", 10}, time.Unix(1, 0)
	want := func(what string, want int, traffic Traffic, rates ...NamespaceRate) {
		t.Helper()
		for got := 0; ; got++ {
			if exceeded, wait := teams.Admit(rates, traffic, func() time.Time { return now }); wait > 0 {
				if got != want || exceeded != rates[0] {
					t.Errorf("%s: got %d requests until %v, want %d until %v", what, got, exceeded, want, rates[0])
				}
				return
			}
		}
	}
	want("a child with a lower rate", 10, TokenTraffic, NamespaceRate{"child", 5}, team)
	want("its team", 10, TokenTraffic, team)
	want("strangers", 20, StrangerTraffic, team)
	want("another team", 20, TokenTraffic, NamespaceRate{"other", 10})
	now = now.Add(time.Second)
	want("after a second", 10, TokenTraffic, team)
	now = now.Add(-time.Hour)
	want("after a step back of the clock", 20, TokenTraffic, team)
}

func TestRateReadsItsClockInTheOrderOfTheRequests(t *testing.T) {
	var teams TeamRates
	teams.Admit([]NamespaceRate{{"team", 10}}, TokenTraffic, func() time.Time {
		if teams.mu.TryLock() {
			teams.mu.Unlock()
			t.Error("another request can overtake this one, which would then refill the bucket")
		}
		return time.Unix(1, 0)
	})
}
