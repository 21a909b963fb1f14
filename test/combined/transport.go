package combined

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/httpapi/client"
)

// gatherTime is how long the first part waits for others. It is short, because a delay can hide the
// lag of a replica.
const gatherTime = 2 * time.Millisecond

// Transport sends the requests that Takes accepts as parts, if Choose agrees. Concurrent requests with
// the same host and headers share a combined request, and each gets the error if that fails. A part is
// sent at most once, and only during its own RoundTrip.
type Transport struct {
	Next   http.RoundTripper
	Choose func() bool
	// Timeout limits a combined request. The context of one part must not end the others.
	Timeout time.Duration

	mu   sync.Mutex
	open map[string]*batch // by host and headers
}

// batch holds the parts of one combined request.
type batch struct {
	parts []Part
	size  int                              // of the parts, without their field names
	send  func() ([]*http.Response, error) // runs once; all callers get its result
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !Takes(r) || !t.Choose() {
		return t.Next.RoundTrip(r)
	}
	part, err := partOf(r)
	if err != nil {
		return nil, err
	}
	b, i := t.joinBatch(r, part)
	responses, err := b.send()
	if err != nil {
		return nil, err
	}
	return responses[i], nil
}

// joinBatch adds part to the open batch for r or to a new one, and returns its position.
func (t *Transport) joinBatch(r *http.Request, part Part) (*batch, int) {
	shared := r.Header.Clone()
	shared.Del("X-Vault-Token")
	shared.Del("Idempotency-Key")
	key, size := fmt.Sprintf("%s %q", r.URL.Host, shared), len(part.Path+part.Token+part.Key)+len(part.Body)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open == nil {
		t.open = map[string]*batch{}
	}
	b := t.open[key]
	if b == nil || len(b.parts) == client.MaxCombinedRequests || b.size+size > maxBody {
		b = &batch{}
		b.send = sync.OnceValues(func() ([]*http.Response, error) { return t.sendBatch(r, key, b) })
		t.open[key] = b
	}
	b.parts, b.size = append(b.parts, part), b.size+size
	return b, len(b.parts) - 1
}

func (t *Transport) sendBatch(first *http.Request, key string, b *batch) ([]*http.Response, error) {
	ctx, cancel := context.WithTimeout(context.Background(), t.Timeout)
	defer cancel()
	task.Sleep(ctx, gatherTime)
	t.mu.Lock()
	if t.open[key] == b {
		delete(t.open, key)
	}
	t.mu.Unlock()
	return exchange(ctx, t.Next, first, b.parts)
}

// CloseIdleConnections serves http.Client.
func (t *Transport) CloseIdleConnections() { (&http.Client{Transport: t.Next}).CloseIdleConnections() }
