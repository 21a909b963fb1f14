package cli

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/bench"
)

func TestSearchCommandsRefuseBadInput(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(200, `{}`))
	for args, want := range map[string]string{
		"token revoke -filter=f":                       "without a terminal",
		"token revoke -filter= -yes":                   "-filter is empty",
		"token revoke -filter=f -yes x":                "cannot be combined",
		"token revoke -filter= -self":                  "cannot be combined",
		"token revoke -filter=f -expect=1":             "needs -yes",
		"token revoke -expect=1 x":                     "needs -filter",
		"token tree -filter=f -path=p":                 "cannot be combined",
		"token list -all -limit=1":                     "[all limit]",
		"token list meta.team=a":                       "looks like a filter",
		"token lock l":                                 "-filter is needed",
		"token lock l -filter=f -until=soon":           "want a weekday",
		"token lock l -filter=f -until=monday -ttl=1h": "[ttl until]",
		"token unlock ../notices/n":                    "without slashes",
		"top -interval=0":                              "at least 100ms",
		"bench create -fill-only":                      "needs the workload search",
	} {
		if r := runAt(t, f.URL, strings.Fields(args)...); r.code != 1 || !strings.Contains(r.errOut, want) {
			t.Errorf("%s: got %+v, want code 1 and %q", args, r, want)
		}
	}
	if last, n := f.requests(); n != 0 {
		t.Errorf("got the request %+v, want none", last)
	}
}

// TestDryRunOnOlderServers uses servers that would ignore dry_run.
func TestDryRunOnOlderServers(t *testing.T) {
	t.Parallel()
	for _, isGrove := range []bool{true, false} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case isGrove && r.Header.Get("X-Grove-Consistency") == "dry-run":
				http.Error(w, `{"errors":["header X-Grove-Consistency: \"dry-run\" is unknown"]}`, http.StatusBadRequest)
			case r.Method != http.MethodGet:
				t.Errorf("the server ran %s", r.URL)
			case !isGrove:
				http.Error(w, `{"errors":["permission denied"]}`, http.StatusForbidden)
			}
		}))
		defer s.Close()
		for _, args := range []string{"token revoke x", "token revoke -self", "token revoke -mode=path p", "lease revoke l", "lease revoke -prefix -force p"} {
			if r := runAt(t, s.URL, strings.Fields(args+" -dry-run")...); r.code != 2 || !strings.Contains(r.errOut, "nothing was revoked") {
				t.Errorf("%s: got %+v, want a refusal", args, r)
			}
		}
	}
}

func TestListAllFollowsTheCursor(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, func(n int, w http.ResponseWriter) {
		io.WriteString(w, []string{`{"data":{"keys":["a"],"next":"c"}}`, `{"data":{"keys":["b"],"next":""}}`}[n-1])
	})
	r := runAt(t, f.URL, "token", "list", "-all", "-field=keys")
	if last, _ := f.requests(); r.out != "[a b]" || last.uri != "/v1/sys/grove/tokens?after=c&limit=1000" {
		t.Errorf("got %+v after %+v, want both pages", r, last)
	}
}

func TestEventsResume(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, func(n int, w http.ResponseWriter) {
		const ready = "event: ready\ndata: {}\n\n"
		switch n {
		case 1:
			io.WriteString(w, ready+"id: 7.1\nevent: token.created\ndata: {\"n\":1}\n\nevent: heartbeat\ndata: {}\n\n")
		case 2:
			w.WriteHeader(http.StatusServiceUnavailable)
		case 3:
			io.WriteString(w, ready+"id: 7.2\nevent: token.created\ndata: {\"n\":2}\n\nid: 7.3\nevent: token.created\ndata: {")
		default:
			http.Error(w, `{"errors":["too old"]}`, http.StatusGone)
		}
	})
	r := runAt(t, f.URL, "events", "-format=json", "-types=token", "-after=3")
	if r.out != "{\"n\":1}\n{\"n\":2}\n" || r.code != 2 || !strings.Contains(r.errOut, "too old") {
		t.Errorf("got %+v, want two events and the refusal", r)
	}
	if last, _ := f.requests(); last.uri != "/v1/sys/grove/events?after=7.2&types=token" {
		t.Errorf("got %s, want to resume after the last complete event", last.uri)
	}
}

func TestParseUntil(t *testing.T) {
	t.Parallel()
	monday := time.Date(2026, 12, 28, 0, 30, 0, 0, time.FixedZone("", 3600))
	for text, want := range map[string]string{
		"monday":               "2027-01-04T00:00:00+01:00",
		"Friday 9:30":          "2027-01-01T09:30:00+01:00",
		"today 18:00":          "2026-12-28T18:00:00+01:00",
		"tomorrow":             "2026-12-29T00:00:00+01:00",
		"2027-02-01":           "2027-02-01T00:00:00+01:00",
		"2027-02-01T05:00:00Z": "2027-02-01T05:00:00Z",
	} {
		if got, err := parseUntil(text, monday); err != nil || got.Format(time.RFC3339) != want {
			t.Errorf("%s: got %v, %v, want %s", text, got, err, want)
		}
	}
}

