package run

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

const (
	createPath  = "auth/token/create"
	renewPath   = "auth/token/renew-self"
	displayName = "run"
	// longestTTL, which the server lowers to its maximum, spares the limited token all renewals. Its limits
	// could forbid them, and it ends with the run token anyway.
	longestTTL = "87600h"
)

// tree is the run token with all that it owns.
type tree struct {
	job     *Job
	client  *client.Client // has the run token
	renewer *api.Client    // the same, for package keepalive
	leases  []string

	renewing     context.Context
	stopRenewals context.CancelFunc
	renewals     sync.WaitGroup
}

// newTree creates the run token, and keeps it alive until close.
func newTree(ctx context.Context, j *Job) (*tree, error) {
	body := map[string]any{"display_name": displayName, "ttl": j.TTL.String(), "type": "service"}
	if j.MaxTTL > 0 {
		body["explicit_max_ttl"] = j.MaxTTL.String()
	}
	created, err := parseToken(j.Caller.Call(ctx, http.MethodPost, createPath+"/"+j.Role, nil, body))
	if err != nil {
		return nil, fmt.Errorf("error creating a token for the command: %w", err)
	}
	t := &tree{job: j, client: j.Caller.ForPreparation()}
	t.client.Token = created.Auth.ClientToken
	if err := t.checkControl(ctx, created); err != nil {
		return nil, err // revoke-self could fail, or hit another token. Nobody has seen this one, and it expires
	}
	t.renewing, t.stopRenewals = context.WithCancel(context.WithoutCancel(ctx))
	if t.renewer, err = newRenewer(t.client); err != nil {
		t.close()
		return nil, err
	}
	t.keepAlive("the command's token", created)
	return t, nil
}

// checkControl verifies that requests with the run token act on that token, and may renew it.
func (t *tree) checkControl(ctx context.Context, created *api.Secret) error {
	renewed, err := parseToken(t.client.Call(ctx, http.MethodPut, renewPath, nil, nil))
	if err != nil {
		return fmt.Errorf("cannot renew the new token, which must be renewable and have the policy default: %w", err)
	}
	if renewed.Auth.Accessor != created.Auth.Accessor {
		return errors.New("an agent or proxy replaces the token of each request: use the address of the server")
	}
	return nil
}

func parseToken(response *client.Response, err error) (*api.Secret, error) {
	if err != nil {
		return nil, err
	}
	secret, err := api.ParseSecret(bytes.NewReader(response.Body))
	if err == nil && (secret == nil || secret.Auth == nil || secret.Auth.ClientToken == "") {
		err = errors.New("the response has no token")
	}
	return secret, err
}

func newRenewer(c *client.Client) (*api.Client, error) {
	renewer, err := api.NewClient(&api.Config{Address: c.Addr, HttpClient: &http.Client{Transport: c}})
	if err != nil {
		return nil, err
	}
	renewer.SetToken(c.Token)
	renewer.ClearNamespace()
	renewer.SetWrappingLookupFunc(func(_, _ string) string { return "" }) // it would obey VAULT_WRAP_TTL
	return renewer, nil
}

// commandToken returns the token for the command, which it creates if the job has limits.
func (t *tree) commandToken(ctx context.Context) (string, error) {
	if len(t.job.Limits) == 0 {
		return t.client.Token, nil
	}
	body := map[string]any{"display_name": displayName, "ttl": longestTTL, "type": "service"}
	maps.Copy(body, t.job.Limits)
	response, err := t.client.Call(ctx, http.MethodPost, createPath, nil, body)
	created, err := parseToken(response, err)
	if err != nil {
		return "", fmt.Errorf("error creating the limited token below the run token: %w", err)
	}
	for _, warning := range slices.Concat(created.Warnings, response.Advice) {
		if !strings.Contains(warning, "TTL value is capped") {
			t.job.Warn("%s", warning)
		}
	}
	return created.Auth.ClientToken, t.job.CheckLimits(response)
}

// keepAlive renews a token or lease in the background, and warns when that is no longer possible.
func (t *tree) keepAlive(name string, secret *api.Secret) {
	t.renewals.Go(func() {
		var once sync.Once
		err := keepalive.Keep(t.renewing, t.renewer, secret, func(err error) {
			once.Do(func() { t.job.Warn("cannot renew %s; retrying: %v", name, err) })
		})
		switch {
		case t.renewing.Err() != nil:
		case errors.Is(err, keepalive.ErrExpiring):
			t.job.Warn("%s cannot be extended and ends soon; the command keeps running", name)
		default:
			t.job.Warn("%s is no longer renewed; the command keeps running: %v", name, err)
		}
	})
}

// statusOf returns the status of an error response, and 0 for anything else.
func statusOf(err error) int {
	if refusal, ok := errors.AsType[*client.APIError](err); ok {
		return refusal.Status
	}
	return 0
}
