package client

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/process"
)

const (
	// eventSilence is three of the server's heartbeat intervals. A connection that is silent for
	// this long counts as lost.
	eventSilence      = 45 * time.Second
	minReconnectDelay = 100 * time.Millisecond
	maxReconnectDelay = 3 * time.Second
)

// Event is a server-sent event.
type Event struct {
	ID, Type string
	Data     []byte
}

// Subscription selects events and receives them.
type Subscription struct {
	// Query holds the parameters of sys/grove/events.
	Query url.Values
	// OnEvent receives each event once. Its error ends the subscription.
	OnEvent func(Event) error
	// OnState receives nil when the stream is ready, and the cause when it is lost.
	OnState func(lost error)
}

// Subscribe receives events until ctx ends. After a lost connection it reconnects and resumes after
// the last event. It fails if the first connection fails or the server refuses a later one, as with
// status 410 if events were missed.
func (c *Client) Subscribe(ctx context.Context, s Subscription) error {
	if _, err := c.currentToken(); err != nil { // the wait for a token helper is no silence of the server
		return err
	}
	r := &eventReader{client: c, to: s, query: url.Values{}}
	maps.Copy(r.query, s.Query)
	for delay := time.Duration(0); ; delay = min(2*delay, maxReconnectDelay) {
		r.ready = false
		err := r.readConnection(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case r.failed, isRefusal(err), delay == 0 && !r.ready:
			return err
		case r.ready:
			s.OnState(err)
			delay = minReconnectDelay
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return nil
		}
	}
}

// isRefusal reports whether err is a response that a retry would not change.
func isRefusal(err error) bool {
	var api *APIError
	return errors.As(err, &api) && api.Status < 500 && api.Status != http.StatusTooManyRequests
}

// eventReader is the state of a subscription across its connections.
type eventReader struct {
	client *Client
	to     Subscription
	query  url.Values // "after" is the last ID received
	ready  bool       // the current connection has sent "ready"
	failed bool       // reconnecting cannot help
}

// readConnection dispatches the events of one connection, and returns why it ended.
func (r *eventReader) readConnection(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(eventSilence, func() { cancel(fmt.Errorf("no heartbeat for %s", eventSilence)) })
	defer watchdog.Stop()
	target, err := r.client.url("sys/grove/events", r.query)
	if err != nil {
		return err
	}
	resp, err := r.client.streamURL(ctx, http.MethodGet, target, nil, 0)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, MaxResponseBytes)
	for {
		e, err := scanEvent(lines)
		if err != nil {
			r.failed = errors.Is(err, bufio.ErrTooLong)
			return process.Exit(2, fmt.Errorf("the event stream ended: %w", err))
		}
		watchdog.Stop() // a pager may block OnEvent
		if err := r.dispatch(e); err != nil {
			r.failed = true
			return err
		}
		watchdog.Reset(eventSilence)
	}
}

func (r *eventReader) dispatch(e Event) error {
	if e.ID != "" {
		r.query.Set("after", e.ID)
	}
	switch e.Type {
	case "ready":
		r.ready = true
		r.to.OnState(nil)
	case "", "heartbeat", "error": // after an error, the next request gets its status
	default:
		return r.to.OnEvent(e)
	}
	return nil
}

// scanEvent reads up to the next empty line. It drops an event that is cut off. The server sends
// the data of an event on one line.
func scanEvent(lines *bufio.Scanner) (e Event, err error) {
	for lines.Scan() {
		if len(lines.Bytes()) == 0 {
			return e, nil
		}
		name, value, _ := strings.Cut(lines.Text(), ":")
		switch value = strings.TrimPrefix(value, " "); name {
		case "id":
			e.ID = value
		case "event":
			e.Type = value
		case "data":
			e.Data = []byte(value)
		}
	}
	return Event{}, cmp.Or(lines.Err(), io.EOF)
}
