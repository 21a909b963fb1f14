package httpapi_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/test/harness"
	"github.com/tokengrove/grove/test/poll"
)

type httpResponse struct {
	code   int
	header http.Header
	raw    string
}

// send makes a request to a node; headers come in pairs.
func send(t *testing.T, n *harness.Node, method, path, id, body string, headers ...string) httpResponse {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), poll.Patience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, n.API()+"/v1/"+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("X-Vault-Token", id)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return httpResponse{resp.StatusCode, resp.Header, string(b)}
}

// sendUntilAvailable repeats send while there is no leader, since a busy machine may cause an
// election at any time.
func sendUntilAvailable(t *testing.T, n *harness.Node, method, path, id, body string, headers ...string) (a httpResponse) {
	t.Helper()
	harness.Await(t, n.Name+" answers", func() bool {
		a = send(t, n, method, path, id, body, headers...)
		return a.code != http.StatusServiceUnavailable
	})
	return a
}

// startAPI starts a cluster with the API on every node, and returns it with a root token.
func startAPI(t *testing.T, l httpapi.Limits) (*harness.Cluster, string) {
	t.Helper()
	c := harness.Start(t, harness.Options{Nodes: 3, Handler: func(n *cluster.Node) http.Handler {
		h, err := httpapi.New(httpapi.Config{Store: n, Cluster: n, Limits: l})
		if err != nil {
			t.Error(err)
		}
		return h
	}})
	const id = "hvs.the-token-of-this-test"
	r, err := c.Leader().Propose(context.Background(), &fsm.CreateToken{Caller: fsm.Caller{Token: c.Root, Epoch: 1}, Token: token.Record{
		Hash: token.Salt{}.Hash(id), Accessor: "top", Type: token.Service, Parent: c.Root, Path: "auth/token/create", TTL: time.Hour, Policies: []string{policy.Root},
	}})
	if err != nil || r.Err() != nil || r.Stale {
		t.Fatalf("%+v, %v", r, err)
	}
	return c, id
}

// TestConsistencyOfAFollowerThatIsCutOff: an isolated follower refuses reads by default, and serves
// stale reads with their age on request. An index header makes any node wait for that index.
func TestConsistencyOfAFollowerThatIsCutOff(t *testing.T) {
	t.Parallel()
	c, id := startAPI(t, httpapi.Limits{StaleAge: time.Hour}) // a busy machine may take long
	followers := c.Followers()
	f, other := followers[0], followers[1]
	limited := auth(t, sendUntilAvailable(t, f, "POST", "auth/token/create", id, `{"num_uses":5,"policies":["default"]}`)).Token
	const stale = "X-Grove-Consistency"
	if a := sendUntilAvailable(t, f, "GET", "auth/token/lookup-self", id, ""); a.code != 200 || a.header.Get("X-Grove-Age-Ms") != "" {
		t.Errorf("a linearizable read: %+v", a)
	}
	c.Isolate(f)
	harness.Await(t, "the follower has lost the leader", func() bool { return f.Status().Leader.ID == "" })
	w := sendUntilAvailable(t, other, "POST", "auth/token/create", id, `{"policies":["default"]}`)
	added := auth(t, w).Accessor
	for _, r := range [][2]string{{"GET", "auth/token/lookup-self"}, {"LIST", "auth/token/accessors"}, {"GET", "auth/token/accessors?list=true"}} {
		a := send(t, f, r[0], r[1], id, "", stale, "stale")
		if age, err := strconv.Atoi(a.header.Get("X-Grove-Age-Ms")); a.code != 200 || err != nil || age < 0 || strings.Contains(a.raw, added) {
			t.Errorf("%s %s, stale, cut off: %+v; want an old answer with its age", r[0], r[1], a)
		}
	}
	var requests sync.WaitGroup // each waits for a leader until its timeout
	for name, r := range map[string]struct {
		method, path, id string
		headers          []string
	}{
		"a read":                        {"GET", "lookup-self", id, nil},
		"a list":                        {"LIST", "accessors", id, nil},
		"a write, stale":                {"POST", "create", id, []string{stale, "stale"}},
		"a read that is charged, stale": {"GET", "lookup-self", limited, []string{stale, "stale"}},
		"a refusal, stale":              {"GET", "lookup-self", "nobody", []string{stale, "stale"}},
	} {
		requests.Go(func() {
			a := send(t, f, r.method, "auth/token/"+r.path, r.id, "", r.headers...)
			if a.code != 503 || a.header.Get("Retry-After") == "" || a.header.Get("X-Grove-Age-Ms") != "" {
				t.Errorf("%s, cut off: %+v; want 503", name, a)
			}
		})
	}
	requests.Wait()
	c.Heal()
	index := w.header.Get("X-Grove-Index")
	if a := sendUntilAvailable(t, f, "LIST", "auth/token/accessors", id, "", "X-Grove-Index", index, stale, "stale"); a.code != 200 || !strings.Contains(a.raw, added) {
		t.Errorf("a stale list from index %s on: %+v; want %s in it", index, a, added)
	}
	if a := sendUntilAvailable(t, f, "LIST", "auth/token/accessors", id, ""); a.code != 200 || !strings.Contains(a.raw, added) || a.header.Get("X-Grove-Age-Ms") != "" {
		t.Errorf("a linearizable list: %+v; want %s in it", a, added)
	}
	if a := send(t, f, "GET", "auth/token/lookup-self", id, "", stale, "eventual"); a.code != 400 || !strings.Contains(a.raw, "linearizable") {
		t.Errorf("an unknown consistency: %+v; want 400 that says what is allowed", a)
	}
}

// TestRevokedTokenAtAnIsolatedNode: an isolated node accepts a revoked token for at most StaleAge,
// and never if stale reads are disabled.
func TestRevokedTokenAtAnIsolatedNode(t *testing.T) {
	t.Parallel()
	for name, age := range map[string]time.Duration{"for a second": time.Second, "never": -1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, id := startAPI(t, httpapi.Limits{StaleAge: age})
			followers := c.Followers()
			f, other := followers[0], followers[1]
			revoked := auth(t, sendUntilAvailable(t, f, "POST", "auth/token/create", id, `{"policies":["default"]}`)).Token
			c.Isolate(f)
			isolated := time.Now()
			if a := sendUntilAvailable(t, other, "POST", "auth/token/revoke", id, `{"token":"`+revoked+`"}`); a.code != 204 {
				t.Fatalf("revoke: %+v", a)
			}
			if age > 0 {
				harness.Await(t, "the time is over", func() bool { return time.Since(isolated) > age })
			}
			if a := send(t, f, "GET", "auth/token/lookup-self", revoked, "", "X-Grove-Consistency", "stale"); a.code != 503 {
				t.Errorf("a revoked token reads at a node that is cut off: %+v", a)
			}
		})
	}
}

// created describes the new token in a response.
type created struct {
	Token    string `json:"client_token"`
	Accessor string `json:"accessor"`
}

func auth(t *testing.T, a httpResponse) created {
	t.Helper()
	var body struct {
		Auth created `json:"auth"`
	}
	if err := json.Unmarshal([]byte(a.raw), &body); err != nil || a.code != 200 || body.Auth.Accessor == "" {
		t.Fatalf("create: %+v, %v", a, err)
	}
	return body.Auth
}
