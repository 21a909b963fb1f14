package keepalive

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/hashicorp/vault/api"
)

// tick is the time after which an expiry that stands still shows as a shorter TTL, because the
// server answers in whole seconds.
const tick = 1100 * time.Millisecond

// Lifetime is the schedule of one secret. Its exported fields suffice to continue in another process.
//
// A shorter answer means either that the maximum is near or that a role has changed. The next answer
// tells which: only at the maximum is it shorter again, with the same expiry.
type Lifetime struct {
	End       time.Time     `json:"end"`     // zero: never
	Reserve   time.Duration `json:"reserve"` // a renewal, or else a replacement, is due this long before End
	Renewable bool          `json:"renewable"`
	Granted   time.Duration `json:"granted"`   // by the last answer
	Shortened bool          `json:"shortened"` // the last answer granted less than the one before it
	Lead      time.Duration `json:"lead"`      // brings a renewal forward to about half of the TTL, with jitter

	notBefore time.Time // of the next renewal
	refused   int       // renewals in a row
}

// NewLifetime starts the schedule of a fresh secret. A TTL of 0 never ends.
func NewLifetime(ttl time.Duration, renewable bool) (l Lifetime) {
	if ttl > 0 {
		l.extend(time.Now(), ttl, renewable)
	}
	return l
}

// Replacement returns the time at which a secret that is not renewable must be replaced.
func (l *Lifetime) Replacement() time.Time { return l.End.Add(-l.Reserve) }

// IsRefused reports whether the server has refused two renewals in a row. The secret then needs a
// replacement. Its renewals go on, because the cause may pass, and there may be no replacement.
func (l *Lifetime) IsRefused() bool { return l.refused >= 2 }

// NextRenewal returns the time for the next call of Renew.
func (l *Lifetime) NextRenewal() time.Time {
	planned := l.Replacement().Add(-l.Lead)
	if !l.notBefore.IsZero() && Until(l.notBefore) > Until(planned) {
		return l.notBefore
	}
	return planned
}

// Renew renews the token in secret.Auth, or else the lease of secret, and updates the
// schedule. The error is ErrEnded if the secret is gone.
func (l *Lifetime) Renew(ctx context.Context, client *api.Client, secret *api.Secret) error {
	answer, sent, err := l.firstAnswer(ctx, client, secret)
	switch {
	case err == nil:
		ttl, renewable := Terms(answer)
		l.extend(sent, ttl, renewable)
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case HasEnded(err), Until(l.End) <= 0:
		return fmt.Errorf("%w: %w", ErrEnded, err)
	case IsRefusal(err):
		l.refused++
		l.notBefore = time.Now().Add(max(min(l.Reserve, Until(l.End))/2, l.Reserve/4, 250*time.Millisecond))
		return err
	}
	l.notBefore = time.Now().Add(min(max(l.Reserve/10, 250*time.Millisecond), 15*time.Second))
	return err
}

// firstAnswer repeats a renewal that gets no answer, because its connection may have gone silent. It keeps
// waiting for the earlier attempts too, because the server may be waiting for a slow database.
func (l *Lifetime) firstAnswer(ctx context.Context, client *api.Client, secret *api.Secret,
) (answer *api.Secret, sent time.Time, err error) {
	shortest := max(l.Reserve*3/20, time.Second)
	timeout := shortest // after the end, the clock may be wrong, so the server decides
	if left := Until(l.End); left > 0 {
		timeout = max(left, time.Second)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var attempts sync.WaitGroup
	var first sync.Once
	for pause := shortest; ; pause = max(min(2*pause, Until(l.End)/2), shortest) {
		attempts.Go(func() {
			began := time.Now()
			ownAnswer, ownErr := sendRenewal(ctx, client, secret)
			first.Do(func() { answer, sent, err = ownAnswer, began, ownErr })
			cancel()
		})
		if !Pause(ctx, pause) {
			attempts.Wait()
			return answer, sent, err
		}
	}
}

func sendRenewal(ctx context.Context, client *api.Client, secret *api.Secret) (answer *api.Secret, err error) {
	if secret.Auth != nil {
		answer, err = client.Auth().Token().RenewTokenAsSelfWithContext(ctx, secret.Auth.ClientToken, 0)
	} else {
		answer, err = client.Sys().RenewWithContext(ctx, secret.LeaseID, 0)
	}
	if err == nil && (answer == nil || answer.Auth == nil && answer.LeaseID == "") {
		err = errors.New("the answer to the renewal is empty")
	}
	return answer, err
}

// extend records the answer to a request that was sent at a time.
func (l *Lifetime) extend(sent time.Time, ttl time.Duration, renewable bool) {
	end, shorter := sent.Add(ttl), ttl < l.Granted
	standsStill := shorter && l.Shortened && end.Sub(l.End).Abs() < 2*tick+time.Since(sent)
	l.End, l.Granted, l.Shortened, l.Lead = end, ttl, shorter, 0
	l.Renewable = renewable && ttl > 0 && !standsStill
	l.notBefore, l.refused = time.Now().Add(min(tick, ttl/2)), 0
	if !shorter {
		l.Reserve, l.Lead = ttl/3, ttl/6+rand.N(ttl/20+1)
	}
}
