package failure

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
)

// TestBudgetIsExactThroughLeaderKills lets 64 clients on three nodes spend a budget of 10,000 with
// 100 tokens while leaders are killed. Promise P12: exactly 10,000 requests are admitted. A client
// repeats a request whose answer was lost, with its Idempotency-Key.
func TestBudgetIsExactThroughLeaderKills(t *testing.T) {
	t.Parallel()
	const clients, requests, tokenCount, kills = 64, 10_000, 100, 3
	c := start(t, 3)
	top := c.AwaitStatus(200, c.Nodes[0], "POST", "auth/token/create", c.Root, map[string]any{
		"ttl": "1h", "budget_requests": requests, "budget_tokens": tokenCount,
	}).Text("auth", "client_token")
	tokens := []string{top}
	for len(tokens) < tokenCount { // a random tree with orphans
		body := map[string]any{"ttl": "1h", "no_parent": len(tokens)%10 == 0}
		tokens = append(tokens, c.Create(c.Nodes[len(tokens)%3], tokens[rand.IntN(len(tokens))], body))
	}
	c.Expect(429, c.Nodes[0], "POST", "auth/token/create", top, map[string]any{"ttl": "1h"})
	path := "sys/grove/budgets/" + c.Expect(200, c.Nodes[0], "GET", "sys/grove/budgets/self", top, nil).Text("data", "id")
	c.Write(path, map[string]any{"reset": true}) // the creations have spent requests

	var admitted, replayed atomic.Int64
	var balances sync.Map // every admitted request leaves another one
	var running sync.WaitGroup
	for client := range clients {
		running.Go(func() {
			for n := 0; ; n++ {
				a := c.retryUntilAnswered(client, tokens[rand.IntN(tokenCount)], "GET", "auth/token/lookup-self", "", fmt.Sprint(client, "-", n))
				if a.Status != 200 {
					if a.Status != 429 {
						t.Errorf("client %d: %d %s, want 429", client, a.Status, a.Raw)
					}
					return
				}
				if admitted.Add(1); a.replayed {
					replayed.Add(1)
				}
				data, _ := a.Body["data"].(map[string]any)
				budget, _ := data["budget"].(map[string]any)
				if _, seen := balances.LoadOrStore(budget["requests_left"], true); seen {
					t.Errorf("two requests have left %v", budget["requests_left"])
					return
				}
			}
		})
	}
	c.KillLeaders(kills, &admitted, requests)
	running.Wait()
	if admitted.Load() != requests {
		t.Errorf("%d requests were admitted, want %d", admitted.Load(), requests)
	}
	c.AwaitVoters(3)
	for _, nd := range c.Nodes {
		c.Expect(429, nd, "GET", "auth/token/lookup-self", top, nil)
		c.Expect(200, nd, "POST", "auth/token/renew-self", top, nil) // an empty budget kills nothing
	}
	t.Logf("%d leaders killed: %d requests admitted, %d of them by a repeat after a lost answer", kills, admitted.Load(), replayed.Load())
}
