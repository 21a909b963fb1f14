package person

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
)

// API sends a request, and decodes the data of the response into out, which may be nil. It passes
// its errors through WithStatus. The body of a LIST is its query: see Query.
type API func(method, path string, body map[string]any, out any) error

// ErrNotFound is the error of an API for an object that does not exist.
var ErrNotFound = errors.New("not found")

var (
	errConflict = errors.New("the group has changed")
	errDenied   = errors.New("permission denied")
)

// WithStatus returns the error of an API for a request that has failed with an HTTP status.
func WithStatus(status int, err error) error {
	switch status {
	case http.StatusNotFound:
		return ErrNotFound
	case http.StatusConflict:
		return markedError{err, errConflict}
	case http.StatusForbidden:
		return markedError{err, errDenied}
	}
	return err
}

// markedError has the text of its error, and also matches the mark.
type markedError struct {
	error
	mark error
}

func (e markedError) Unwrap() []error { return []error{e.error, e.mark} }

// Query converts the body of a LIST.
func Query(body map[string]any) url.Values {
	query := url.Values{}
	for name, value := range body {
		query.Set(name, fmt.Sprint(value))
	}
	return query
}
