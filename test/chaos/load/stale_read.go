package load

import (
	"context"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
	"github.com/tokengrove/grove/test/chaos/target"
)

// A canary is a token that lives for several seconds, long enough to be in the snapshots of all
// nodes. Each node is asked again and again for the canary whose revocation has just become older
// than max_stale_age. A node that answers from an older state accepts that token.
const (
	canaryInterval = 500 * time.Millisecond
	// maxCanaries is the number of live canaries of a client. It determines their lifetime.
	maxCanaries = 40
	// canaryReadInterval is the time between two reads at a node. A read does not wait for the
	// previous one, which may be blocked until the node has caught up.
	canaryReadInterval = 25 * time.Millisecond
	// maxCanaryReads limits the reads that wait for a node.
	maxCanaryReads = 256
)

const consistencyHeader = "X-Grove-Consistency"

// staleUse returns a lookup-self that accepts a stale answer.
func staleUse(s *poolToken) request {
	return request{
		method: "GET", path: "auth/token/lookup-self", token: s.id,
		header: http.Header{consistencyHeader: {"stale"}},
	}
}

func (c *client) useStale(s *poolToken, node int) {
	c.moveOnFailure(node, c.record(c.op(history.StaleUse, s), staleUse(s), node))
}

// revokedCanaries holds the canaries that were revoked lately, in the order of their revocation.
type revokedCanaries struct {
	mu    sync.Mutex
	queue []revokedCanary
}

type revokedCanary struct {
	token *poolToken
	at    time.Time // after the acknowledgment
}

func (r *revokedCanaries) add(s *poolToken) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queue = append(r.queue, revokedCanary{s, time.Now()})
}

// latestOverdue returns the last canary that no stale read may accept any more, or nil.
func (r *revokedCanaries) latestOverdue() *poolToken {
	r.mu.Lock()
	defer r.mu.Unlock()
	overdue := func(i int) bool { return i < len(r.queue) && time.Since(r.queue[i].at) > target.StaleAge }
	for overdue(1) {
		r.queue = r.queue[1:]
	}
	if !overdue(0) {
		return nil
	}
	return r.queue[0].token
}

// revokeCanaries creates and revokes canaries until ctx ends. At first it revokes only half as many
// as it creates, so that their lifetime grows.
func (c *client) revokeCanaries(ctx context.Context, revoked *revokedCanaries) {
	var live []*poolToken
	for round := 1; ctx.Err() == nil; round++ {
		if s := c.createPrivateTree(); s != nil {
			live = append(live, s)
		}
		if len(live) > maxCanaries || len(live) > 0 && round%2 == 0 {
			if c.revoke(live[0]).outcome == history.Applied {
				revoked.add(live[0])
				c.useStale(live[0], c.anyNode()) // may succeed
			}
			live = live[1:]
		}
		c.rest(ctx, canaryInterval)
	}
}

// readCanaries sends stale reads of revoked canaries to a node until ctx ends.
func (l *Load) readCanaries(ctx context.Context, node int, revoked *revokedCanaries) {
	var running sync.WaitGroup
	defer running.Wait()
	waiting := make(task.Semaphore, maxCanaryReads)
	for ; ctx.Err() == nil; l.rest(ctx, canaryReadInterval) {
		l.awaitActivity()
		if s := revoked.latestOverdue(); s != nil && waiting.TryAcquire() {
			running.Go(func() {
				defer waiting.Release()
				if l.cfg.Nodes[node].LocalURL != "" && rand.IntN(2) == 0 {
					l.useLocally(s, node)
					return
				}
				l.record(history.Operation{Kind: history.StaleUse, Token: s.number, By: s.number}, staleUse(s), node)
			})
		}
	}
}
