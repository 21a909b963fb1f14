package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

const (
	soakClients = 18
	soakPace    = 200 * time.Millisecond // between two requests of one client
	soakTimeout = 30 * time.Second       // of one request

	soakPolicy = `
path "auth/token/create" { capabilities = ["update"] }
path "kv/data/*"         { capabilities = ["create", "read", "update"] }
path "pki/issue/tied"    { capabilities = ["update"] }
path "hook/leases"       { capabilities = ["update"] }
path "app/orders/*"      { capabilities = ["read"] }`
)

// soakSetup returns the commands that prepare a cluster for soakClient.
func soakSetup(hookURL string) [][]string {
	return [][]string{
		{"write", "sys/policies/acl/job", "policy=" + soakPolicy},
		{"auth", "enable", "approle"},
		{"write", "auth/approle/role/job", "role_id=job", "token_policies=job", "token_ttl=60s", "secret_id_ttl=60s"},
		{"secrets", "enable", "-path=kv", "kv-v2"},
		{"secrets", "enable", "pki"},
		{"write", "pki/root/generate/internal", "common_name=soak", "key_type=ec", "ttl=720h"},
		{"write", "pki/roles/tied", "allow_any_name=true", "key_type=ec", "ttl=45s", "revoke_with_token=true"},
		{"secrets", "enable", "-path=hook", "webhook"},
		{"write", "hook/config", "allowed_urls=" + hookURL},
	}
}

// soakOutcomes collects the outcomes of all clients between two samples.
type soakOutcomes struct {
	mu        sync.Mutex
	latencies samples // in milliseconds
	errors    int
}

func (o *soakOutcomes) addLatency(ms float64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.latencies.add(ms)
}

// fail counts an error, and prints the first one of each sample.
func (o *soakOutcomes) fail(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.errors++; o.errors == 1 {
		warn(err)
	}
}

func (o *soakOutcomes) drain() (latencies samples, errors int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	latencies, errors, o.latencies, o.errors = o.latencies, o.errors, nil, 0
	return latencies, errors
}

// soakClient runs one short job after another at one node, each on a new connection.
type soakClient struct {
	number   int
	cluster  *soakCluster
	outcomes *soakOutcomes

	http http.Client
	pace *time.Ticker
	err  error // the first of the current job, whose other requests are then skipped
}

// startLoad starts all clients, each of which sends one request in every pace. stop waits for their end.
func (c *soakCluster) startLoad(ctx context.Context, pace time.Duration, outcomes *soakOutcomes) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var clients sync.WaitGroup
	for i := range soakClients {
		client := &soakClient{number: i, cluster: c, outcomes: outcomes}
		clients.Go(func() { client.run(ctx, pace) })
	}
	return func() {
		cancel()
		clients.Wait()
	}
}

func (c *soakClient) run(ctx context.Context, pace time.Duration) {
	// All clients send at the same moments, so their writes share log entries, but each is at another step of its job.
	if sleep(ctx, time.Duration(c.number)*pace) != nil {
		return
	}
	c.http, c.pace = http.Client{Transport: new(http.Transport), Timeout: soakTimeout}, time.NewTicker(pace)
	defer c.pace.Stop()
	for job := c.number; ctx.Err() == nil; job++ {
		// All names are new, so a cache or a table of interned texts that never forgets shows as growth.
		name := rand.Text()
		token := c.logIn(ctx, name)
		c.useChildren(ctx, token, name)
		c.useEngines(ctx, token, name)
		c.post(ctx, token, "auth/token/renew-self", nil)
		if job%2 == 0 { // the other trees expire
			c.post(ctx, token, "auth/token/revoke-self", nil)
		}
		c.http.CloseIdleConnections()
		if c.err != nil {
			c.outcomes.fail(c.err)
			c.err = nil
		}
	}
}

// logIn logs in with a new secret ID, which arrives wrapped.
func (c *soakClient) logIn(ctx context.Context, name string) (token string) {
	wrapped := c.call(ctx, http.MethodPost, c.cluster.Root, "auth/approle/role/job/secret-id",
		object{"metadata": fmt.Sprintf(`{"job":%q}`, name)}, http.Header{"X-Vault-Wrap-Ttl": {"60s"}})
	secret := c.post(ctx, wrapped.Text("wrap_info", "token"), "sys/wrapping/unwrap", nil).Text("data", "secret_id")
	return c.post(ctx, "", "auth/approle/login", object{"role_id": "job", "secret_id": secret}).Text("auth", "client_token")
}

