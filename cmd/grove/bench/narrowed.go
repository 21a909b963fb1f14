package bench

import (
	"context"
	"fmt"
	"time"
)

// narrowedWorkload is the lookup workload for tokens with that many ancestors below the run's own
// token. They have inline rules of two creations, a limit of the depth, and fewer policies than
// their parent.
func narrowedWorkload(workload string, depth int) func(context.Context, *run) (Result, error) {
	return func(ctx context.Context, r *run) (Result, error) {
		name := temporaryName()
		prepare := func(ctx context.Context, r *run, _ Load) (plan, error) {
			parent, err := r.narrowedChain(ctx, workload, name, depth-1)
			if err != nil {
				return plan{}, err
			}
			body := fmt.Appendf(nil,
				`{"policies":["default"],"ttl":"%ds","meta":{"svc":"bench"},"allow":["read:app/shop/orders/*"]}`,
				int64(r.cfg.Tokens.TTL/time.Second))
			ids, err := r.createTokens(ctx, workload, r.cfg.poolSize(), parent, body)
			return plan{op: func(ctx context.Context, c *client) error {
				return c.lookupSelf(ctx, ids[c.random.IntN(len(ids))])
			}}, err
		}
		policy := fmt.Appendf(nil, `{"policy":%q}`, `path "auth/token/create" { capabilities = ["update"] }`)
		return r.withTemporary(ctx, pathPolicies+name, policy, steady(workload, prepare))
	}
}

// narrowedChain creates a chain of narrowed tokens that may create children, and returns its last one.
func (r *run) narrowedChain(ctx context.Context, workload, policy string, length int) (string, error) {
	last, err := r.parentToken(ctx)
	if err != nil {
		return "", err
	}
	r.progress.setLine(fmt.Sprintf("%s: creating a chain of %d tokens", workload, length))
	defer r.progress.setLine("")
	c := newClient(0, r.nodes, r.cfg.Load.Timeout)
	defer c.close()
	body := fmt.Appendf(nil, `{"policies":["default",%q],"ttl":"%ds","max_depth":%d,
		"allow":["read:app/shop/*","read:secret/data/ci/*","update:auth/token/create"]}`,
		policy, int64(parentTTL/time.Second), length)
	for range length {
		id, err := c.create(ctx, last, body)
		if err != nil {
			return "", fmt.Errorf("creating a chain of %d tokens: %w", length, err)
		}
		last, body = string(id), childBody(parentTTL)
	}
	return last, nil
}
