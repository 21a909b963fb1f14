// Package autoauth keeps the agent logged in. It renews the token, and logs in again before the
// token reaches its maximum or after it was revoked. It never revokes a token, because applications
// use the old token's leases until they have read the new ones.
package autoauth

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/credential"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/upstream"
	"github.com/tokengrove/grove/cmd/grove/internal/keepalive"
)

// tokenFileInterval is the time between two reads of a token file.
const tokenFileInterval = 2 * time.Second

var loginKey = credential.Key{Source: credential.Login}

const (
	// watchedLogins is the number of attempts that end when the server goes silent. The later ones only
	// have the client's timeout, so they also succeed over a very slow network.
	watchedLogins = 3
	// silenceTimeout is the pause before each question whether the server is there, and the time for its answer.
	silenceTimeout = 5 * time.Second
)

// Authenticator logs in with one method.
type Authenticator struct {
	method *config.Method
	server *upstream.Server
	log    hclog.Logger

	credentials                map[string]string // the last content of each file
	wrappingToken, unwrappedID string
	details                    credential.Details // of the last login
}

// New returns an Authenticator that has not logged in.
func New(method *config.Method, server *upstream.Server, log hclog.Logger) *Authenticator {
	return &Authenticator{method: method, server: server, log: log, credentials: map[string]string{}}
}

// Run passes each new token to deliver, until ctx ends or a login fails with exit_on_err. It continues
// with a token that the store has restored. A method with wrap_ttl delivers the wrapping information
// as JSON, and cannot renew the token.
func (a *Authenticator) Run(ctx context.Context, store *credential.Store, deliver func(token string)) error {
	login, err := a.resume(ctx, store)
	if err != nil {
		return err
	}
	var reason error // to replace the previous token
	for current := ""; ; login = nil {
		if login == nil {
			secret, err := a.loginWithRetries(ctx, current != "")
			if err != nil {
				return err
			}
			if a.method.WrapTTL > 0 {
				deliver(wrapInfoJSON(secret))
				if !errors.Is(a.watchCredential(ctx), errNewCredential) {
					return nil
				}
				continue
			}
			if login, err = a.storeLogin(store, secret); err != nil {
				return err
			}
			if a.method.Type == config.TokenFile || errors.Is(reason, errNewCredential) {
				store.LetEarlierLoginsExpire()
			}
		}
		started := time.Now()
		if auth := login.Secret.Auth; auth.ClientToken != current {
			current = auth.ClientToken
			ttl, _ := keepalive.Terms(login.Secret)
			a.log.Info("authentication successful", "accessor", auth.Accessor, "ttl", ttl.String(), "restored", login.Restored)
			deliver(current)
		}
		reason = a.hold(ctx, store, login)
		if !keepalive.Pause(ctx, min(a.method.MinBackoff, time.Second)-time.Since(started)) {
			return ctx.Err()
		}
		a.log.Info("replacing the token", "reason", reason)
	}
}

// resume returns the token of an earlier process if it is still good, and otherwise nil. It waits
// for the end of an outage, because a new login would abandon the leases of that token.
func (a *Authenticator) resume(ctx context.Context, store *credential.Store) (*credential.Entry, error) {
	if a.method.Type == config.TokenFile {
		return nil, nil // the file decides
	}
	for retry := 0; ; retry++ {
		login, err := store.Find(ctx, loginKey)
		switch {
		case err == nil && login != nil && login.Secret.Auth != nil && login.Due().Err() == nil:
			return login, nil
		case err == nil:
			return nil, nil
		}
		if err := a.backOff(ctx, retry, a.method.MaxBackoff, err); err != nil {
			return nil, err
		}
	}
}

// storeLogin adds a token to the store, unless a token file has yielded the present one again.
func (a *Authenticator) storeLogin(store *credential.Store, secret *api.Secret) (*credential.Entry, error) {
	if present := store.Login(); present != nil && present.IsToken(secret.Auth.ClientToken) {
		return present, nil
	}
	body, err := json.Marshal(secret)
	if err != nil {
		return nil, err
	}
	answer := credential.Answer{Key: loginKey, Namespace: a.method.Namespace, Path: a.method.MountPath + "/login", Body: body}
	return store.Add(answer, keepalive.NewLifetime(keepalive.Terms(secret)), a.details.Metered)
}

