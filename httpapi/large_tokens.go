package httpapi

import (
	"runtime"
	"sync"
	"time"

	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
)

// A token with thousands of metadata keys costs milliseconds of processor time in each request,
// which decodes, compares and sorts them. Such requests share half of the processors, so that a
// holder cannot make the other clients wait for one.
const (
	// largeTokenKeys is the number of metadata keys above which a token is large.
	largeTokenKeys = 256
	// maxWaitingLargeTokens is small, because a waiting request holds a request slot.
	maxWaitingLargeTokens = 256
	// largeTokenTurn ends the turn of a request that waits for a database or a slow client.
	largeTokenTurn = 50 * time.Millisecond
)

func newLargeTokenSlots() *limit.Concurrency {
	return limit.NewConcurrency(max(1, runtime.GOMAXPROCS(0)/2), maxWaitingLargeTokens, maxListWait)
}

// involvesLargeToken reports whether the caller is large, or asks for a large token.
func involvesLargeToken(rq *request.Context) bool {
	keys := len(rq.Caller.Meta)
	if rq.Caller.Inherited != nil {
		keys += len(rq.Caller.Inherited.Meta)
	}
	switch meta := rq.Input.Data["meta"].(type) {
	case map[string]any:
		keys += len(meta)
	case []any:
		keys += len(meta)
	}
	return keys > largeTokenKeys
}

// awaitLargeTokenTurn waits for a slot if the request involves a large token. The turn lasts until
// the response is written, and at most largeTokenTurn.
func (p *pipeline) awaitLargeTokenTurn() error {
	if p.largeTokenRelease != nil || !involvesLargeToken(p.rq) {
		return nil
	}
	slots, r := p.router.limits.largeTokenSlots, p.rq.Input.HTTP
	if err := slots.Acquire(r.Context(), r.RemoteAddr); err != nil {
		return err
	}
	release := sync.OnceFunc(slots.Release)
	timer := time.AfterFunc(largeTokenTurn, release)
	p.largeTokenRelease = func() {
		timer.Stop()
		release()
	}
	return nil
}

func (p *pipeline) endLargeTokenTurn() {
	if p.largeTokenRelease != nil {
		p.largeTokenRelease()
	}
}
