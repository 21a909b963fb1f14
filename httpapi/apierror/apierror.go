// Package apierror defines the error responses of the API and maps all other errors to them.
package apierror

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// Error is an error response: an HTTP status and the messages under "errors".
type Error struct {
	Status   int
	Messages []string
	InData   bool // the messages are repeated in data.error
	NoEffect bool // a 500 has certainly done nothing, and says so in the header X-Grove-No-Effect
	// OutcomeUnknown marks a 503 that may have had an effect. It has the header X-Grove-Outcome in place of
	// Retry-After, by which clients recognize a 503 that they may repeat.
	OutcomeUnknown bool
	// RetryAfter is sent in the header of that name if it is positive.
	RetryAfter time.Duration
}

// Error joins the messages.
func (f *Error) Error() string { return strings.Join(f.Messages, "; ") }

// New returns an error response.
func New(status int, texts ...string) *Error {
	return &Error{Status: status, Messages: texts}
}

// BadRequest returns a 400 with a formatted message.
func BadRequest(format string, args ...any) error {
	return New(http.StatusBadRequest, fmt.Sprintf(format, args...))
}

// Multi formats messages like go-multierror. Vault uses this form when one of its handlers returns
// an error instead of an error response.
func Multi(texts ...string) string {
	var b strings.Builder
	if len(texts) == 1 {
		b.WriteString("1 error occurred:\n")
	} else {
		fmt.Fprintf(&b, "%d errors occurred:\n", len(texts))
	}
	for _, t := range texts {
		fmt.Fprintf(&b, "\t* %s\n", t)
	}
	b.WriteString("\n")
	return b.String()
}

// Errors that several routes share.
var (
	ErrMissingToken         = New(http.StatusForbidden, "permission denied")
	ErrInvalidToken         = New(http.StatusForbidden, Multi("permission denied", "invalid token"))
	ErrPermissionDenied     = New(http.StatusForbidden, Multi("permission denied"))
	ErrUnsupportedPath      = New(http.StatusNotFound, Multi("unsupported path"))
	ErrUnsupportedOperation = New(http.StatusMethodNotAllowed, Multi("unsupported operation"))
	ErrNotFound             = New(http.StatusNotFound)
	ErrMissingAccessor      = New(http.StatusBadRequest, Multi("missing accessor"))
	ErrInvalidAccessor      = New(http.StatusBadRequest, Multi("invalid accessor"))
)

// ErrStale reports that a decision rests on state that may be out of date. The pipeline passes a
// read barrier and evaluates the request again.
var ErrStale = errors.New("the authorization epoch has changed")
