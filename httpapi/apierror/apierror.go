// Package apierror defines the error responses of the API and maps all other errors to them.
package apierror

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/limit"
)

// Error is an error response: an HTTP status and the messages under "errors".
type Error struct {
	Status   int
	Messages []string
	InData   bool // the messages are repeated in data.error
	// RetryAfter is sent in the header of that name if it is positive.
	RetryAfter time.Duration
}

// Error joins the messages.
func (f *Error) Error() string { return strings.Join(f.Messages, "; ") }

// SetRetryAfter sets the header Retry-After, if the error has such a time. It rounds up.
func (f *Error) SetRetryAfter(h http.Header) {
	if f.RetryAfter > 0 {
		h.Set("Retry-After", strconv.FormatInt(int64((f.RetryAfter+time.Second-1)/time.Second), 10))
	}
}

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

// AsUnavailable turns a timeout or cancellation into a 503. It is for waits that change nothing.
func AsUnavailable(err error) error {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return fsm.Errorf(fsm.Unavailable, "no consistent state in time: %v", err)
	}
	return err
}

// From maps an error to its response. An error of no known type is internal, and its text is
// withheld from the client.
func From(err error) *Error {
	var f *Error
	if errors.As(err, &f) {
		return f
	}
	if errors.Is(err, limit.ErrUnauthenticatedBody) {
		return New(http.StatusRequestEntityTooLarge, err.Error())
	}
	var denied *engine.Denied
	if errors.As(err, &denied) {
		return New(http.StatusBadRequest, denied.Text)
	}
	var e *fsm.Error
	if !errors.As(err, &e) {
		return New(http.StatusInternalServerError, "internal error")
	}
	switch e.Code {
	case fsm.Invalid:
		return New(http.StatusBadRequest, e.Message)
	case fsm.Forbidden:
		return ErrInvalidToken
	case fsm.NotFound:
		return &Error{Status: http.StatusNotFound, Messages: []string{e.Message}, InData: errors.As(err, new(*engine.InData))}
	case fsm.Conflict:
		return New(http.StatusConflict, e.Message)
	case fsm.TooMany:
		return New(http.StatusTooManyRequests, e.Message)
	case fsm.Unavailable:
		return New(http.StatusServiceUnavailable, e.Message)
	}
	return New(http.StatusInternalServerError, e.Message)
}

// IsRefusal reports whether err is a client error (4xx).
func IsRefusal(err error) bool {
	return err != nil && From(err).Status < http.StatusInternalServerError
}
