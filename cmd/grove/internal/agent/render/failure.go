package render

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/upstream"
)

// toleratedError is a failed evaluation of a template with error_fatal = false. It hides its cause from
// errors.Is.
type toleratedError struct{ error }

func markIfTolerated(t *config.Template, err error) error {
	if t.ToleratesErrors && errors.Is(err, errInTemplate) {
		return toleratedError{err}
	}
	return err
}

// isFatal reports whether any of the joined errors of a pass counts for exit_on_retry_failure.
func isFatal(err error) bool {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return slices.ContainsFunc(joined.Unwrap(), isFatal)
	}
	_, tolerated := errors.AsType[toleratedError](err)
	return !tolerated
}

// retryPause returns the time between a failed pass and the next one.
func (r *Renderer) retryPause(retries int) time.Duration {
	first := cmp.Or(r.MinBackoff, 250*time.Millisecond)
	return upstream.Backoff(retries, first, cmp.Or(r.MaxBackoff, max(first, time.Minute)))
}