// useChildren uses up one child, and spends from the budget of another.
func (c *soakClient) useChildren(ctx context.Context, parent, name string) {
	create := func(limit string, n int) string {
		terms := object{"ttl": "40s", "display_name": name, "meta": object{"job": name, name: limit}, limit: n}
		return c.call(ctx, http.MethodPost, parent, "auth/token/create", terms,
			http.Header{"Idempotency-Key": {name + limit}}).Text("auth", "client_token")
	}
	limited, budgeted := create("num_uses", 2), create("budget_requests", 100)
	c.expect(create("budget_requests", 100) == budgeted, "a repeated request has created another token")
	for range 2 {
		c.get(ctx, limited, "auth/token/lookup-self")
	}
	for _, token := range []string{budgeted, parent, parent, budgeted, parent, parent} {
		r := c.post(ctx, token, "sys/grove/authorize",
			object{"path": "app/orders/" + name, "capability": "read", "request_id": rand.Text()})
		c.expect(dataOf(r)["allowed"] == true, "a check has refused a valid token")
	}
}

func (c *soakClient) useEngines(ctx context.Context, token, name string) {
	secret := fmt.Sprintf("kv/data/client-%d", c.number) // keeps its last ten versions
	c.post(ctx, token, secret, object{"data": object{"job": name}})
	c.expect(c.get(ctx, token, secret).Text("data", "data", "job") == name, "a read has missed a write")
	c.post(ctx, token, "pki/issue/tied", object{"common_name": name + ".example.com"})
	lease := c.post(ctx, token, "hook/leases", object{"url": c.cluster.hookURL, "ttl": "30s", "resource": name})
	c.post(ctx, token, "sys/leases/renew", object{"lease_id": lease.Text("lease_id"), "increment": "30s"})
}

func (c *soakClient) expect(ok bool, otherwise string) {
	if !ok && c.err == nil {
		c.err = fmt.Errorf("client %d: %s", c.number, otherwise)
	}
}

func (c *soakClient) get(ctx context.Context, token, path string) grovetest.Response {
	return c.call(ctx, http.MethodGet, token, path, nil, nil)
}

func (c *soakClient) post(ctx context.Context, token, path string, body object) grovetest.Response {
	return c.call(ctx, http.MethodPost, token, path, body, nil)
}

// call waits for the client's turn and times one request.
func (c *soakClient) call(
	ctx context.Context, method, token, path string, body object, header http.Header,
) (r grovetest.Response) {
	if c.err != nil {
		return r
	}
	<-c.pace.C
	ms, err := timed(func() (err error) {
		r, err = c.send(ctx, method, token, path, body, header)
		return err
	})
	c.outcomes.addLatency(ms)
	if err != nil {
		c.err = fmt.Errorf("%s %s: %w", method, path, err)
	}
	return r
}

func (c *soakClient) send(
	ctx context.Context, method, token, path string, body object, header http.Header,
) (r grovetest.Response, err error) {
	var text []byte
	if body != nil {
		if text, err = json.Marshal(body); err != nil {
			return r, err
		}
	}
	node := c.cluster.Nodes[c.number%len(c.cluster.Nodes)]
	rq, err := http.NewRequestWithContext(ctx, method, node.URL+"/v1/"+path, bytes.NewReader(text))
	if err != nil {
		return r, err
	}
	maps.Copy(rq.Header, header)
	rq.Header.Set("X-Vault-Token", token)
	rs, err := c.http.Do(rq)
	if err != nil {
		return r, err
	}
	defer rs.Body.Close()
	if text, err = io.ReadAll(rs.Body); err != nil || rs.StatusCode == http.StatusNoContent {
		return r, err
	}
	if rs.StatusCode != http.StatusOK {
		return r, fmt.Errorf("status %d: %s", rs.StatusCode, bytes.TrimSpace(text))
	}
	err = json.Unmarshal(text, &r.Body)
	return r, err
}
