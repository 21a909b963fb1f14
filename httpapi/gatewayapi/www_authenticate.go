package gatewayapi

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// lockedError refuses a token whose lock has a reason.
type lockedError struct{ reason string }

// lockError returns the refusal of a locked token, with the first reason that its locks have.
func lockError(status *fsm.TokenStatus) error {
	if status.Entity != identity.Active {
		return &lockedError{status.Explain()}
	}
	for _, lock := range status.Locks {
		if lock.Reason != "" {
			return &lockedError{lock.Reason}
		}
	}
	return errLockedToken
}

func (e *lockedError) Error() string { return errLockedToken.Error() + ": " + e.reason }
func (e *lockedError) Unwrap() error { return apierror.New(errLockedToken.Status, e.Error()) }

// setChallenge sets the header of a 401 (RFC 6750). It repeats the reason of a lock, because nginx
// and HAProxy pass on this header and not the body.
func setChallenge(h http.Header, err error) {
	challenge := `Bearer realm="grove"`
	if err != errMissingToken {
		challenge += `, error="invalid_token"`
	}
	if locked, ok := errors.AsType[*lockedError](err); ok {
		challenge += `, error_description="` + encodeDescription(locked.Error()) + `"`
	}
	h.Set("WWW-Authenticate", challenge)
}

// encodeDescription percent-encodes the bytes that an error_description must not have.
func encodeDescription(text string) string {
	var b strings.Builder
	for _, c := range []byte(text) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' || c == '%' {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}
