package webhook

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
)

// maxClients limits the cache of HTTP clients, which is cleared when it is full.
const maxClients = 256

// clientKey holds the settings that distinguish cached HTTP clients.
type clientKey struct {
	outside *remote.Outside
	ca      string
	public  bool
	timeout remote.Timeout
}

// payload is the body of a webhook call. Retries differ only in Attempt.
type payload struct {
	ID       string          `json:"id"` // lease ID
	Event    string          `json:"event"`
	Resource string          `json:"resource,omitempty"`
	Data     json.RawMessage `json:"data,omitempty"`
	Issued   time.Time       `json:"issue_time"`
	Attempt  int             `json:"attempt"`
}

// Sign returns the value of X-Grove-Signature: the HMAC-SHA256 of X-Grove-Timestamp, a dot and the
// body, keyed with the mount's secret. Receivers should compare it in constant time and reject old
// timestamps.
func Sign(secret []byte, timestamp string, body []byte) string {
	m := hmac.New(sha256.New, secret)
	io.WriteString(m, timestamp+".")
	m.Write(body)
	return "v1=" + hex.EncodeToString(m.Sum(nil))
}

// message is the content of one call.
type message struct {
	method, id string
	secret     []byte
	body       any
}

// send signs a message and makes one call.
func (h *backend) send(ctx context.Context, outside *remote.Outside, c *config, to target, m message) error {
	body, err := json.Marshal(m.body)
	if err != nil {
		return fmt.Errorf("encoding the webhook payload: %w", err)
	}
	call, err := http.NewRequestWithContext(ctx, m.method, to.url.String(), bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("calling the webhook: %w", err)
	}
	timestamp := strconv.FormatInt(h.now().Unix(), 10)
	call.Header.Set("Content-Type", "application/json")
	call.Header.Set("User-Agent", "grove-webhook")
	call.Header.Set("X-Grove-Id", m.id)
	call.Header.Set("X-Grove-Timestamp", timestamp)
	call.Header.Set("X-Grove-Signature", Sign(m.secret, timestamp, body))
	rs, err := h.client(clientKey{outside, c.CA, to.public, remote.Configured(c.timeout())}).Do(call)
	if err != nil {
		return outage{withoutURL(err)}
	}
	defer rs.Body.Close()
	// Drain the body so that the connection can be reused.
	io.Copy(io.Discard, io.LimitReader(rs.Body, 4<<10))
	return h.statusError(rs)
}

// statusError returns nil for a 2xx response, and otherwise an error that carries any Retry-After.
func (h *backend) statusError(rs *http.Response) error {
	if rs.StatusCode < 200 || rs.StatusCode > 299 {
		err := fmt.Errorf("the receiver answered %d, want 2xx", rs.StatusCode)
		if wait := retryAfter(rs.Header, h.now()); wait > 0 {
			return &engine.RetryLater{Err: err, Wait: wait}
		}
		if slices.Contains(outageStatuses, rs.StatusCode) {
			return outage{err}
		}
		return err
	}
	return nil
}

// outage is the failure of a receiver that is unreachable, as opposed to one that refuses a call.
type outage struct{ error }

func (o outage) Unwrap() error { return o.error }

// outageStatuses are the answers of a receiver under load, and of a proxy whose receiver is down.
var outageStatuses = []int{
	http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
}

// retryAfter returns the delay from a Retry-After header, or 0 if there is no valid one.
func retryAfter(header http.Header, now time.Time) time.Duration {
	text := header.Get("Retry-After")
	if n, err := strconv.ParseUint(text, 10, 31); err == nil {
		return time.Duration(n) * time.Second
	}
	if at, err := http.ParseTime(text); err == nil {
		return max(0, at.Sub(now))
	}
	return 0
}

// withoutURL removes the URL from an error. Operators see the error, and the query may be secret.
func withoutURL(err error) error {
	if u := new(url.Error); errors.As(err, &u) {
		err = u.Err
	}
	return fmt.Errorf("calling the receiver: %w", err)
}

// client returns the cached HTTP client for k, creating it if necessary.
func (h *backend) client(k clientKey) *http.Client {
	h.mu.Lock()
	defer h.mu.Unlock()
	if c := h.clients[k]; c != nil {
		return c
	}
	if len(h.clients) >= maxClients {
		for _, c := range h.clients { // order: all are closed
			c.CloseIdleConnections()
		}
		clear(h.clients)
	}
	dial := remote.DialOptions{Timeout: k.timeout.Duration()}
	if k.public {
		dial.Control = onlyPublic
	}
	c := k.outside.NewDirectClient(k.ca, dial)
	h.clients[k] = c
	return c
}
