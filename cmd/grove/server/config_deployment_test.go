package server

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/httpapi/request"
)

func TestRetryJoinForms(t *testing.T) {
	t.Parallel()
	const a, b = `{ leader_api_addr = "http://a:1" }`, `{ leader_api_addr = "http://b:1" }`
	for text, want := range map[string]string{
		"retry_join = " + a + "\nretry_join = " + b:                                                     "http://a:1 http://b:1 <nil>",
		"retry_join = [" + a + ", " + b + ",]":                                                          "http://a:1 http://b:1 <nil>",
		"retry_join = [" + a + "]\nretry_join " + b:                                                     "http://a:1 http://b:1 <nil>",
		`retry_join = "[{\"leader_api_addr\": \"http://a:1\"}, {\"leader_api_addr\": \"http://b:1\"}]"`: "http://a:1 http://b:1 <nil>",
		`retry_join = []`:                  "<nil>",
		`retry_join = ["http://a:1"]`:      "2:1: retry_join: want a block such as",
		`retry_join = "http://a:1"`:        "2:1: retry_join: want a block such as",
		`retry_join = "[{\"leader\": 1}]"`: `2:1: unknown option "leader"`,
	} {
		c, got := defaultConfig(), ""
		_, err := c.parse("storage \"raft\" {\n" + text + "\n}")
		for i := 0; err == nil && i < len(c.Storage.Joins); i++ {
			got += c.Storage.Joins[i].APIAddr + " "
		}
		if got += fmt.Sprint(err); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestIPv6Templates(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]string{
		`{{ "::1" }}:8200`:             "[::1]:8200",
		`[{{ "fd00::1" }}]:8200`:       "[fd00::1]:8200",
		`https://{{ "fd00::1" }}:8200`: "https://[fd00::1]:8200",
		`https://{{ "fd00::1" }}`:      "https://[fd00::1]",
		`{{ "10.0.0.1" }}:8200`:        "10.0.0.1:8200",
	} {
		got := addr
		if err := resolveTemplates(&got); err != nil || got != want {
			t.Errorf("%s: got %s and the error %v, want %s", addr, got, err, want)
		}
	}
}

// TestFormerlyIgnoredOptions checks that no value that a released node accepted stops a start.
func TestFormerlyIgnoredOptions(t *testing.T) {
	t.Parallel()
	c := defaultConfig()
	warnings, err := c.parse(`log_rotate_duration = "daily"
		log_rotate_bytes = "10MB"
		log_file { path = "a" }
		initialize { anything = 1 }
		listener "tcp" {
			tls_disable = true
			max_request_size = "large"
			proxy_protocol_authorized_addrs = "balancer"
			telemetry { unauthenticated_metrics_access = true, other = 1 }
		}`)
	if err != nil || len(warnings) != 5 || c.Listeners[0].Requests != (request.Listener{}) {
		t.Errorf("got the error %v, the warnings %q and the listeners %+v, want five warnings and the defaults", err, warnings, c.Listeners)
	}
}

func TestProxyProtocol(t *testing.T) {
	t.Parallel()
	const header = "PROXY TCP4 192.0.2.7 127.0.0.1 5000 8200\r\n"
	for name, c := range map[string]struct {
		options      proxyProtocol
		header, want string
	}{
		"any peer":            {proxyProtocol{useAlways, nil}, header, "192.0.2.7:"},
		"an authorized peer":  {proxyProtocol{allowAuthorized, []string{"127.0.0.0/8"}}, header, "192.0.2.7:"},
		"another peer":        {proxyProtocol{allowAuthorized, []string{"192.0.2.1"}}, header, "127.0.0.1:"},
		"no header":           {proxyProtocol{denyUnauthorized, []string{"127.0.0.1"}}, "", "127.0.0.1:"},
		"an unknown client":   {proxyProtocol{useAlways, nil}, "PROXY UNKNOWN\r\n", "127.0.0.1:"},
		"nginx's mixed line":  {proxyProtocol{useAlways, nil}, "PROXY TCP6 2001:db8::7 127.0.0.1 5000 8200\r\n", "[2001:db8::7]:"},
		"the protocol is off": {proxyProtocol{"", []string{"127.0.0.1"}}, header, "400 Bad Request"},
	} {
		addr := serveHTTP(t, listenerConfig{proxyProtocol: c.options}, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.RemoteAddr) })
		_, r := cmdtest.SendRaw(t, addr, c.header+"PUT / HTTP/1.1\r\nHost: a\r\n\r\n")
		if _, got := cmdtest.ReadResponse(t, r); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOnlyTheSizeOfHeadersIsLimited(t *testing.T) {
	t.Parallel()
	addr := serveHTTP(t, listenerConfig{}, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, len(r.Header["A"])) })
	_, r := cmdtest.SendRaw(t, addr, "GET / HTTP/1.1\r\nHost: a\r\n"+strings.Repeat("A:\r\n", 16000)+"\r\n")
	if _, got := cmdtest.ReadResponse(t, r); got != "16000" {
		t.Errorf("got %q, want 16000 values", got)
	}
}

