package bench

import (
	"context"
	"fmt"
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
	return r.withTemporary(ctx, "/v1/sys/auth/"+mount, approleMountBody, func() (Result, error) {
		return measure(ctx, r)
	})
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
	return fmt.Appendf(body, `"secret_id":%q}`, secret), nil
}
