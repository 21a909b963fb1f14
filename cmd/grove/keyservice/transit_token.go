package keyservice

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/hashicorp/vault/api"
)

// expiryNotice is how long before its end a token that cannot be extended counts as a failure.
const expiryNotice = 7 * 24 * time.Hour

// expiringToken is the error about a token that still works, but that no renewal extends.
type expiringToken struct{ end time.Time }

// Error implements error.
func (e expiringToken) Error() string {
	return fmt.Sprintf("the token expires at %s and cannot be extended: replace it with a periodic token, "+
		"or set disable_renewal if another program replaces its file", e.end.UTC().Format(time.RFC3339))
}

// transitToken renews the token of a transit seal. The library would try that only once when it
// connects, and stop at the first failure.
type transitToken struct {
	auth    *api.TokenAuth
	longest time.Duration // of the lifetimes that renewals have granted
}

// renew extends the token, and returns how soon it must be renewed again, or 0 for never.
func (t *transitToken) renew(ctx context.Context) (time.Duration, error) {
	secret, err := t.auth.RenewSelfWithContext(ctx, 0)
	capped := false
	if refused := new(api.ResponseError); errors.As(err, &refused) && refused.StatusCode == http.StatusBadRequest {
		secret, err = t.auth.LookupSelfWithContext(ctx) // the token is not renewable, and may never expire
		capped = true
	}
	var left time.Duration
	if err == nil {
		left, err = secret.TokenTTL()
	}
	if err != nil {
		return t.longest / 10, fmt.Errorf("renewing the token: %w", err)
	}
	// Near its maximum TTL, each renewal grants a token less than the one before, with a warning.
	capped = capped || left < t.longest && len(secret.Warnings) > 0
	t.longest = max(t.longest, left)
	if capped && left > 0 && left < expiryNotice {
		return 0, expiringToken{time.Now().Add(left)}
	}
	return left / 3, nil
}
