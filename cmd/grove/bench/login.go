package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/tokengrove/grove/cluster/task"
)

var approleMountBody = []byte(`{"type":"approle"}`)

// runLogin logs in at a temporary AppRole mount, whose removal revokes the tokens.
func runLogin(ctx context.Context, r *run) (Result, error) {
	mount := temporaryName()
	measure := steady("login", func(ctx context.Context, r *run, _ Load) (plan, error) {
		body, err := r.addAppRole(ctx, "/v1/auth/"+mount+"/role/bench")
		path := "/v1/auth/" + mount + "/login"
		return plan{op: func(ctx context.Context, c *client) error {
			_, err := c.sendForField(ctx, &request{method: "POST", path: path, body: body}, `"client_token"`)
			return err
		}}, err
	})
	return r.withTemporary(ctx, "/v1/sys/auth/"+mount, approleMountBody, measure)
}

// addAppRole writes the role at path with one secret ID, and returns the body of its login.
func (r *run) addAppRole(ctx context.Context, path string) ([]byte, error) {
	c := newClient(0, r.nodes, r.cfg.Load.Timeout)
	defer c.close()
	if _, err := c.send(ctx,
		&request{method: "POST", path: path, token: r.cfg.Token, body: []byte(`{"token_ttl":"1h"}`)}); err != nil {
		return nil, fmt.Errorf("writing %s: %w", path, err)
	}
	id, err := c.sendForField(ctx, &request{method: "GET", path: path + "/role-id", token: r.cfg.Token}, `"role_id"`)
	if err != nil {
		return nil, fmt.Errorf("reading the role ID of %s: %w", path, err)
	}
	body := fmt.Appendf(nil, `{"role_id":%q,`, id)
	secret, err := c.sendForField(ctx,
		&request{method: "POST", path: path + "/secret-id", token: r.cfg.Token, body: []byte("{}")}, `"secret_id"`)
	if err != nil {
		return nil, fmt.Errorf("making a secret ID of %s: %w", path, err)
	}
	lookup := &request{
		method: "POST", path: path + "/secret-id/lookup", token: r.cfg.Token, body: fmt.Appendf(nil, `{"secret_id":%q}`, secret),
	}
	for node := range r.nodes {
		if err := r.awaitSecretID(ctx, node, lookup); err != nil {
			return nil, fmt.Errorf("looking up the secret ID of %s: %w", path, err)
		}
	}
	return fmt.Appendf(body, `"secret_id":%q}`, secret), nil
}

// awaitSecretID waits until a node knows the secret ID. A standby of OpenBao may lag, and would lock the role
// out after the first logins.
func (r *run) awaitSecretID(ctx context.Context, node int, lookup *request) (err error) {
	c := newClient(node, r.nodes, r.cfg.Load.Timeout)
	defer c.close()
	for range 100 {
		if _, err = c.sendForField(ctx, lookup, `"secret_id_accessor"`); err == nil || ctx.Err() != nil {
			break
		}
		task.Sleep(ctx, 50*time.Millisecond)
	}
	return err
}