// TestSearchCommandsOnAServer fills a server, and checks that neither dry runs nor the search
// workload revoke those tokens.
func TestSearchCommandsOnAServer(t *testing.T) {
	t.Parallel()
	s := startDevServer(t)
	addr := s.addrs[0]
	run := func(args string) string { return mustRun(t, addr, s.root, strings.Fields(args)...) }
	vars := map[string]string{"VAULT_ADDR": addr, "VAULT_TOKEN": s.root}
	eventually(t, "the cluster accepts filters", func() bool {
		return runCLI(t.Context(), vars, "", "token", "revoke", "-yes", `-filter=role=="none"`).code == 0
	})
	run("bench search -tokens=40 -clients=4 -timeout=2m -fill-only")
	var result struct{ Search bench.SearchFigures }
	err := json.Unmarshal([]byte(run("bench search -tokens=100 -clients=4 -timeout=2m -warmup=0 -format=json")), &result)
	revokedAFifth := func(s bench.SearchStep) bool { return s.Name == "revoke by filter" && s.Tokens == 20 }
	if err != nil || !slices.ContainsFunc(result.Search.Steps, revokedAFifth) {
		t.Errorf("got %+v, %v, want a revocation of 20 tokens", result, err)
	}
	const team = ` -filter=meta.team=="team-0"`
	if r := runCLI(t.Context(), vars, "", strings.Fields("token revoke -yes -expect=19"+team)...); !strings.Contains(r.errOut, "Code: 409") {
		t.Errorf("a wrong -expect: got %+v, want 409", r)
	}
	if r := runCLI(t.Context(), vars, "", "token", "revoke", "-self", "-header=X-Grove-Consistency=dry-run"); !strings.Contains(r.errOut, "Code: 400") {
		t.Errorf("the header without dry_run: got %+v, want 400", r)
	}
	for _, c := range []struct{ args, want string }{
		{"token revoke -dry-run -self", "Would revoke 41 tokens (1 selected, 40 descendants)"},
		{"token revoke -dry-run -mode=orphan " + s.root, "Would revoke 1 token "},
		{"token revoke -dry-run -yes" + team, "Would revoke 20 tokens"},
		{"lease revoke -dry-run -prefix auth/token/create", "Would revoke 40 tokens"},
		{"token lock l -dry-run" + team, "Would lock 20 tokens"},
		{"token tree" + team, "20 tokens in 20 trees"},
		{"token list -format=yaml" + team, "count: 20"},
		{"token list -limit=0 -filter=locked==false", "41 tokens"},
		{"token list -limit=0 TEAM-0", "20 tokens"},
		{"token list -limit=0 team-0 -filter=orphan==true", "0 tokens"},
		{"token list -limit=0 " + s.root, "1 token"},
	} {
		if got := run(c.args); !strings.Contains(got, c.want) {
			t.Errorf("%s: got\n%s\nwant %q in it", c.args, got, c.want)
		}
	}
}

func TestPastedTokenStaysOutOfURLs(t *testing.T) {
	t.Parallel()
	const id = "hvs.0123456789abcdefghijKLMN"
	for _, command := range []string{"token list", "token tree", "events", "top", "token lock l", "token revoke -yes"} {
		var resolved atomic.Bool
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			switch sent := r.RequestURI + string(body); {
			case r.RequestURI == "/v1/auth/token/lookup":
				io.WriteString(w, `{"data":{"accessor":"FOUND"}}`)
			case strings.Contains(sent, id):
				t.Errorf("%s has sent %s", command, sent)
				fallthrough
			case strings.Contains(sent, "FOUND"):
				resolved.Store(true)
				http.Error(w, `{"errors":["enough"]}`, http.StatusBadRequest)
			default:
				io.WriteString(w, `{"data":{}}`)
			}
		}))
		defer s.Close()
		if r := runAt(t, s.URL, append(strings.Fields(command), "-filter="+id)...); !resolved.Load() {
			t.Errorf("%s: got %+v, want a request with the accessor", command, r)
		}
	}
}

func TestListSendsItsTextInABody(t *testing.T) {
	t.Parallel()
	for _, old := range []bool{false, true} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			switch {
			case strings.Contains(r.RequestURI, "tulip"):
				t.Errorf("the text is in the URL %s", r.RequestURI)
			case !strings.HasPrefix(r.URL.Path, "/v1/sys/grove/"):
				http.Error(w, `{"errors":["permission denied"]}`, http.StatusForbidden)
			case r.Method == http.MethodPost && old:
				http.Error(w, `{"errors":["unsupported operation"]}`, http.StatusMethodNotAllowed)
			case strings.Contains(string(body), `"search":"tulip"`) || r.URL.Query().Has("filter"):
				io.WriteString(w, `{"data":{"count":7}}`)
			}
		}))
		defer s.Close()
		want := "7 tokens"
		if r := runAt(t, s.URL, "token", "list", "-filter=orphan == true"); !strings.Contains(r.out, want) {
			t.Errorf("a filter, old server %t: got %+v, want %q", old, r, want)
		}
		if old {
			want = "too old"
		}
		for _, own := range []string{"-own=false", "-own"} {
			if r := runAt(t, s.URL, "token", "list", own, "tulip"); !strings.Contains(r.out+r.errOut, want) {
				t.Errorf("a text with %s, old server %t: got %+v, want %q", own, old, r, want)
			}
		}
	}
}
