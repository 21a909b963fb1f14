// Package keepalive renews a token or a lease for as long as the server allows, and tells its
// holder in time when a replacement is due. An outage ends nothing before the secret expires.
package keepalive

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
)

var (
	// ErrExpiring means that a secret still works for up to a third of its TTL, and cannot be extended.
	ErrExpiring = errors.New("it expires soon and cannot be extended")
	// ErrEnded means that a secret was revoked or has expired.
	ErrEnded = errors.New("it was revoked or has expired")
)

// Keep renews the token in secret.Auth, or else the lease of secret, which must be fresh. It returns
// the error of ctx, ErrExpiring or ErrEnded. onError gets the failures that Keep retries.
func Keep(ctx context.Context, client *api.Client, secret *api.Secret, onError func(error)) error {
	l := NewLifetime(Terms(secret))
	if l.End.IsZero() {
		<-ctx.Done()
		return ctx.Err()
	}
	for l.Renewable && PauseUntil(ctx, l.NextRenewal()) {
		switch err := l.Renew(ctx, client, secret); {
		case ctx.Err() != nil:
		case errors.Is(err, ErrEnded):
			return err
		case err != nil:
			onError(err)
		}
	}
	if !PauseUntil(ctx, l.Replacement()) {
		return ctx.Err()
	}
	return ErrExpiring
}

// Terms returns the TTL of a token or lease, and whether it is renewable.
func Terms(s *api.Secret) (ttl time.Duration, renewable bool) {
	if s.Auth != nil {
		return time.Duration(s.Auth.LeaseDuration) * time.Second, s.Auth.Renewable
	}
	return time.Duration(s.LeaseDuration) * time.Second, s.Renewable && s.LeaseID != ""
}

// IsRefusal reports whether the server has rejected a request, as opposed to being busy or away. An answer
// without the server's list of errors is that of a gateway.
func IsRefusal(err error) bool {
	r, ok := errors.AsType[*api.ResponseError](err)
	return ok && !r.RawError && len(r.Errors) > 0 &&
		r.StatusCode >= http.StatusBadRequest && r.StatusCode <= http.StatusMethodNotAllowed
}

// HasEnded reports whether err says that the token or the lease of a request no longer exists.
func HasEnded(err error) bool {
	says := func(text string) bool { return Says(err, text) }
	return slices.ContainsFunc([]string{InvalidToken, "lease not found", "invalid lease", "namespace not found"}, says)
}

// InvalidToken is part of the refusal of a request whose own token does not exist.
const InvalidToken = "invalid token"

// Says reports whether err is a refusal with a text.
func Says(err error, text string) bool { return IsRefusal(err) && strings.Contains(err.Error(), text) }

// Pause waits for d, and returns false if ctx ends first.
func Pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return ctx.Err() == nil
	}
}

// ClockInterval is the longest time for which a waiter may disregard the wall clock.
const ClockInterval = 5 * time.Second

// Until returns the time until t by the monotonic clock or the wall clock, whichever is shorter. The
// first stands still while the machine is suspended, and the second can be set back.
func Until(t time.Time) time.Duration { return min(time.Until(t), time.Until(t.Round(0))) }

// PauseUntil waits until either clock has reached t, and returns false if ctx ends first.
func PauseUntil(ctx context.Context, t time.Time) bool {
	for Until(t) > 0 && Pause(ctx, min(Until(t), ClockInterval)) {
	}
	return ctx.Err() == nil
}
