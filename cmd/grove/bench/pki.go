package bench

import (
	"bytes"
	"cmp"
	"context"
)

var (
	pkiMountBody = []byte(`{"type":"pki"}`)
	pkiRootBody  = []byte(`{"common_name":"bench","key_type":"ec","ttl":"24h"}`)
	pkiRoleBody  = []byte(`{"allow_any_name":true,"key_type":"ec","ttl":"1h"}`)
	issueBody    = []byte(`{"common_name":"bench.example.com"}`)
)

// runIssue issues certificates with the role bench, of a temporary mount unless one is configured.
func runIssue(ctx context.Context, r *run) (Result, error) {
	mount := cmp.Or(r.cfg.PKIMount, temporaryName())
	post := func(ctx context.Context, c *client, path string, body []byte) ([]byte, error) {
		return c.send(ctx, &request{method: "POST", path: "/v1/" + mount + "/" + path, token: r.cfg.Token, body: body})
	}
	issue := func(ctx context.Context, c *client) error {
		body, err := post(ctx, c, "issue/bench", issueBody)
		if err == nil && !bytes.Contains(body, []byte(`"serial_number"`)) {
			return &failure{class: classMalformed, text: "the response lacks a certificate"}
		}
		return err
	}
	setUp := func(ctx context.Context, c *client, _ int) error {
		_, err := post(ctx, c, "root/generate/internal", pkiRootBody)
		if err == nil {
			_, err = post(ctx, c, "roles/bench", pkiRoleBody)
		}
		return err
	}
	if r.cfg.PKIMount != "" {
		return r.runLoad(ctx, "issue", r.cfg.Load.bounded(), plan{op: issue}), nil
	}
	measure := steady("issue", func(ctx context.Context, r *run, _ Load) (plan, error) {
		return plan{op: issue}, r.forEach(ctx, 1, setUp)
	})
	return r.withTemporary(ctx, pathMounts+mount, pkiMountBody, measure)
}
