package cli

import (
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/tokengrove/grove/cmd/grove/client"
)

// reconnectPause is the time between the attempts of a wait whose server is unavailable.
const reconnectPause = time.Second

// isOutage reports whether err shows a server that is down or restarts, and not a refusal.
func isOutage(err error) bool {
	_, unreachable := errors.AsType[*url.Error](err)
	return (unreachable && !errors.Is(err, client.ErrPrinted)) || hasStatus(err, http.StatusBadGateway) ||
		hasStatus(err, http.StatusServiceUnavailable) || hasStatus(err, http.StatusGatewayTimeout)
}

// pollThroughOutages reads a path, and repeats that during an outage until the deadline, which may be zero.
// query returns the parameters of each attempt.
func (s *session) pollThroughOutages(
	poller *client.Client, path string, query func() url.Values, deadline time.Time,
) (*client.Response, error) {
	for first := true; ; first = false {
		a, err := poller.Call(s.ctx, http.MethodGet, path, query(), nil)
		isOver := s.ctx.Err() != nil || (!deadline.IsZero() && !time.Now().Before(deadline))
		if isOver || !isOutage(err) {
			return a, err
		}
		if first {
			s.warn("WARNING! The wait is interrupted, and goes on when the server is back: %v", err)
			if remedy := s.connectionRemedy(err); remedy != "" {
				s.warn("%s", remedy)
			}
		}
		select {
		case <-time.After(reconnectPause):
		case <-s.ctx.Done():
		}
	}
}
