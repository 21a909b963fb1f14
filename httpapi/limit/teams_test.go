package limit

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestTeamRates(t *testing.T) {
	teams, now := NewTeams(2, time.Minute), time.Unix(1, 0)
	team := NamespaceRate{"team", 10}
	admitted := func(traffic Traffic, rates ...NamespaceRate) (n int) {
		for {
			pass, refused := teams.Admit(rates, traffic, now)
			if refused != nil {
				return n
			}
			pass.Leave()
			n++
		}
	}
	check := func(what string, got, want int) {
		t.Helper()
		if got != want {
			t.Errorf("%s: got %d requests, want %d", what, got, want)
		}
	}
	check("a child with a lower rate", admitted(TokenTraffic, NamespaceRate{"child", 5}, team), 10)
	check("its team", admitted(TokenTraffic, team), 10)
	check("strangers", admitted(StrangerTraffic, team), 20)
	check("another team", admitted(TokenTraffic, NamespaceRate{"other", 10}), 20)
	now = now.Add(time.Second)
	pass, _ := teams.Admit([]NamespaceRate{team}, TokenTraffic, now)
	pass.Charge(6, now)
	check("after a pause and a large request", admitted(TokenTraffic, team), 3)
}

func TestRunningRequestsOfATeam(t *testing.T) {
	teams, rates := NewTeams(2, time.Minute), []NamespaceRate{{"team", 100}}
	var last Pass
	for range minRunning {
		last, _ = teams.Admit(rates, TokenTraffic, time.Time{})
	}
	if _, refused := teams.Admit(rates, TokenTraffic, time.Time{}); refused == nil || refused.Running != minRunning {
		t.Errorf("got the refusal %+v, want one for %d running requests", refused, minRunning)
	}
	last.Leave()
	if _, refused := teams.Admit(rates, TokenTraffic, time.Time{}); refused != nil {
		t.Errorf("got the refusal %+v after a request has ended, want none", refused)
	}
}

func TestCostlyWorkOfATeamGetsItsShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		teams := NewTeams(2, time.Minute)
		work := func(rate NamespaceRate, seconds int) time.Duration {
			start := time.Now()
			for range seconds {
				pass, _ := teams.Admit([]NamespaceRate{rate}, TokenTraffic, time.Now())
				release, err := pass.AwaitCostly(t.Context(), "")
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second) // of the bubble's clock
				release()
				pass.Leave()
			}
			return time.Since(start)
		}
		if got, least := work(NamespaceRate{"team", 100}, 100), 99*costlyFraction*time.Second-costlyBurst; got < least {
			t.Errorf("100 s of work took %v, want at least %v", got, least)
		}
		if got := work(NamespaceRate{"other", 100}, 1); got != time.Second {
			t.Errorf("a second of another team's work took %v", got)
		}
	})
}
