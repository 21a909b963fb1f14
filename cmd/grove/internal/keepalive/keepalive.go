// Package keepalive renews a token or a lease for as long as the server allows, and tells its
// holder in time when a replacement is due. An outage ends nothing before the secret expires.
package keepalive

import (
	"context"
	"errors"
	"fmt"
	"net/http"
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
	ttl, renewable := Terms(secret)
	if ttl == 0 {
		<-ctx.Done()
		return ctx.Err()
	}
	l := lifetime{ttl: ttl, end: time.Now().Add(ttl)}
	for renewable {
		err := l.watch(ctx, client, secret)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case HasEnded(err):
			return fmt.Errorf("%w: %w", ErrEnded, err)
		case err == nil, IsRefusal(err) && l.untilReplacement() <= 0:
			renewable = false
		case !time.Now().Before(l.end):
			return fmt.Errorf("%w: %w", ErrEnded, err)
		default:
			onError(err)
			if !Pause(ctx, min(l.ttl/30, time.Minute)) {
				return ctx.Err()
			}
		}
	}
	if !Pause(ctx, l.untilReplacement()) {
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

// lifetime holds the longest TTL that a secret has had, and its present expiry.
type lifetime struct {
	ttl time.Duration
	end time.Time

	unanswered int // renewals in a row
}

var errUnanswered = errors.New("the server has not answered the renewal")

// renewalTimeout leaves time for further attempts, and grows so that a slow server can answer one.
func (l *lifetime) renewalTimeout() time.Duration {
	return max(l.ttl/20, time.Second) << min(l.unanswered, 4)
}

func (l *lifetime) untilReplacement() time.Duration { return time.Until(l.end) - l.ttl/3 }

// watch renews the secret until a renewal fails, or returns nil when the secret has reached its
// maximum. The watcher's own retries start after ten seconds, which is too late for short TTLs.
func (l *lifetime) watch(ctx context.Context, client *api.Client, secret *api.Secret) error {
	denied := make(chan error, 1) // the watcher does not report a 403, and sends nothing after it
	client = client.WithResponseCallbacks(func(r *api.Response) {
		if r.StatusCode == http.StatusForbidden {
			denied <- r.Error()
		}
	})
	timeout := time.NewTimer(l.renewalTimeout())
	defer timeout.Stop()
	sent := make(chan struct{}, 1)
	client = client.WithRequestCallbacks(func(*api.Request) {
		select {
		case sent <- struct{}{}:
		default:
		}
	})
	watcher, err := client.NewLifetimeWatcher(&api.LifetimeWatcherInput{
		Secret: secret, RenewBehavior: api.RenewBehaviorErrorOnErrors,
	})
	if err != nil {
		return err
	}
	go watcher.Start()
	defer watcher.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Until(l.end)):
			return errUnanswered
		case <-sent:
			timeout.Reset(l.renewalTimeout())
		case <-timeout.C: // the watcher cannot cancel its request, which ends with the client's timeout
			l.unanswered++
			return errUnanswered
		case err := <-denied:
			return err
		case renewal := <-watcher.RenewCh():
			if timeout.Stop(); len(sent) > 0 {
				<-sent
			}
			if !l.extend(renewal.Secret) {
				return nil
			}
		case err := <-watcher.DoneCh():
			if len(watcher.RenewCh()) > 0 && !l.extend((<-watcher.RenewCh()).Secret) {
				return nil
			}
			if len(denied) > 0 {
				return <-denied
			}
			return err
		}
	}
}

// extend records a renewal, and reports whether a further one can gain time.
func (l *lifetime) extend(renewal *api.Secret) bool {
	ttl, renewable := Terms(renewal)
	l.ttl, l.end, l.unanswered = max(l.ttl, ttl), time.Now().Add(ttl), 0
	return renewable && ttl == l.ttl
}

// IsRefusal reports whether the server has rejected a request, as opposed to being busy or away.
func IsRefusal(err error) bool {
	r, ok := errors.AsType[*api.ResponseError](err)
	return ok && r.StatusCode >= http.StatusBadRequest && r.StatusCode <= http.StatusMethodNotAllowed
}

// HasEnded reports whether err says that the token or the lease of a request no longer exists.
func HasEnded(err error) bool {
	return IsRefusal(err) &&
		(strings.Contains(err.Error(), "invalid token") || strings.Contains(err.Error(), "lease not found"))
}

// Pause waits for d, and returns false if ctx ends first.
func Pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return ctx.Err() == nil
	}
}
