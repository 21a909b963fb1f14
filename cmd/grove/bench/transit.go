package bench

import (
	"bytes"
	"context"
	"encoding/base64"
)

var (
	transitMountBody = []byte(`{"type":"transit"}`)
	encryptBody      = []byte(`{"plaintext":"` + base64.StdEncoding.EncodeToString(make([]byte, 1000)) + `"}`)
)

// runEncrypt encrypts with one key of a temporary mount.
func runEncrypt(ctx context.Context, r *run) (Result, error) {
	mount := temporaryName()
	path := "/v1/" + mount + "/encrypt/bench"
	encrypt := func(ctx context.Context, c *client) error {
		body, err := c.send(ctx, &request{method: "POST", path: path, token: r.cfg.Token, body: encryptBody})
		if err == nil && !bytes.Contains(body, []byte(`"vault:v1:`)) {
			return &failure{class: classMalformed, text: "the response lacks a ciphertext"}
		}
		return err
	}
	measure := steady("encrypt", func(ctx context.Context, r *run, _ Load) (plan, error) {
		createKey := func(ctx context.Context, c *client, _ int) error { return encrypt(ctx, c) }
		return plan{op: encrypt}, r.forEach(ctx, 1, createKey)
	})
	return r.withTemporary(ctx, pathMounts+mount, transitMountBody, measure)
}
