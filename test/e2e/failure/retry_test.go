package failure

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

var (
	againRequests = flag.Int("again.requests", 60, "requests of each client")
	againKills    = flag.Int("again.kills", 3, "how often the leader is killed")
)

const againClients = 6

// keyedResponse is the response to a request with an Idempotency-Key.
type keyedResponse struct {
	grovetest.Response
	replayed bool
}

// sendWithKey sends a request with an Idempotency-Key once. If cutAfter is not zero, it closes the
// connection after that time. headers holds pairs of names and values.
func sendWithKey(nd *grovetest.Node, token, method, path, body, key string, cutAfter time.Duration, headers ...string) (keyedResponse, error) {
	limit := 30 * time.Second
	if cutAfter > 0 {
		limit = cutAfter
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, nd.URL+"/v1/"+path, struct{ io.Reader }{strings.NewReader(body)})
	if err != nil {
		return keyedResponse{}, err
	}
	req.Header.Set("X-Vault-Token", token)
	req.Header.Set("Idempotency-Key", key)
	for i := 0; i+1 < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := grovetest.Client.Do(req)
	if err != nil {
		return keyedResponse{}, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	a := grovetest.Response{Status: resp.StatusCode, Raw: string(b)}
	json.Unmarshal(b, &a.Body) // an empty body is not JSON
	return keyedResponse{a, resp.Header.Get("Idempotency-Replayed") == "true"}, err
}

// sendAndReplay sends a request on a connection that is cut at random, and retries on other nodes
// until the outcome is known. It then checks that another node replays the same response.
func (c *cluster) sendAndReplay(at int, token, method, path, body, key string, headers ...string) keyedResponse {
	sendWithKey(c.Nodes[at%3], token, method, path, body, key, time.Duration(1+rand.IntN(4000))*time.Microsecond, headers...)
	first := c.retryUntilAnswered(at+1, token, method, path, body, key, headers...)
	again := c.retryUntilAnswered(at+2, token, method, path, body, key, headers...)
	if again.Status != first.Status || again.Raw != first.Raw || !again.replayed {
		c.T.Errorf("%s %s: answered %d %s\nand again, replayed %v, %d %s", method, path, first.Status, first.Raw, again.replayed, again.Status, again.Raw)
	}
	return first
}

func (c *cluster) retryUntilAnswered(at int, token, method, path, body, key string, headers ...string) keyedResponse {
	deadline := time.Now().Add(2 * time.Minute)
	for ; ; at++ {
		a, err := sendWithKey(c.Nodes[at%3], token, method, path, body, key, 0, headers...)
		if err == nil && a.Status < 500 {
			return a
		}
		if time.Now().After(deadline) {
			c.T.Errorf("%s %s: not answered within two minutes: %d %s %v", method, path, a.Status, a.Raw, err)
			return a
		}
		<-time.After(10 * time.Millisecond) // a node that is down answers at once
	}
}

// runRetryingClient creates tokens, revokes some of them, and uses a use-limited token.
func (c *cluster) runRetryingClient(n int, parent, limited string, done *atomic.Int64) (made, revoked int, err error) {
	for i := range *againRequests {
		key := fmt.Sprintf("%d-%d", n, i)
		at := rand.IntN(3)
		a := c.sendAndReplay(at, parent, "POST", "auth/token/create", `{"ttl":"1h","policies":["default","missing"]}`, key)
		child := a.Text("auth", "client_token")
		if child == "" || a.Status != 200 {
			return made, revoked, fmt.Errorf("create: %d %s", a.Status, a.Raw)
		}
		made++
		if i%3 == 0 {
			if a := c.sendAndReplay(at, child, "POST", "auth/token/renew-self", `{"increment":"30m"}`, key); a.Status != 200 {
				return made, revoked, fmt.Errorf("renew: %d %s", a.Status, a.Raw)
			}
		}
		if i%2 == 0 {
			if a := c.sendAndReplay(at, child, "POST", "auth/token/revoke-self", "", key+"-end"); a.Status != 204 {
				return made, revoked, fmt.Errorf("revoke: %d %s", a.Status, a.Raw)
			}
			revoked++
		}
		left := fmt.Sprintf(`"num_uses":%d,`, *againRequests-i)
		if a := c.sendAndReplay(at, limited, "GET", "auth/token/lookup-self", "", key); a.Status != 200 || !strings.Contains(a.Raw, left) {
			return made, revoked, fmt.Errorf("use %d: %d %s, want %s", i, a.Status, a.Raw, left)
		}
		done.Add(1)
	}
	return made, revoked, nil
}

// TestEveryRequestAgain lets clients cut the connection of every request at random and send it
// again to other nodes, under its key, while the leader is killed: nothing happens twice, and every
// answer is given again (P2, P5).
func TestEveryRequestAgain(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	before := c.countTokens()
	var done atomic.Int64
	var living, made atomic.Int64
	var wg sync.WaitGroup
	for n := range againClients {
		// These requests have no key, so they must end before the first kill.
		parent := c.Create(c.Nodes[0], c.Root, map[string]any{"ttl": "2h", "policies": []string{"root"}})
		limited := c.Create(c.Nodes[0], c.Root, map[string]any{"ttl": "2h", "num_uses": *againRequests + 1, "policies": []string{"default"}})
		wg.Go(func() {
			m, r, err := c.runRetryingClient(n, parent, limited, &done)
			if err != nil {
				t.Error(err)
			}
			made.Add(int64(m))
			living.Add(int64(2 + m - r))
		})
	}
	c.KillLeaders(*againKills, &done, againClients**againRequests)
	wg.Wait()
	if got := c.countTokens() - before; got != living.Load() {
		t.Errorf("%d tokens came to live, want %d: a request happened twice or not at all", got, living.Load())
	}
	t.Logf("%d tokens made, %d live, %d leaders killed", made.Load(), living.Load(), *againKills)
}

// countTokens counts the living tokens.
func (c *cluster) countTokens() int64 {
	c.T.Helper()
	data, _ := c.AwaitStatus(200, c.Nodes[0], "LIST", "auth/token/accessors", c.Root, nil).Body["data"].(map[string]any)
	keys, _ := data["keys"].([]any)
	return int64(len(keys))
}
