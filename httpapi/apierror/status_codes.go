package apierror

import (
	"context"
	"errors"
	"net/http"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/limit"
)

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
	if f, ok := errors.AsType[*Error](err); ok {
		return f
	}
	if errors.Is(err, limit.ErrUnauthenticatedBody) {
		return New(http.StatusRequestEntityTooLarge, err.Error())
	}
	if denied, ok := errors.AsType[*engine.Denied](err); ok {
		return New(http.StatusBadRequest, denied.Text)
	}
	if e, ok := errors.AsType[*engine.ServerError](err); ok {
		return New(http.StatusInternalServerError, e.Text)
	}
	if e, ok := errors.AsType[*engine.Unanswered](err); ok {
		return &Error{Status: http.StatusServiceUnavailable, Messages: []string{e.Text}, OutcomeUnknown: true}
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
		return &Error{
			Status: http.StatusNotFound, Messages: []string{e.Message}, InData: errors.As(err, new(*engine.InData)),
		}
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
