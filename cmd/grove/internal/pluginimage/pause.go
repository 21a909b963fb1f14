package pluginimage

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"
)

const (
	// The pause between two downloads of a file doubles up to maxOutagePause. If the registry works, and somebody
	// has to change the block or the image, it goes on to maxLastingPause: registries count each manifest as a pull.
	maxOutagePause  = 30 * time.Second
	maxLastingPause = 6 * time.Hour
	// maxRetryAfter keeps a wrong header from ending the downloads for good.
	maxRetryAfter = 24 * time.Hour
)

// rejection is an answer of the registry that blames the request, such as an unknown tag or a rate limit.
type rejection struct{ error }

// retryLater is an answer of the registry with Retry-After.
type retryLater struct {
	status string
	until  time.Time
}

func (r *retryLater) Error() string {
	return fmt.Sprintf("the registry has answered %.100q, and its Retry-After delays the next attempt", r.status)
}

// nextPause returns the pause after an attempt that has ended with err. last is the pause before that attempt.
func nextPause(last time.Duration, err error) time.Duration {
	if errors.As(err, new(*Refusal)) || errors.As(err, new(rejection)) {
		return min(2*last, maxLastingPause)
	}
	pause := min(2*last, maxOutagePause)
	if later, ok := errors.AsType[*retryLater](err); ok {
		return max(pause, min(time.Until(later.until), maxRetryAfter))
	}
	return pause
}

// retryAfterTransport ends an attempt at the first failure with Retry-After. The library ignores that header: it
// would repeat the request at once, and its errors do not keep it.
type retryAfterTransport struct {
	next  http.RoundTripper
	later atomic.Pointer[retryLater]
}

func (t *retryAfterTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if later := t.later.Load(); later != nil {
		return nil, later
	}
	answer, err := t.next.RoundTrip(r)
	if err != nil || answer.StatusCode < http.StatusBadRequest || answer.StatusCode == http.StatusUnauthorized {
		return answer, err // a 401 is the first step of a login
	}
	until, ok := parseRetryAfter(answer.Header.Get("Retry-After"))
	if !ok {
		return answer, nil
	}
	answer.Body.Close()
	later := &retryLater{answer.Status, until}
	t.later.Store(later)
	return nil, later
}

func parseRetryAfter(header string) (until time.Time, ok bool) {
	if seconds, err := strconv.ParseUint(header, 10, 32); err == nil {
		return time.Now().Add(time.Duration(seconds) * time.Second), true
	}
	until, err := http.ParseTime(header)
	return until, err == nil
}