// loginWithRetries starts with watched attempts if a token is about to expire. The first login gets the
// client's whole timeout, because its credential may work only once.
func (a *Authenticator) loginWithRetries(ctx context.Context, urgent bool) (*api.Secret, error) {
	for retry := 0; ; retry++ {
		login := a.login
		if urgent && !a.method.ExitOnError && retry < watchedLogins {
			login = a.loginUnlessSilent
		}
		secret, err := login(ctx)
		if err == nil {
			return secret, nil
		}
		longest := a.method.MaxBackoff
		if urgent && isOutage(err) {
			longest = a.method.OutageBackoff
		}
		if err := a.backOff(ctx, retry, longest, err); err != nil {
			return nil, err
		}
	}
}

// loginUnlessSilent gives up a login if the server answers no other request either. A login that is only
// slow keeps its place, because it may wait in the server's queue for another system.
func (a *Authenticator) loginUnlessSilent(ctx context.Context) (*api.Secret, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel(nil)
	watcher.Go(func() {
		for keepalive.Pause(ctx, silenceTimeout) {
			question, stop := context.WithTimeout(ctx, silenceTimeout)
			_, _ = a.server.Client("").WithNamespace("").Sys().SealStatusWithContext(question) // any answer counts
			if question.Err() != nil {
				cancel(fmt.Errorf("the server has gone silent: %w", question.Err()))
			}
			stop()
		}
	})
	secret, err := a.login(ctx)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return secret, err
}

// isOutage reports whether a login has not reached a server that could judge it.
func isOutage(err error) bool {
	if r, ok := errors.AsType[*api.ResponseError](err); ok {
		return r.StatusCode >= http.StatusBadGateway
	}
	_, unanswered := errors.AsType[*url.Error](err)
	return unanswered || errors.Is(err, context.DeadlineExceeded)
}

// backOff waits after a failed login, or returns the error that ends the attempts.
func (a *Authenticator) backOff(ctx context.Context, retry int, longest time.Duration, failure error) error {
	if a.method.ExitOnError || ctx.Err() != nil {
		return fmt.Errorf("login with %s: %w", a.method.Type, failure)
	}
	pause := upstream.Backoff(retry, a.method.MinBackoff, longest)
	a.log.Error("login failed", "method", a.method.Type, "retry_in", pause.Round(time.Millisecond).String(), "error", failure)
	keepalive.Pause(ctx, pause)
	return ctx.Err()
}

// hold returns the reason to replace a token, when there is one.
func (a *Authenticator) hold(ctx context.Context, store *credential.Store, login *credential.Entry) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { cancel(a.watchBinding(ctx, store, login)) })
	wg.Go(func() { cancel(a.watchCredential(ctx)) })
	over := login.Due()
	if a.method.Type == config.TokenFile { // reading the same token again would gain nothing
		over = login.Ended()
		wg.Go(func() { cancel(a.watchTokenFile(ctx, login)) })
	}
	defer context.AfterFunc(over, func() { cancel(context.Cause(over)) })()
	wg.Wait()
	return context.Cause(ctx)
}

func (a *Authenticator) watchTokenFile(ctx context.Context, login *credential.Entry) error {
	for keepalive.Pause(ctx, tokenFileInterval) {
		if token, err := a.readCredential(a.method.Credential); err == nil && !login.IsToken(token) {
			return errors.New("the file has another token")
		}
	}
	return ctx.Err()
}

// watchBinding ends a token that is bound to the previous client certificate. Its leases end with it,
// because the agent can no longer renew them.
func (a *Authenticator) watchBinding(ctx context.Context, store *credential.Store, login *credential.Entry) error {
	for changes := a.server.TLSChanges(); ; keepalive.Pause(ctx, time.Second) {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-a.server.Denied():
		}
		now := a.server.TLSChanges()
		if now == changes {
			continue
		}
		switch err := credential.Probe(ctx, a.client(login.Secret.Auth.ClientToken)); {
		case err == nil:
			changes = now
		case keepalive.IsRefusal(err):
			err = errors.New("the server refuses it with the new client certificate")
			store.End(err, login)
			return err
		}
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
