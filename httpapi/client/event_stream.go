package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"
)

const (
	heartbeatInterval = maxLag / 4
	// streamTimeout ends a stream that is silent or lags for this long.
	streamTimeout = 5 * time.Second
	// refusalPause is the wait after a node has refused the client's token.
	refusalPause = 5 * time.Second
	maxEvent     = 4 << 20

	eventsPath = "sys/grove/events"
	// eventTypes can change a cached decision. A renewal can shorten a token's life.
	eventTypes = "token.revoked,token.expired,token.renewed,token.locked,policy.changed"
)

// event holds the fields of an event that the cache needs.
type event struct {
	Type   string
	Time   time.Time
	More   bool
	Token  struct{ Accessor string }
	Status int
	Error  string
}

// CacheStatus returns nil while Allowed uses its cache, and otherwise the reason why it asks Grove
// every time.
func (c *Client) CacheStatus() error {
	if err := c.cache.status(); err != nil {
		return fmt.Errorf("grove: the cache needs the stream sys/grove/events: %w", err)
	}
	return nil
}

// followEvents feeds the cache from one node after another, until ctx ends.
func (c *Client) followEvents(ctx context.Context) {
	for node := 0; ; node = (node + 1) % len(c.baseURLs) {
		err := c.readStream(ctx, node)
		c.cache.suspend(err)
		wait := retryPause
		if statusOf(err) == http.StatusForbidden {
			wait = refusalPause
		}
		if !pause(ctx, wait) {
			return
		}
	}
}

// readStream applies the events of one connection, and returns the reason for its end.
func (c *Client) readStream(ctx context.Context, node int) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(streamTimeout, func() { cancel(errNoHeartbeat) })
	defer watchdog.Stop()
	opened := time.Now()
	path := fmt.Sprintf("%s?heartbeat=%s&types=%s", eventsPath, heartbeatInterval, eventTypes)
	if c.config.namespace() != "" {
		path += ",namespace.changed" // such as a lock; servers without namespaces refuse the type
	}
	answer, err := c.send(ctx, node, request{
		method: http.MethodGet, path: path, token: c.config.Token,
	})
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	lines := bufio.NewScanner(answer.Body)
	lines.Buffer(nil, maxEvent)
	for lines.Scan() {
		data, ok := bytes.CutPrefix(lines.Bytes(), []byte("data:"))
		if !ok {
			continue
		}
		var e event
		if err := json.Unmarshal(data, &e); err != nil {
			return fmt.Errorf("malformed event: %w", err)
		}
		switch {
		case e.Type == "error":
			return &Error{e.Status, []string{e.Error}}
		case e.Type == "ready":
			c.cache.begin(streamClock{server: e.Time, local: opened})
		case e.Type == "heartbeat":
			if lag := c.cache.heartbeat(e.Time); lag+heartbeatInterval < maxLag {
				watchdog.Reset(streamTimeout)
			}
		case e.More:
			c.cache.invalidate("")
		default:
			c.cache.invalidate(e.Token.Accessor)
		}
	}
	return cmp.Or(lines.Err(), io.ErrUnexpectedEOF)
}
