package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/limit"
)

// Limits bound the concurrent work of a node, so that overload causes waiting and 503 responses
// instead of exhausting memory or reducing throughput. Zero values select the defaults.
type Limits struct {
	// Requests is the number of authenticated requests that run at once. The default, 1024, is well
	// above the number that group commit needs for full throughput.
	Requests int
	// Waiting is the number of further requests that may queue, which is cheap. Default: 16384.
	Waiting int
	// Wait is the longest time in the queue. The default, 2 s, outlasts a leader election.
	Wait time.Duration
	// BodyBytes is the total memory for large request bodies and responses. Default: a quarter of
	// Memory, from 32 to 256 MiB.
	BodyBytes int64
	// Memory is the memory of the node, which sizes BodyBytes and the caches. Default: 1 GiB.
	Memory int64
	// LoginRate is the sustained number of logins per second for one address and mount. A negative
	// value means unlimited. By default, the rate is 100, and only logins that fail or hash a password
	// count.
	LoginRate int
	// StaleAge is the maximum age of the state for a stale read. Default: 10 s. A negative value
	// disables stale reads.
	StaleAge time.Duration
}

const (
	defaultLoginRate = 100 // per second
	defaultRequests  = 1024
	defaultWaiting   = 16384
	defaultWait      = 2 * time.Second
	defaultMemory    = 1 << 30
	defaultBodyBytes = 256 << 20
	defaultStaleAge  = 10 * time.Second
	// Compiled policies may use 1/aclCacheShare of the memory, up to maxACLCache.
	aclCacheShare = 16
	maxACLCache   = 256 << 20

	// Requests that wait for another system may use 1/waitMemoryShare of the memory.
	waitMemoryShare = 2

	// maxConcurrentPages limits the pages of the web interface that are built at once. Each one
	// holds the responses of several calls, and its HTML.
	maxConcurrentPages = 64

	// maxConcurrentLists limits concurrent responses that grow with the number of tokens.
	maxConcurrentLists = 4
	// maxWaitingDryRuns is small, because a waiting dry run holds a request slot.
	maxWaitingDryRuns = 64
	// maxListWait is the queue timeout for large lists and dry runs, which take longer than other
	// requests.
	maxListWait = 10 * time.Second
)

func (l *Limits) validate() error {
	if l.Requests < 0 || l.Waiting < 0 || l.Wait < 0 || l.BodyBytes < 0 || l.Memory < 0 {
		return errors.New("request limits cannot be negative")
	}
	if l.BodyBytes != 0 && l.BodyBytes < field.MaxBody {
		return fmt.Errorf("max_body_memory = %d is below the maximum size of a body, %d bytes",
			l.BodyBytes, field.MaxBody)
	}
	l.Requests = cmp.Or(l.Requests, defaultRequests)
	l.Waiting = cmp.Or(l.Waiting, defaultWaiting)
	l.Wait = cmp.Or(l.Wait, defaultWait)
	l.Memory = cmp.Or(l.Memory, defaultMemory)
	l.BodyBytes = cmp.Or(l.BodyBytes, min(max(l.Memory/4, field.MaxBody), defaultBodyBytes))
	l.StaleAge = cmp.Or(l.StaleAge, defaultStaleAge)
	return nil
}

// limits holds the limiters that enforce Limits.
type limits struct {
	requestSlots    *limit.Concurrency // authenticated requests
	loginSlots      *limit.Concurrency // separate, so that slow logins block no other request
	quickLoginSlots *limit.Concurrency // logins that check a generated secret; slow ones must not block them
	publicPathSlots *limit.Concurrency // paths of engines that need no token
	scheduler       *limit.Scheduler
	listSlots       *limit.SharedSlots // responses that grow with the number of tokens
	dryRunSlots     *limit.SharedSlots
	pageSlots       *limit.Concurrency // pages of the web interface with a valid token
	pageShares      *limit.SharedSlots // divides pageSlots among the holders of tokens
	publicPageSlots *limit.Concurrency
	bodyMemory      *limit.BodyMemory
	loginRates      *limit.Rate
	countAllLogins  bool // correct and cheap logins count against loginRates too
}

func newLimits(l Limits) limits {
	pages := min(l.Requests, maxConcurrentPages)
	return limits{
		requestSlots:    limit.NewConcurrency(l.Requests, l.Waiting, l.Wait),
		loginSlots:      limit.NewConcurrency(l.Requests, l.Waiting, l.Wait),
		quickLoginSlots: limit.NewConcurrency(l.Requests, l.Waiting, l.Wait),
		publicPathSlots: limit.NewConcurrency(l.Requests, l.Waiting, l.Wait),
		scheduler:       limit.NewScheduler(runtime.GOMAXPROCS(0), limit.NewSystemClock()),
		listSlots:       limit.NewSharedSlots(maxConcurrentLists, 2*maxConcurrentLists, l.Waiting, maxListWait),
		dryRunSlots:     limit.NewSharedSlots(1, 2, maxWaitingDryRuns, maxListWait),
		pageSlots:       limit.NewConcurrency(pages, l.Waiting, l.Wait),
		pageShares:      limit.NewSharedSlots(max(1, pages*3/4), pages, l.Waiting, l.Wait),
		publicPageSlots: limit.NewConcurrency(pages, l.Waiting, l.Wait),
		bodyMemory:      limit.NewBodyMemory(l.BodyBytes),
		loginRates:      limit.NewRate(cmp.Or(l.LoginRate, defaultLoginRate)),
		countAllLogins:  l.LoginRate != 0,
	}
}

// acquireSlot waits until the request may run. The slots also bound the work of the gates, so a
// slot is the only resource that a request holds before it is admitted. A slot does not cover
// reading the body or writing the response, so a slow client occupies none.
func (p *pipeline) acquireSlot(slots *limit.Concurrency) error {
	err := slots.Acquire(p.rq.ClientCtx(), p.rq.Input.HTTP.RemoteAddr)
	if err == nil {
		p.slot = slots
	}
	return err
}

// LeaveSlot implements request.Runner.
func (p *pipeline) LeaveSlot() {
	p.rq.Memory().ReleaseGroups()
	if p.slot != nil {
		p.slot.Release()
		p.slot = nil
	}
}

func (p *pipeline) releaseListSlot() {
	if p.listSlot != nil {
		p.listSlot()
		p.listSlot = nil
	}
}
