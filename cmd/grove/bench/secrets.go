package bench

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
)

const pathMounts = "/v1/sys/mounts/"

// mountCharacters need no escaping in the line of a request.
const mountCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"

var kvMountBody = []byte(`{"type":"kv","options":{"version":"2"}}`)

// secretPassword makes the JSON of a secret 200 bytes long.
var secretPassword = strings.Repeat("0123456789", 16)

var secretBody = []byte(`{"data":{"username":"service-001","password":"` + secretPassword + `"}}`)

// secretOperation sends one request about the secret at path.
type secretOperation func(ctx context.Context, c *client, token, path string) error

func secretPath(mount string, i int) string {
	return fmt.Sprintf("/v1/%s/data/team%d/app%07d", mount, i%10, i)
}

func writeSecret(ctx context.Context, c *client, token, path string) error {
	_, err := c.send(ctx, &request{method: "POST", path: path, token: token, body: secretBody})
	return err
}

func readSecret(ctx context.Context, c *client, token, path string) error {
	body, err := c.send(ctx, &request{method: "GET", path: path, token: token})
	if err == nil && !bytes.Contains(body, []byte(secretPassword)) {
		return &failure{class: classMalformed, text: "the response lacks the value that was written"}
	}
	return err
}

// secretsWorkload returns a workload that applies do to random secrets. Unless the secrets are in a
// mount that kv-fill has filled, it makes a temporary one.
func secretsWorkload(name string, do secretOperation) func(context.Context, *run) (Result, error) {
	return func(ctx context.Context, r *run) (Result, error) {
		mount := r.cfg.Secrets.Mount
		measure := steady(name, func(ctx context.Context, r *run, _ Load) (p plan, err error) {
			n := r.cfg.secretCount()
			if r.cfg.Secrets.Mount == "" {
				err = r.forEach(ctx, n, func(ctx context.Context, c *client, i int) error {
					return writeSecret(ctx, c, r.cfg.Token, secretPath(mount, i))
				})
			}
			return plan{op: func(ctx context.Context, c *client) error {
				return do(ctx, c, r.cfg.Token, secretPath(mount, c.random.IntN(n)))
			}}, err
		})
		if mount != "" {
			return measure(ctx, r)
		}
		mount = temporaryName()
		return r.withTemporary(ctx, pathMounts+mount, kvMountBody, measure)
	}
}

// runSecretsFill writes each secret once to an existing mount.
func runSecretsFill(ctx context.Context, r *run) (Result, error) {
	if r.cfg.Secrets.Mount == "" {
		return Result{}, errors.New("-kv-mount must name a mount of KV version 2")
	}
	l := r.cfg.Load
	l.Warmup, l.Duration, l.Count = 0, 0, r.cfg.secretCount()
	var next atomic.Int64
	return r.runLoad(ctx, "kv-fill", l, plan{op: func(ctx context.Context, c *client) error {
		return writeSecret(ctx, c, r.cfg.Token, secretPath(r.cfg.Secrets.Mount, int(next.Add(1))-1))
	}}), nil
}

// Secrets describes the secrets of the KV workloads.
type Secrets struct {
	Count int    // 0: 1000
	Mount string // of KV version 2, which kv-fill fills; "": a temporary mount
}

func (c *Config) secretCount() int { return cmp.Or(c.Secrets.Count, defaultPoolSize) }
