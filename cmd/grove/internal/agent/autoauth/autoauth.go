// Package autoauth keeps the agent logged in. It renews the token, and logs in again before the
// token reaches its maximum or after it was revoked. It never revokes a token, because applications
// use the old token's leases until they have read the new ones.
package autoauth

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/upstream"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

// checkInterval bounds the time in which an idle agent notices a revocation or a new token file.
const checkInterval = 30 * time.Second

const (
	shortLogins       = 3
	shortLoginTimeout = 5 * time.Second
)

// Authenticator logs in with one method.
type Authenticator struct {
	method *config.Method
	server *upstream.Server
	log    hclog.Logger

	credentials                map[string]string // the last content of each file
	wrappingToken, unwrappedID string
}

// New returns an Authenticator that has not logged in.
func New(method *config.Method, server *upstream.Server, log hclog.Logger) *Authenticator {
	return &Authenticator{method: method, server: server, log: log, credentials: map[string]string{}}
}

// Run passes each new token to deliver, until ctx ends or a login fails with exit_on_err. A method
// with wrap_ttl logs in once, and delivers the wrapping information as JSON.
func (a *Authenticator) Run(ctx context.Context, deliver func(token string)) error {
	for current := ""; ; {
		secret, err := a.loginWithRetries(ctx, current != "")
		if err != nil {
			return err
		}
		if a.method.WrapTTL > 0 {
			deliver(wrapInfoJSON(secret))
			return nil
		}
		started := time.Now()
		if secret.Auth.ClientToken != current {
			current = secret.Auth.ClientToken
			ttl, _ := keepalive.Terms(secret)
			a.log.Info("authentication successful", "accessor", secret.Auth.Accessor, "ttl", ttl.String())
			deliver(current)
		}
		reason := a.hold(ctx, secret)
		if !keepalive.Pause(ctx, min(a.method.MinBackoff, time.Second)-time.Since(started)) {
			return ctx.Err()
		}
		a.log.Info("replacing the token", "reason", reason)
	}
}

// loginWithRetries starts with short attempts if a token is about to expire. The first login gets the
// client's whole timeout, because its credential may work only once.
func (a *Authenticator) loginWithRetries(ctx context.Context, urgent bool) (*api.Secret, error) {
	for retry := 0; ; retry++ {
		attempt, cancel := ctx, func() {}
		if urgent && !a.method.ExitOnError && retry < shortLogins {
			attempt, cancel = context.WithTimeout(ctx, shortLoginTimeout<<retry)
		}
		secret, err := a.login(attempt)
		cancel()
		if err == nil {
			return secret, nil
		}
		if a.method.ExitOnError || ctx.Err() != nil {
			return nil, fmt.Errorf("login with %s: %w", a.method.Type, err)
		}
		pause := upstream.Backoff(retry, a.method.MinBackoff, a.method.MaxBackoff)
		a.log.Error("login failed", "method", a.method.Type, "retry_in", pause.Round(time.Millisecond).String(), "error", err)
		if !keepalive.Pause(ctx, pause) {
			return nil, ctx.Err()
		}
	}
}

// hold renews a token, and returns the reason to replace it.
func (a *Authenticator) hold(ctx context.Context, secret *api.Secret) error {
	ctx, cancel := context.WithCancelCause(ctx)
	client := a.server.Client(secret.Auth.ClientToken)
	var wg sync.WaitGroup
	wg.Go(func() { cancel(a.waitUntilUnusable(ctx, client)) })
	cancel(keepalive.Keep(ctx, client, secret, func(err error) { a.log.Warn("cannot renew the token", "error", err) }))
	wg.Wait()
	return context.Cause(ctx)
}

// waitUntilUnusable looks the token up after each denied request, and at intervals unless lookups
// spend its uses or its budget.
func (a *Authenticator) waitUntilUnusable(ctx context.Context, client *api.Client) error {
	tlsChanges, metered := a.server.TLSChanges(), false
	for {
		denied := false
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-a.server.Denied():
			denied = true
		case <-time.After(checkInterval):
		}
		if a.method.Type == config.TokenFile {
			if token, err := a.readCredential(a.method.Credential); err == nil && token != client.Token() {
				return errors.New("the file has another token")
			}
		}
		if metered && !denied {
			continue
		}
		info, err := client.Auth().Token().LookupSelfWithContext(ctx)
		switch {
		case keepalive.HasEnded(err):
			return keepalive.ErrEnded
		case keepalive.IsRefusal(err) && a.server.TLSChanges() != tlsChanges:
			return errors.New("the server refuses it with the new client certificate")
		case keepalive.IsRefusal(err):
			select {
			case <-a.server.Denied(): // the lookup's own
			default:
			}
		case info != nil:
			uses, _ := info.TokenRemainingUses()
			metered = uses > 0 || info.Data["budget"] != nil
		}
		keepalive.Pause(ctx, time.Second)
	}
}

// Wrap returns the wrapping information of a token as JSON, for a sink with wrap_ttl.
func Wrap(ctx context.Context, server *upstream.Server, token string, ttl time.Duration) (string, error) {
	client := server.WrappingClient(token, ttl)
	secret, err := client.Logical().WriteWithContext(ctx, "sys/wrapping/wrap", map[string]any{"token": token})
	if err != nil {
		return "", err
	}
	if secret == nil || secret.WrapInfo == nil {
		return "", errors.New("the response has no wrapping token")
	}
	return wrapInfoJSON(secret), nil
}

func wrapInfoJSON(secret *api.Secret) string {
	text, _ := json.Marshal(secret.WrapInfo) // it was decoded from JSON
	return string(text) + "\n"
}
