package clusterapi_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// sampleAfter advances the clock and takes a sample.
func sampleAfter(s *apitest.Server, d time.Duration) {
	s.Clock = s.Clock.Add(d)
	s.Handler.(httpapi.Handler).SampleActivity()
}

// wantLastSteps compares the end of a series of the history.
func wantLastSteps(s *apitest.Server, period, series string, steps ...any) {
	s.Helper()
	want := arr(steps)
	all := s.Get(rootID, "sys/grove/stats?history="+period).Want(200).At("data.history." + series).(arr)
	if got := all[len(all)-len(want):]; fmt.Sprint(got) != fmt.Sprint(want) {
		s.Errorf("%s of %s ends with %v, want %v", series, period, got, want)
	}
}

func TestBurstKeepsItsSizeInEveryPeriod(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	wantLastSteps(s, "5m", "ended", nil, nil)
	sampleAfter(s, 0)
	parent := s.Token(nil)
	for range 171 {
		s.Post(parent, "auth/token/create", nil).Want(200)
	}
	sampleAfter(s, time.Second)
	s.Post(parent, "auth/token/revoke-self", nil).Want(204)
	s.Get(parent, "auth/token/lookup-self").Want(403)
	sampleAfter(s, time.Second)
	sampleAfter(s, 2*time.Second)

	wantLastSteps(s, "5m", "ended", nil, 0, 172, nil, 0)
	wantLastSteps(s, "1h", "ended", nil, 172)
	wantLastSteps(s, "24h", "ended", nil, 172)
	wantLastSteps(s, "5m", "created", 172, 0, nil, 0)
	wantLastSteps(s, "5m", "requests", 172, 2, nil, 0)
	wantLastSteps(s, "5m", "refused", 0, 1, nil, 0)
	latencies := s.Get(rootID, "sys/grove/stats?history=5m").At("data.history.latency_p99_us").(arr)
	if busy, idle := latencies[296], latencies[299]; busy == nil || idle != nil {
		t.Errorf("got the latencies %v with requests and %v without, want only the first", busy, idle)
	}
	s.Get(rootID, "sys/grove/stats?history=2h").Refused(400, "5m, 1h or 24h")

	sampleAfter(s, 5*time.Minute) // the ring of seconds has gone round
	wantLastSteps(s, "5m", "ended", nil, nil, nil, 0)
	wantLastSteps(s, "24h", "ended", 172, 0)
}

func TestReplayAfterAStartIsNoActivity(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Cluster.State.StateAge = fsm.UnknownAge
	sampleAfter(s, 0)
	s.Token(nil)
	s.Cluster.State.StateAge = 0
	sampleAfter(s, time.Second)
	s.Token(nil)
	sampleAfter(s, time.Second)
	wantLastSteps(s, "5m", "created", 0, 1)
}

// fakeProber counts its probes.
type fakeProber struct {
	silent []fsm.Server
	probes int
}

func (p *fakeProber) SilentServers(context.Context) []fsm.Server {
	p.probes++
	return p.silent
}

func TestNodeWithoutLeaderNamesTheSilentOnes(t *testing.T) {
	t.Parallel()
	servers := []fsm.Server{{ID: "n1", Voter: true}, {ID: "n2", Address: "b:8201", Voter: true}, {ID: "n3", Address: "c:8201"}, {ID: "n4", Voter: true}}
	prober := &fakeProber{silent: servers[1:3]}
	s := apitest.NewServer(t, func(c *httpapi.Config) { c.Prober = prober })
	if got := s.Get(rootID, "sys/grove/stats").Want(200).At("data").(obj)["quorum"]; got != nil || prober.probes != 0 {
		t.Errorf("with a leader: got %v after %d probes, want none", got, prober.probes)
	}
	s.Cluster.State.Leader, s.Cluster.State.Servers = fsm.Member{}, servers
	s.Get(rootID, "sys/grove/stats").Want(200).Is("data.quorum", obj{"voters": 3, "needed": 2, "answering": 2, "silent": arr{
		obj{"node_id": "n2", "address": "b:8201", "voter": true}, obj{"node_id": "n3", "address": "c:8201", "voter": false},
	}})
}
