package httpapi_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

const slowRequestsPath = "sys/grove/slow-requests"

// newSlowServer returns a server on which every request counts as slow. Its log is empty.
func newSlowServer(t *testing.T) (s *apitest.Server, log *bytes.Buffer) {
	s, log = apitest.NewServer(t), new(bytes.Buffer)
	s.RaiseClusterVersion()
	s.Put(rootID, "sys/mounts/kv", obj{"type": "kv", "options": obj{"version": "2"}}).Want(204)
	s.Put(rootID, "sys/auth/userpass", obj{"type": "userpass"}).Want(204)
	s.Configure(func(c *httpapi.Config) {
		c.SlowRequest, c.Logger = time.Nanosecond, hclog.New(&hclog.LoggerOptions{Output: log})
	})
	return s, log
}

func TestSlowRequestShowsItsRouteAndNoTextOfTheClient(t *testing.T) {
	t.Parallel()
	s, log := newSlowServer(t)
	for _, c := range []struct{ method, path, want string }{
		{"GET", "sys/policies/acl/MARKED?MARKED=MARKED", "GET sys/policies/acl/{name}"},
		{"PUT", "sys/leases/revoke/db/creds/MARKED", "PUT sys/leases/revoke/{"},
		{"GET", "kv/data/MARKED/MARKED", "GET kv/data/{path}"},
		{"GET", "auth/userpass/MARKED", "GET auth/userpass/{path}"},
		{"POST", "auth/userpass/login/MARKED", "POST auth/userpass/login/{username}"},
		{"GET", "MARKED/MARKED", "GET {path}"},
		{"MARKED", "auth/token/lookup-self", "OTHER auth/token/lookup-self"},
		{"GET", "sys/grove/authorize/MARKED/MARKED", "GET sys/grove/authorize"},
	} {
		s.Clock = s.Clock.Add(time.Minute)
		s.Call(c.method, rootID, c.path, obj{"password": "MARKED"}, "Traceparent", "MARKED")
		list := s.Get(rootID, slowRequestsPath+"?since=30s&limit=1").Want(200)
		first := list.At("data.requests").(arr)[0].(obj)
		if got := first["method"].(string) + " " + first["route"].(string); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.path, got, c.want)
		}
		if id := first["request_id"].(string); !strings.Contains(log.String(), "slow request: request_id="+id) {
			t.Errorf("%s: the log lacks %s:\n%s", c.path, id, log)
		}
	}
	if all := s.Get(rootID, slowRequestsPath).Want(200).Raw + log.String(); strings.Contains(all, "MARKED") {
		t.Errorf("a text of the client is shown:\n%s", all)
	}
}

func TestSlowRequestHasTheIDOfItsResponse(t *testing.T) {
	t.Parallel()
	s, log := newSlowServer(t)
	id := s.Get(rootID, "auth/token/lookup-self").Want(200).Text("request_id")
	if !strings.Contains(log.String(), id) || !strings.Contains(s.Get(rootID, slowRequestsPath).Raw, id) {
		t.Errorf("the log or the list lacks %s:\n%s", id, log)
	}
	metrics := s.Get(rootID, "sys/metrics?format=prometheus").Want(200).Raw
	for _, series := range []string{`grove_slow_requests_total{phase="disk"} 0`, `grove_http_request_phase_seconds_count{phase="work"}`} {
		if !strings.Contains(metrics, series) {
			t.Errorf("the metrics lack %s", series)
		}
	}
}

func TestRequestThatAsksToWaitIsNotSlow(t *testing.T) {
	t.Parallel()
	s, log := newSlowServer(t)
	s.Put(rootID, "kv/data/a", obj{"data": obj{"k": "v"}}).Want(200)
	log.Reset()
	s.Get(rootID, "kv/data/a?after_version=1&wait=1s").Want(200)
	if log.Len() > 0 {
		t.Errorf("got the log %q, want none", log)
	}
}

func TestListOfSlowRequestsRefusesBadParameters(t *testing.T) {
	t.Parallel()
	s, _ := newSlowServer(t)
	for query, text := range map[string]string{
		"since=yesterday": "or an age such as 15m", "until=-1h": "or an age such as 15m",
		"order=fastest": "want latest or slowest", "limit=1001": "want 0 to 1000",
	} {
		s.Get(rootID, slowRequestsPath+"?"+query).Refused(400, text)
	}
}
