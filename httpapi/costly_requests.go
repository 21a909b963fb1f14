package httpapi

import (
	"runtime"
	"sync"
	"time"

	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
)

// A token with thousands of metadata keys costs milliseconds of processor time in each request,
// which decodes, compares and sorts them. So does parsing a long filter. Such requests share half of
// the processors, so that they cannot make the other clients wait for one.
const (
	// largeTokenKeys is the number of metadata keys above which a token is large.
	largeTokenKeys = 256
	// longFilter is the number of bytes above which a filter is long.
	longFilter = 256
	// maxWaitingCostly is small, because a waiting request holds a request slot.
	maxWaitingCostly = 256
	// costlyTurn ends the turn of a request that waits for a database or a slow client.
	costlyTurn = 50 * time.Millisecond
)

func newCostlySlots() *limit.Concurrency {
	return limit.NewConcurrency(max(1, runtime.GOMAXPROCS(0)/2), maxWaitingCostly, maxListWait)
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

// awaitCostlyTurn waits for a slot if the request involves a large token or a long filter. The turn
// lasts until the response is written, and at most costlyTurn.
func (p *pipeline) awaitCostlyTurn() error {
	filter, _ := p.rq.Input.Data["filter"].(string)
	large := involvesLargeToken(p.rq)
	if p.costlyRelease != nil || !large && len(filter) <= longFilter {
		return nil
	}
	slots, r := p.router.limits.costlySlots, p.rq.Input.HTTP
	if err := slots.Acquire(r.Context(), r.RemoteAddr); err != nil {
		if !large {
			return nil // holders that fill the queue must not prevent their own revocation
		}
		return err
	}
	release := sync.OnceFunc(slots.Release)
	timer := time.AfterFunc(costlyTurn, release)
	p.costlyRelease = func() {
		timer.Stop()
		release()
	}
	return nil
}

func (p *pipeline) endCostlyTurn() {
	if p.costlyRelease != nil {
		p.costlyRelease()
	}
}
