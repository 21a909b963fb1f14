package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"
)

const (
	// maxExchanges is the number of requests to a node beyond which calls gather. With two, the node works
	// on one while the client reads the other.
	maxExchanges = 2
	// maxGathering is how long calls gather behind slow requests. It outlasts a full combined request of
	// writes, or a busy client would split its calls into more and smaller groups.
	maxGathering = 20 * time.Millisecond
	// alonePause is how long calls go alone after a node or a proxy has refused a combined request.
	alonePause = time.Minute
)

// errSendAlone tells a call that only a single request can serve it, and that sending one is safe.
var errSendAlone = errors.New("the combined request was refused")

// combiner sends the concurrent calls for one node together. Its goroutines end with their requests, so
// Close has nothing to wait for once the calls have returned. A call goes alone and at once while few
// requests are under way. Otherwise it joins the next group, which leaves when one of them ends.
//
// A caller often makes its next call as soon as it has an answer. So a request counts as under way until its
// callers have woken up, or the first of them would go alone and the others would wait for it.
type combiner struct {
	client *Client
	node   int

	mu        sync.Mutex
	exchanges int    // under way
	grouped   int    // calls in all groups whose callers have not left
	returning int    // those of them that have their results
	gathering *group // nil if no call waits
	refused   time.Time
}

// group holds the calls of one combined request.
type group struct {
	calls    []*call
	bytes    int
	timer    *time.Timer
	waiting  int // callers that have not left
	answered bool

	ctx    context.Context // ends when all callers have left, so that a late node does not serve them
	cancel context.CancelFunc
	done   chan struct{} // closed once each call has its result
}

// call is one part of a group.
type call struct {
	ctx              context.Context
	part             []byte
	isCheck, isBrief bool

	response *Response
	err      error
}

func (c *combiner) attempt(ctx context.Context, rq request) (*Response, error) {
	if c.startAlone() {
		defer c.finishAlone()
		return c.client.attemptAlone(ctx, c.node, rq)
	}
	own := &call{ctx: ctx, part: rq.encodePart(), isCheck: rq.path == authorizePath, isBrief: rq.brief != ""}
	g := c.join(own)
	select {
	case <-g.done:
		c.leave(g)
	case <-ctx.Done():
		c.leave(g)
		return nil, ctx.Err()
	}
	if own.err == errSendAlone {
		return c.client.attemptAlone(ctx, c.node, rq)
	}
	return own.response, own.err
}

func (c *combiner) startAlone() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if (c.exchanges >= maxExchanges || c.returning > 0) && (c.refused.IsZero() || time.Since(c.refused) > alonePause) {
		return false
	}
	c.exchanges++
	return true
}

func (c *combiner) join(own *call) *group {
	c.mu.Lock()
	defer c.mu.Unlock()
	if g := c.gathering; g != nil && g.bytes+len(own.part) > maxCombinedBytes {
		c.dispatch()
	}
	g := c.gathering
	if g == nil {
		g = &group{done: make(chan struct{})}
		g.ctx, g.cancel = context.WithCancel(context.Background())
		g.timer, c.gathering = time.AfterFunc(maxGathering, func() { c.dispatchLate(g) }), g
	}
	g.calls, g.bytes = append(g.calls, own), g.bytes+len(own.part)+len(",")
	g.waiting++
	c.grouped++
	c.dispatchIfDue()
	return g
}

func (c *combiner) leave(g *group) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if g.waiting--; g.waiting == 0 && g != c.gathering {
		g.cancel()
	}
	if c.grouped--; g.answered {
		c.returning--
		c.dispatchIfDue()
	}
}

func (c *combiner) finishAlone() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.exchanges--
	c.dispatchIfDue()
}

func (c *combiner) finishGroup(g *group) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.exchanges--
	g.answered, c.returning = true, c.returning+g.waiting
	c.dispatchIfDue()
}

// dispatchIfDue lets a group with its share of all calls leave before the other callers have woken up, which
// keeps the groups at the same size. c.mu is held.
func (c *combiner) dispatchIfDue() {
	if g := c.gathering; g != nil && (len(g.calls) == MaxCombinedRequests ||
		c.exchanges < maxExchanges && (c.returning == 0 || len(g.calls)*maxExchanges >= c.grouped)) {
		c.dispatch()
	}
}

func (c *combiner) dispatchLate(g *group) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.gathering == g {
		c.dispatch()
	}
}

// dispatch sends the gathering group. c.mu is held.
func (c *combiner) dispatch() {
	g := c.gathering
	g.timer.Stop()
	c.gathering = nil
	c.exchanges++
	go func() {
		defer close(g.done)
		defer c.finishGroup(g)
		c.send(g)
	}()
}

// send gives each call its result. It leaves out those whose callers are gone.
func (c *combiner) send(g *group) {
	calls := make([]*call, 0, len(g.calls))
	body := append(make([]byte, 0, g.bytes+32), `{"requests":[`...)
	for _, call := range g.calls {
		if call.err = call.ctx.Err(); call.err == nil {
			calls, body = append(calls, call), append(append(body, call.part...), ',')
		}
	}
	if len(calls) == 0 {
		return
	}
	responses, err := c.exchange(g.ctx, append(body[:len(body)-1], "]}"...), len(calls))
	if status := statusOf(err); status != 0 && status < http.StatusInternalServerError {
		c.mu.Lock()
		c.refused, err = time.Now(), errSendAlone
		c.mu.Unlock()
	}
	for i, call := range calls {
		if call.err = err; err == nil {
			call.response, call.err = responses[i].result(call)
		}
	}
}

func (c *combiner) exchange(ctx context.Context, body []byte, parts int) ([]partResponse, error) {
	ctx, cancel := c.client.withTimeout(ctx)
	defer cancel()
	answer, err := c.client.send(ctx, c.node, request{method: http.MethodPost, path: combinedPath, body: body})
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	decoded := struct {
		Responses []partResponse `json:"responses"`
	}{make([]partResponse, 0, parts)}
	if err := decodeBody(answer, &decoded); err != nil {
		return nil, err
	}
	if len(decoded.Responses) != parts {
		return nil, fmt.Errorf("got %d responses to %d combined requests", len(decoded.Responses), parts)
	}
	return decoded.Responses, nil
}
