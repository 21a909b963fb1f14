package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"
)

const (
	pathAuthorize = "/v1/sys/grove/authorize"
	pathGateways  = "/v1/sys/grove/gateways/"
	pathPolicies  = "/v1/sys/policies/acl/"
)

// temporaryName returns a name that no policy or gateway of the operator has.
func temporaryName() string { return "bench-" + strings.ToLower(rand.Text()[:10]) }

func runAuthorize(ctx context.Context, r *run) (Result, error) {
	name := temporaryName()
	return r.runChecks(ctx, "authorize", name, request{
		method: "GET", path: pathAuthorize + "?capability=read&path=app/" + name + "/orders/7",
	})
}

func runGateway(ctx context.Context, r *run) (Result, error) {
	name := temporaryName()
	check := request{
		method: "GET", path: pathAuthorize + "/" + name,
		headers: "\r\nX-Original-Method: GET\r\nX-Original-URI: /orders/7",
	}
	measure := func(ctx context.Context, r *run) (Result, error) { return r.runChecks(ctx, "gateway", name, check) }
	return r.withTemporary(ctx, pathGateways+name, []byte(`{"preset":"nginx"}`), measure)
}

// runChecks sends check with random tokens whose policy allows it.
func (r *run) runChecks(ctx context.Context, workload, name string, check request) (Result, error) {
	prepare := func(ctx context.Context, r *run, _ Load) (plan, error) {
		parent, err := r.parentToken(ctx)
		if err != nil {
			return plan{}, err
		}
		body := fmt.Appendf(nil, `{"policies":["default",%q],"ttl":"%ds","meta":{"svc":"bench"}}`,
			name, int64(r.cfg.Tokens.TTL/time.Second))
		ids, err := r.createTokens(ctx, workload, r.cfg.poolSize(), parent, body)
		return plan{op: func(ctx context.Context, c *client) error {
			q := check
			q.token = ids[c.random.IntN(len(ids))]
			_, err := c.send(ctx, &q)
			return err
		}}, err
	}
	policy := fmt.Appendf(nil, `{"policy":%q}`, `path "app/`+name+`/orders/*" { capabilities = ["read"] }`)
	return r.withTemporary(ctx, pathPolicies+name, policy, steady(workload, prepare))
}

// withTemporary writes body to path, calls measure, and deletes path, also after an interruption.
func (r *run) withTemporary(
	ctx context.Context, path string, body []byte, measure func(context.Context, *run) (Result, error),
) (Result, error) {
	send := func(method string, body []byte) error {
		ctx, cancel := cleanupContext(ctx)
		defer cancel()
		c := newClient(0, r.nodes, r.cfg.Load.Timeout)
		defer c.close()
		if _, err := c.send(ctx, &request{method: method, path: path, token: r.cfg.Token, body: body}); err != nil {
			return fmt.Errorf("%s %s: %w", method, path, err)
		}
		return nil
	}
	if err := send("POST", body); err != nil {
		return Result{}, err
	}
	res, err := measure(ctx, r)
	return res, errors.Join(err, send("DELETE", nil))
}
