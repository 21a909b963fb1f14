package clusterapi_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/clusterapi"
	"github.com/tokengrove/grove/httpapi/request"
)

// TestMetrics: requests are counted by route and status, and both formats work without a quorum.
func TestMetrics(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Cluster.State.Term, s.Cluster.State.Applied = 7, 42
	id := s.Token(obj{"policies": arr{"default"}, "ttl": "1h"})
	for range 3 {
		s.Get(id, "auth/token/lookup-self").Want(200)
	}
	s.Post(rootID, "sys/auth/people", obj{"type": "userpass"}).Want(204)
	s.Post("", "auth/people/login/bob", obj{"password": "x"}).Want(400)
	s.Get(id, "sys/metrics").Refused(403, "permission denied")
	s.Get(rootID, "nowhere").Want(404)
	s.Store.BarrierError = func() error { return fsm.Errorf(fsm.Unavailable, "no quorum") }

	a := s.Get(rootID, "sys/metrics?format=prometheus").Want(200)
	if got := a.Header.Get("Content-Type"); !strings.HasPrefix(got, "text/plain") {
		t.Errorf("content type %q", got)
	}
	for _, line := range []string{
		`grove_http_request_duration_seconds_count{code="200",route="auth/token/lookup-self"} 3`,
		`grove_http_request_duration_seconds_bucket{code="200",route="auth/token/create",le="+Inf"} 1`,
		`grove_http_request_duration_seconds_count{code="400",route="userpass"} 1`,
		`grove_http_request_duration_seconds_count{code="403",route="sys/metrics"} 1`,
		`grove_http_request_duration_seconds_count{code="404",route="none"} 1`,
		"grove_tokens 2", "grove_leases 0", "grove_raft_term 7", "grove_raft_applied_index 42", "grove_raft_leader 1", `grove_revocations{state="parked"} 0`,
		"# TYPE grove_tokens gauge",
	} {
		if !strings.Contains(a.Raw, line+"\n") {
			t.Errorf("missing: %s", line)
		}
	}
	if t.Failed() {
		t.Log(a.Raw)
	}
	if a := s.Call("GET", rootID, "sys/metrics", nil, "Accept", "prometheus/telemetry"); !strings.HasPrefix(a.Header.Get("Content-Type"), "text/plain") {
		t.Errorf("prometheus/telemetry: %s", a.Header.Get("Content-Type"))
	}
	if b := s.Call("GET", rootID, "sys/metrics", nil, "Accept", "application/openmetrics-text;version=1.0.0"); !strings.Contains(b.Raw, "# TYPE grove_tokens gauge") {
		t.Errorf("a scraper gets %.200s", b.Raw)
	}
	var sum struct{ Gauges, Samples []struct{ Name string } }
	if err := json.Unmarshal([]byte(s.Get(rootID, "sys/metrics").Want(200).Raw), &sum); err != nil || len(sum.Gauges) < 10 || len(sum.Samples) < 5 {
		t.Errorf("%d gauges, %d samples, %v", len(sum.Gauges), len(sum.Samples), err)
	}
	s.Store.BarrierError = nil
	s.Get(rootID, "sys/metrics?format=xml").Refused(400, "use prometheus")
}

// TestTokenCountWithDeadTokens: counting under the lock and in a frozen copy both exclude dead
// tokens.
func TestTokenCountWithDeadTokens(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	top := s.Token(obj{"policies": arr{"root"}})
	for range 5 {
		s.Post(top, "auth/token/create", obj{"policies": arr{"default"}}).Want(200)
	}
	s.Post(rootID, "auth/token/revoke", obj{"token": top}).Want(204)
	for _, dead := range []int{0, 5, 6, 100} {
		if n, err := clusterapi.CountLiveTokens(request.NewCluster(s.Store, nil).Root(), 0, dead); n != 1 || err != nil {
			t.Errorf("at most %d dead: %d tokens (%v), want the root token", dead, n, err)
		}
	}
}

func TestTheMetricOfTheSealSaysWhatItsStatusSays(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	for initialized, want := range map[bool]string{true: "\ngrove_sealed 0\n", false: "\ngrove_sealed 1\n"} {
		s.Cluster.State.Initialized = initialized
		s.Get("", "sys/seal-status").Is("sealed", !initialized)
		if !strings.Contains(s.Get(rootID, "sys/metrics?format=prometheus").Want(200).Raw, want) {
			t.Errorf("the metrics lack %q", want)
		}
	}
}
