package seal

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// The longest pauses between two checks of a key service.
const (
	checkInterval      = 30 * time.Second
	checkRetryInterval = 5 * time.Second
)

// Maintainer is implemented by a Service whose credentials expire or are replaced.
type Maintainer interface {
	// Maintain reads the credentials again and renews them. It returns how soon it must be called
	// again, or 0 if that does not matter.
	Maintain(ctx context.Context) (time.Duration, error)
	// Summarize completes the sentence "The key service …" for an error of the Service. The result
	// names no address, key or account.
	Summarize(error) string
}

// Summary describes the failure for clients without a token.
func (e *ServiceError) Summary() string {
	summary := e.summary
	if summary == "" {
		summary = "fails"
	}
	return fmt.Sprintf("the key service of the %s seal %s; the log of the node has the details", e.Type, summary)
}

// Check maintains the credentials of the active seal, and asks its service what the next start of
// the node will ask. It returns when the next check is due. An error is a *ServiceError.
func (k *Keeper) Check(ctx context.Context) (next time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, serviceTimeout)
	defer cancel()
	maintainer, maintained := k.active.(Maintainer)
	var due time.Duration
	if maintained {
		due, err = maintainer.Maintain(ctx)
	}
	if testErr := k.TestService(ctx); testErr != nil {
		err = testErr // it says more than a failed renewal
	}
	if next = checkInterval; err != nil {
		failure := &ServiceError{Type: k.Type(), Err: err}
		if maintained {
			failure.summary = maintainer.Summarize(err)
		}
		next, err = checkRetryInterval, failure
	}
	if due > 0 {
		next = min(next, due)
	}
	return next, err
}

// TestService unwraps the envelope key, and wraps it again.
func (k *Keeper) TestService(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, serviceTimeout)
	defer cancel()
	key := k.key.Load()
	if key == nil || !key.ofActiveSeal {
		return nil // the node is still moving to this seal, and reports a failure of that
	}
	plain, err := k.active.Unwrap(ctx, key.wrapped)
	if err != nil {
		return fmt.Errorf("unwrapping the node's key: %w", err)
	}
	if string(plain) != string(key.plain[:]) {
		return errors.New("the service unwraps another key than it has wrapped")
	}
	if _, err := k.active.Wrap(ctx, plain); err != nil {
		return fmt.Errorf("wrapping a key: %w", err)
	}
	return nil
}

// HasOtherKeyThan reports whether the active service works, and wraps with another key than the one that has
// made wrappedKey.
func (k *Keeper) HasOtherKeyThan(ctx context.Context, wrappedKey []byte) bool {
	key := k.key.Load()
	switch {
	case key == nil || !key.ofActiveSeal || k.HasKeyOf(wrappedKey):
		return false
	case !k.haveOneName(key.wrapped, wrappedKey):
		return true
	}
	if _, err := unwrapKey(ctx, k.active, wrappedKey); err == nil || k.TestService(ctx) != nil {
		return false
	}
	_, err := unwrapKey(ctx, k.active, wrappedKey) // the first failure may have been the end of an outage
	return err != nil
}
