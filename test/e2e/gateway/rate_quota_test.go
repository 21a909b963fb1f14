package gateway

import (
	"regexp"
	"strings"
	"testing"
)

// TestRateLimitAcrossNodes spends a limit on one node, and expects the others to learn of it without
// a log entry.
func TestRateLimitAcrossNodes(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	const path, rate = "auth/token/lookup-self", 5
	token := c.Create(c.Nodes[0], c.Root, map[string]any{"policies": []string{"default"}})
	c.Write("sys/quotas/rate-limit/lookups", map[string]any{"path": path, "rate": rate, "interval": "1h", "group_by": "token_then_ip"})
	for range rate {
		c.Expect(200, c.Nodes[0], "GET", path, token, nil)
	}
	for _, nd := range c.Nodes {
		// An explanation is not counted, so the node can know the count only from the first one.
		c.Await("the node knows the count", func() bool {
			question := map[string]any{"token": token, "path": path, "capability": "read"}
			return c.Expect(200, nd, "POST", "sys/grove/explain", c.Root, question).Text("data", "reason") == "rate_limit"
		})
		c.Expect(429, nd, "GET", path, token, nil)
		c.Expect(200, nd, "GET", path, c.Root, nil)
	}
}

var retryAfterHeader = regexp.MustCompile(`(?m)^Retry-After: [1-9][0-9]+\r$`)

// checkRateLimit shows that a customer over its limit gets 429 while another one is served.
// describesSuccess tells whether the gateway also passes on the headers of an admitted request.
func (g *gateway) checkRateLimit(describesSuccess bool) {
	const rate = 2
	c := g.cluster
	greedy := bearer(c.shopToken("meta", map[string]string{"customer": "globex"}))
	c.Write("sys/quotas/config", map[string]any{"enable_rate_limit_response_headers": true})
	c.Write("sys/quotas/rate-limit/reports", map[string]any{
		"path": "app/shop/orders/reports/*", "rate": rate, "interval": "1h", "group_by": "meta_then_ip", "meta_key": "customer",
	})
	// Even nodes that have not heard of each other admit no more than the rate each.
	admitted, a := 0, g.send("GET /orders/reports/1", greedy)
	for ; a.status == 200 && admitted < rate*len(c.Nodes); admitted++ {
		g.received.Store(nil)
		a = g.send("POST /orders/reports/1", greedy)
	}
	if admitted < rate || a.status != 429 || !retryAfterHeader.MatchString(a.header) || !strings.Contains(a.header, "X-Ratelimit-Remaining: 0") {
		g.t.Errorf("got %+v after %d requests, want 429 with Retry-After and the headers of the limit after at least %d", a, admitted, rate)
	}
	if got := g.received.Load(); got != nil {
		g.t.Errorf("the application has received the refused request %q", *got)
	}
	a = g.send("GET /orders/reports/1", bearer(g.token))
	if a.status != 200 || strings.Contains(a.header, "Retry-After") || describesSuccess && !strings.Contains(a.header, "X-Ratelimit-Remaining: 1") {
		g.t.Errorf("got %+v for another customer, want 200 with its own count", a)
	}
	g.expect(200, "GET /orders/7", greedy)
}
