package gateway

import (
	"encoding/json"
	"strings"
)

// checkBudget shows that a client learns the rest of its budget, and gets every refusal in JSON.
// describesSuccess is as in checkRateLimit.
func (g *gateway) checkBudget(describesSuccess bool) {
	c := g.cluster
	key := bearer(c.Create(c.Nodes[0], c.Root, map[string]any{"policies": []string{"shop"}, "budget_requests": 2}))
	for _, step := range []struct {
		line, key string
		status    int
		header    string
	}{
		{"GET /orders/7", bearer("unknown"), 401, "Www-Authenticate: Bearer"},
		{"GET /stock.html", bearer(g.token), 403, ""},
		{"GET /orders/7", key, 200, "X-Budget-Limit: 2\r\nX-Budget-Remaining: 1"},
		{"GET /orders/7", key, 200, "X-Budget-Remaining: 0"},
		{"POST /orders/7.html", key, 429, "X-Budget-Remaining: 0"},
	} {
		a, refused := g.decide(step.line, step.key), step.status != 200
		if a.status != step.status || (refused || describesSuccess) && !strings.Contains(a.header, step.header) {
			g.t.Errorf("%s: got %+v, want %d with %q", step.line, a, step.status, step.header)
		}
		if refused && !(json.Valid([]byte(a.body)) && strings.Contains(a.header, "Content-Type: application/json")) {
			g.t.Errorf("%s: got %+v, want JSON", step.line, a)
		}
	}
}
