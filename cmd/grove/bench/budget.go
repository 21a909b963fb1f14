package bench

import (
	"context"
	"fmt"
	"time"
)

// budgetPlan is usePlan for tokens that share one budget, which no load exhausts.
func budgetPlan(ctx context.Context, r *run, _ Load) (plan, error) {
	parent, err := r.parentToken(ctx)
	if err != nil {
		return plan{}, err
	}
	body := fmt.Appendf(nil, `{"ttl":"%ds","display_name":"bench","budget_requests":%d,"budget_refill":"month"}`,
		int64(parentTTL/time.Second), manyUses)
	top, err := r.createTokens(ctx, "budget", 1, parent, body)
	if err != nil {
		return plan{}, err
	}
	ids, err := r.createTokens(ctx, "budget", r.cfg.poolSize(), top[0], tokenBody(r.cfg.Tokens.TTL, 0))
	return plan{op: func(ctx context.Context, c *client) error {
		return c.lookupSelf(ctx, ids[c.random.IntN(len(ids))])
	}}, err
}
