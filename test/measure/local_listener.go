package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/grovetest"
)

const (
	localRoundTrip = 200 * time.Millisecond
	// checksPerRound go to each gateway, and exactChecks to the one that asks the distant leader.
	checksPerRound, exactChecks = 2000, 20
	// lagPollInterval is the pause between two checks of a revoked token.
	lagPollInterval = 5 * time.Millisecond
)

// revocationLoads are the conditions under which the lag of revocations is measured.
var revocationLoads = []struct {
	name        string
	count       int
	interval    time.Duration
	otherWrites int // a second
}{
	{"20 a second", 400, 50 * time.Millisecond, 0},
	{"20 a second, beside 500 other writes", 400, 50 * time.Millisecond, 500},
	{"each in a cluster that has quiesced", 5, 7 * time.Second, 0},
}

// nginxConfig does nothing but the check, so that no application dilutes a comparison. Its arguments are the port
// of nginx, the address of Grove, and the consistency to ask for.
const nginxConfig = `daemon off;
master_process off;
pid nginx.pid;
error_log stderr;
events {}
http {
    access_log off;
    client_body_temp_path temp;
    proxy_temp_path temp;
    fastcgi_temp_path temp;
    uwsgi_temp_path temp;
    scgi_temp_path temp;
    upstream grove { server %[2]s; keepalive 32; }
    server {
        listen 127.0.0.1:%[1]d;
        location / { auth_request /_grove; empty_gif; }
        location = /_grove {
            internal;
            proxy_pass http://grove/v1/sys/grove/authorize/shop;
            proxy_http_version 1.1;
            proxy_pass_request_body off;
            proxy_set_header Content-Length "";
            proxy_set_header Connection "";
            proxy_set_header X-Grove-Consistency %[3]q;
            proxy_set_header X-Original-Method $request_method;
            proxy_set_header X-Original-URI $request_uri;
        }
    }
}
`

// measureLocalListener compares checks through nginx at a distant node's local listener with those at a single
// node, and measures how long a revocation takes to reach that listener.
func measureLocalListener(ctx context.Context, l *lab) (*table, error) {
	single, err := l.startCluster(ctx, l.grove, 1)
	if err != nil {
		return nil, err
	}
	distant, err := l.startWithDistantNode(ctx)
	if err != nil {
		return nil, err
	}
	var near, local, exact *shopGateway
	if near, err = l.startShopGateway(ctx, single, ""); err != nil {
		return nil, err
	}
	if local, err = l.startShopGateway(ctx, distant, ""); err != nil {
		return nil, err
	}
	if exact, err = l.startShopGateway(ctx, distant, "linearizable"); err != nil {
		return nil, err
	}
	times, err := alternateChecks(ctx, l.rounds*checksPerRound, near, local)
	if err != nil {
		return nil, err
	}
	exactTimes, err := alternateChecks(ctx, exactChecks, exact)
	if err != nil {
		return nil, err
	}

	t := &table{header: []string{"through nginx", "count", "median", "p90", "p99", "longest"}}
	add := func(name string, s samples) {
		sorted := slices.Sorted(slices.Values(s))
		at := func(percent int) string { return millis(sorted[(len(s)*percent+99)/100-1]) }
		t.add(name, count(len(s)), at(50), at(90), at(99), at(100))
	}
	add("a check at a single node", times[0])
	add("a check at the local listener", times[1])
	add("a linearizable check at the same node", exactTimes[0])
	for _, ld := range revocationLoads {
		lags, err := l.whileWriting(ctx, distant, ld.otherWrites, time.Duration(ld.count)*ld.interval,
			func() (samples, error) { return local.revocationLags(ctx, ld.count, ld.interval) })
		if err != nil {
			return nil, err
		}
		add("lag of revocations, "+ld.name, lags)
	}
	t.caption = fmt.Sprintf("The local listener belongs to a non-voter with a round trip of %v to the only voter. Its "+
		"median check takes %s times as long as that of the single node; one client asks them in turn. A lag lasts from "+
		"the leader's answer to the start of the first check that is refused, with a check every %v.",
		localRoundTrip, ratio(times[1], times[0]), lagPollInterval)
	return t, nil
}

// startWithDistantNode starts a voter and a distant non-voter, whose listeners have stale_reads.
func (l *lab) startWithDistantNode(ctx context.Context) (*grovetest.Cluster, error) {
	dir, err := os.MkdirTemp(l.dir, "cluster")
	if err != nil {
		return nil, err
	}
	link := new(grovetest.Link)
	l.stops = append(l.stops, link.Close)
	c, err := grovetest.New(l.grove, dir, 2, grovetest.Options{Link: link, Listener: "  stale_reads = true\n"})
	if err != nil {
		return nil, err
	}
	l.stops = append(l.stops, c.Kill)
	distant := c.Nodes[1]
	if err := c.Configure(distant, "retry_join_as_non_voter = true"); err != nil {
		return nil, err
	}
	c.Nodes = c.Nodes[:1] // Start waits until every node votes
	if err := c.Start(ctx); err != nil {
		return nil, err
	}
	c.Nodes = append(c.Nodes, distant)
	if err := distant.Start(); err != nil {
		return nil, err
	}
	defer link.SetRoundTrip(localRoundTrip)
	return c, c.AwaitVoters(ctx, 1)
}