func TestMetricsOnlyListener(t *testing.T) {
	t.Parallel()
	const refused = `{"errors":["this listener serves only the metrics"]}`
	for _, c := range []struct{ path, target, want string }{
		{"", "/v1/sys/metrics?format=prometheus", "/v1/sys/metrics?format=prometheus"},
		{"", "/v1/sys/mounts", refused},
		{"", "/v1/sys/metrics/../mounts", refused},
		{"/metrics", "/metrics?format=prometheus", "/v1/sys/metrics?format=prometheus"},
		{"/metrics", "/v1/sys/metrics", refused},
	} {
		addr := serveHTTP(t, listenerConfig{metricsOnly: metricsOnly{true, c.path}}, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.URL) })
		_, r := cmdtest.SendRaw(t, addr, "GET "+c.target+" HTTP/1.1\r\nHost: a\r\n\r\n")
		if _, got := cmdtest.ReadResponse(t, r); strings.TrimSpace(got) != c.want {
			t.Errorf("%s with metrics_path %q: got %q, want %q", c.target, c.path, got, c.want)
		}
	}
}

func loadPlan(t *testing.T, text string) (string, error) {
	dir := cmdtest.WriteFiles(t, map[string]string{"a.hcl": cmdtest.PlainListener + cmdtest.RaftStorage, "b.hcl": text})
	c, _, err := loadConfig([]string{dir}, cmdtest.Env(nil))
	if err != nil {
		t.Fatal(err)
	}
	plan, err := c.initializePlan()
	b, _ := json.Marshal(plan)
	return string(b), err
}

func TestInitializeInBothSyntaxes(t *testing.T) {
	t.Parallel()
	const want = `[{"Name":"a","When":null,"Requests":[{"Name":"z","Fields":{"data":{"l":[{"n":1},{"n":2}],"o":{"k":true},"p":{}},"operation":"update","path":"x"}},` +
		`{"Name":"y","Fields":{"operation":"read","path":"x"}}]}]`
	for _, text := range []string{
		`initialize "a" {
			request "z" { operation = "update", path = "x", data = { o = { k = true }, p = {}, l = [{ n = 1 }, { n = 2 }] } }
			request "y" { operation = "read", path = "x" }
		}`,
		`{"initialize": [{"a": {"request": [
			{"z": {"operation": "update", "path": "x", "data": {"o": {"k": true}, "p": {}, "l": [{"n": 1}, {"n": 2}]}}},
			{"y": {"operation": "read", "path": "x"}}]}}]}`,
	} {
		if got, err := loadPlan(t, text); err != nil || got != want {
			t.Errorf("%s\ngot  %s, error %v\nwant %s", text, got, err, want)
		}
	}
}

func TestInitializeRefused(t *testing.T) {
	t.Parallel()
	withPath := func(path string) string {
		return `initialize "a" { request "r" { operation = "read", path = ` + path + ` } }`
	}
	for text, want := range map[string]string{
		`initialize {}`: "b.hcl:1:1: initialize: want a block with a name",
		"initialize \"a\" {}\ninitialize \"a\" {}":                                                                 `initialize "a": want a unique name`,
		`initialize "a" { requests "r" {} }`:                                                                       `unknown option "requests"`,
		`initialize "a" { request "r" {} }`:                                                                        `initialize "a", request "r": operation and path are needed`,
		`initialize "a" { request "r" { operation = "put", path = "x" } }`:                                         `operation "put": want create`,
		withPath(`"x", body = {}`):                                                                                 `unknown option "body"`,
		withPath(`{ eval_source = "cel", expression = "1" }`):                                                      "path: eval_source cel is not supported",
		withPath(`{ eval_source = "env", env_var = "A" }`):                                                         `eval_type ""`,
		withPath(`{ eval_source = "template", eval_type = "string", template = "{{" }`):                            "unclosed action",
		withPath(`{ eval_source = "response", eval_type = "string", initialize_name = "a", response_name = "r" }`): "must name an earlier request",
	} {
		if _, err := loadPlan(t, text); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}

func FuzzInitializePlan(f *testing.F) {
	f.Add(`initialize "a" { when = 1, request "r" "data" { o = [{ eval_source = ["env"] }, 1] } }`)
	f.Add(`{"initialize": {"a": {"request": {"r": {"operation": {"eval_source": {}}, "path": {}}}}}}`)
	f.Fuzz(func(_ *testing.T, text string) {
		c := &config{}
		if _, err := c.parse(text); err == nil {
			c.Storage = &storageBlock{}
			c.initializePlan() // must not panic
		}
	})
}
