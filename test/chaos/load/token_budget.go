package load

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// tokenBudget is the state of one budget, whose number is Request.ID in the history.
type tokenBudget struct {
	id       uint64
	limit    int32
	customer bool     // the budget is that of a customer
	tokens   []string // the first one has opened the budget
	service  []string // those of them that can be revoked
}

// maxCost is the largest cost of a check.
const maxCost = 3

// customerSetup makes a role for the keys of customers. It creates none, so a key has the intended plan.
var customerSetup = []request{
	{method: "POST", path: "sys/grove/plans/unused", body: map[string]any{}},
	{method: "POST", path: "auth/token/roles/customer", body: map[string]any{
		"allowed_policies": "chaos", "orphan": true, "key_plan": "unused", "key_known_customers_only": true,
	}},
}

// spendBudgets opens one small budget after the other, and spends it on all nodes at once, until ctx
// ends.
func (c *client) spendBudgets(ctx context.Context) {
	const pause, maxRounds = 50 * time.Millisecond, 40
	for ; ctx.Err() == nil; c.rest(ctx, pause) {
		b := &tokenBudget{id: c.lastID.Add(1), limit: 5 + c.rand.Int32N(30)}
		if !c.openBudget(b) {
			continue
		}
		for round, refusals := 0, 0; refusals < 3 && round < maxRounds && ctx.Err() == nil; round++ {
			responses := c.spendOnAllNodes(b)
			if slices.ContainsFunc(responses, func(r response) bool { return r.outcome == history.Refused }) {
				refusals++
			}
			c.rest(ctx, pause)
		}
		for _, id := range b.service {
			a := request{
				method: "POST", path: "auth/token/revoke", token: c.cfg.Root, body: map[string]any{"token": id},
			}
			c.moveOnFailure(c.home, c.record(c.budgetOp(history.ManageBudget, b, 0), a, c.home))
		}
	}
}

// spendOnAllNodes sends up to three requests to each node at once, so that some share a combined request.
func (c *client) spendOnAllNodes(b *tokenBudget) []response {
	responses := make([]response, len(c.cfg.Nodes)*(1+c.rand.IntN(3)))
	var running sync.WaitGroup
	for i := range responses {
		o, a := c.spendingRequest(b)
		running.Go(func() { responses[i] = c.record(o, a, i%len(c.cfg.Nodes)) })
	}
	running.Wait()
	return responses
}

func (c *client) budgetOp(k history.Kind, b *tokenBudget, cost int32) history.Operation {
	return history.Operation{
		Client: c.index, Kind: k, Request: history.Request{ID: b.id, Uses: b.limit, Cost: cost, Customer: b.customer},
	}
}

// openBudget creates the first token, and from it a child, an orphan with a larger budget of its own,
// and a batch token. Every second budget is that of a customer with two keys. It reports whether the
// first token exists.
func (c *client) openBudget(b *tokenBudget) bool {
	create := func(o history.Operation, path, creator string, body map[string]any) {
		body["policies"], body["ttl"] = []string{"chaos"}, "2h"
		r := c.moveOnFailure(c.home,
			c.record(o, request{method: http.MethodPost, path: path, token: creator, body: body}, c.home))
		if auth := r.body.Auth; auth != nil {
			if b.tokens = append(b.tokens, auth.ClientToken); auth.Accessor != "" {
				b.service = append(b.service, auth.ClientToken)
			}
		}
	}
	manage := c.budgetOp(history.ManageBudget, b, 0)
	mayRefill := time.Now().UTC().Add(time.Hour).Day() == 1 // the checker knows no months
	if name := fmt.Sprint(c.keyPrefix, b.id); c.rand.IntN(2) == 0 || mayRefill {
		create(manage, "auth/token/create-orphan", c.cfg.Root, map[string]any{"budget_requests": b.limit})
	} else if b.customer = c.addCustomer(b, name); b.customer {
		for range 2 {
			create(manage, "auth/token/create/customer", c.cfg.Root, map[string]any{"meta": map[string]string{"customer": name}})
		}
	}
	if len(b.tokens) == 0 {
		return false
	}
	spend := c.budgetOp(history.SpendBudget, b, 1)
	create(spend, "auth/token/create", b.tokens[0], map[string]any{})
	create(spend, "auth/token/create-orphan", b.tokens[0], map[string]any{"budget_requests": 1000})
	create(spend, "auth/token/create", b.tokens[0], map[string]any{"type": "batch"})
	return true
}

// addCustomer reports whether the customer certainly exists, on a plan with the limit of b.
func (c *client) addCustomer(b *tokenBudget, name string) bool {
	write := func(path string, body map[string]any) bool {
		a := request{method: http.MethodPost, path: path, token: c.cfg.Root, body: body}
		return c.moveOnFailure(c.home, c.record(c.budgetOp(history.ManageBudget, b, 0), a, c.home)).outcome == history.Applied
	}
	plan := fmt.Sprint("requests-", b.limit)
	return write("sys/grove/plans/"+plan, map[string]any{"requests": b.limit, "max_cost": maxCost}) &&
		write("sys/grove/customers/"+name, map[string]any{"plan": plan})
}

// spendingRequest returns a read, a read that accepts a stale answer, or a check with a cost.
func (c *client) spendingRequest(b *tokenBudget) (history.Operation, request) {
	id := b.tokens[c.rand.IntN(len(b.tokens))]
	switch c.rand.IntN(4) {
	case 0:
		cost := 1 + c.rand.Int32N(maxCost)
		body := map[string]any{"path": "app/chaos/orders", "capability": "read", "cost": cost}
		return c.budgetOp(history.SpendBudget, b, cost), request{
			method: "POST", path: "sys/grove/authorize", token: id, body: body,
		}
	case 1:
		return c.budgetOp(history.SpendBudget, b, 1), staleUse(&poolToken{id: id})
	}
	return c.budgetOp(history.SpendBudget, b, 1), request{method: "GET", path: "auth/token/lookup-self", token: id}
}