// whileWriting runs measure while the leader creates rate tokens a second, for a little longer than d.
func (l *lab) whileWriting(
	ctx context.Context, c *grovetest.Cluster, rate int, d time.Duration, measure func() (samples, error),
) (samples, error) {
	var writer sync.WaitGroup
	var writeErr error
	if rate > 0 {
		writer.Go(func() {
			_, writeErr = l.bench(ctx, target{addresses: []string{c.Nodes[0].URL}, token: c.Root}, "create",
				fmt.Sprintf("-rate=%d", rate), fmt.Sprintf("-duration=%v", d+5*time.Second))
		})
	}
	s, err := measure()
	writer.Wait()
	return s, errors.Join(err, writeErr)
}

// shopGateway is an nginx that asks the last node of a cluster. The first node takes the writes.
type shopGateway struct {
	cluster *grovetest.Cluster
	url     string
	token   string // that it admits
}

func (l *lab) startShopGateway(ctx context.Context, c *grovetest.Cluster, consistency string) (*shopGateway, error) {
	port, err := freeport.Get(1)
	if err != nil {
		return nil, err
	}
	g := &shopGateway{cluster: c, url: fmt.Sprintf("http://127.0.0.1:%d/orders/7", port)}
	for path, body := range map[string]map[string]any{
		"sys/policies/acl/shop":   {"policy": `path "app/shop/*" { capabilities = ["read"] }`},
		"sys/grove/gateways/shop": {"preset": "nginx"},
	} {
		if _, err := g.write(ctx, path, body); err != nil {
			return nil, err
		}
	}
	if g.token, err = g.createToken(ctx); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(l.dir, "nginx")
	if err != nil {
		return nil, err
	}
	file, node := filepath.Join(dir, "nginx.conf"), strings.TrimPrefix(c.Nodes[len(c.Nodes)-1].URL, "http://")
	if err := os.WriteFile(file, fmt.Appendf(nil, nginxConfig, port, node, consistency), 0o600); err != nil {
		return nil, err
	}
	nginx := exec.Command("nginx", "-p", dir, "-c", file)
	nginx.Stderr = os.Stderr
	if _, err := l.startCommand(nginx); err != nil {
		return nil, err
	}
	return g, grovetest.Await(ctx, "nginx admits a token", func() bool { return g.expect(ctx, g.token) == nil })
}

func (g *shopGateway) write(ctx context.Context, path string, body any) (grovetest.Response, error) {
	r, err := g.cluster.Nodes[0].Call(ctx, http.MethodPost, path, g.cluster.Root, body)
	if err == nil && r.Status >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s: %d %s", path, r.Status, r.Raw)
	}
	return r, err
}

func (g *shopGateway) createToken(ctx context.Context) (string, error) {
	r, err := g.write(ctx, "auth/token/create", map[string]any{"policies": []string{"shop"}})
	return r.Text("auth", "client_token"), err
}

// admits sends one request through nginx. Any answer but an approval or a refusal of the token is an error.
func (g *shopGateway) admits(ctx context.Context, token string) (bool, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, g.url, nil)
	if err != nil {
		return false, err
	}
	r.Header.Set("X-Vault-Token", token)
	resp, err := grovetest.Client.Do(r)
	if err != nil {
		return false, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusUnauthorized {
		return false, fmt.Errorf("nginx answers %s", resp.Status)
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode == http.StatusOK, err
}

// expect returns an error unless the gateway admits the token.
func (g *shopGateway) expect(ctx context.Context, token string) error {
	admitted, err := g.admits(ctx, token)
	if err == nil && !admitted {
		err = errors.New("nginx refuses a live token")
	}
	return err
}

// alternateChecks times n requests to each gateway in turn, so that a slow phase of the machine affects all.
func alternateChecks(ctx context.Context, n int, gateways ...*shopGateway) ([]samples, error) {
	times := make([]samples, len(gateways))
	for range n {
		for i, g := range gateways {
			ms, err := timed(func() error { return g.expect(ctx, g.token) })
			if err != nil {
				return nil, err
			}
			times[i].add(ms)
		}
	}
	return times, nil
}

// revocationLags revokes n tokens, one in each interval, and returns how long the gateway has admitted each.
func (g *shopGateway) revocationLags(ctx context.Context, n int, interval time.Duration) (lags samples, err error) {
	tokens := make([]string, n)
	for i := range tokens {
		if tokens[i], err = g.createToken(ctx); err != nil {
			return nil, err
		}
	}
	if err := g.expect(ctx, tokens[n-1]); err != nil { // the node has all of them
		return nil, err
	}
	lags, errs := make(samples, n), make([]error, n)
	var revocations sync.WaitGroup
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for i := 0; i < n && ctx.Err() == nil; i++ {
		<-tick.C
		revocations.Go(func() { lags[i], errs[i] = g.revocationLag(ctx, tokens[i]) })
	}
	revocations.Wait()
	return lags, errors.Join(append(errs, ctx.Err())...)
}

// revocationLag ends at the start of the refused check, because a refusal itself takes a round trip.
func (g *shopGateway) revocationLag(ctx context.Context, token string) (ms float64, err error) {
	if _, err := g.write(ctx, "auth/token/revoke", map[string]any{"token": token}); err != nil {
		return 0, err
	}
	for answered := time.Now(); ; {
		lag := time.Since(answered)
		if admitted, err := g.admits(ctx, token); !admitted {
			return lag.Seconds() * 1000, err
		}
		if err := sleep(ctx, lagPollInterval); err != nil {
			return 0, err
		}
	}
}
