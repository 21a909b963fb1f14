package load

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// locksPath is the path of the locks. The name of a lock is its ID.
const locksPath = "sys/grove/locks/"

var coverages = []history.Coverage{history.TokenOnly, history.DescendantsOnly, history.WholeTree}

// lock locks s, its descendants, or both. The caller must call unlock, whatever the outcome was.
func (c *client) lock(s *poolToken) (unlock func()) {
	id := c.lastID.Add(1)
	o := history.Operation{
		Client: c.index, Kind: history.Lock, Token: s.number,
		Request: history.Request{ID: id, Coverage: coverages[c.rand.IntN(len(coverages))]},
	}
	body := map[string]any{"filter": fmt.Sprintf(`meta.token == "%d"`, s.number), "reason": "chaos"}
	switch o.Request.Coverage {
	case history.DescendantsOnly:
		body["filter"] = fmt.Sprintf("ancestor == %q", s.accessor)
	case history.TokenOnly:
		body["descendants"] = false
	}
	c.heldLocks.Store(id, true)
	r := c.moveOnFailure(c.home,
		c.record(o, request{method: "POST", path: fmt.Sprint(locksPath, id), token: c.cfg.Root, body: body}, c.home))
	return func() {
		if r.outcome == history.Applied || r.outcome == history.Unknown {
			c.unlock(id)
		}
		c.heldLocks.Delete(id)
	}
}

// unlock deletes a lock. It repeats the request until the lock is certainly gone.
func (c *client) unlock(id uint64) {
	o := history.Operation{Client: c.index, Kind: history.Unlock, Request: history.Request{ID: id}}
	for begin := time.Now(); time.Since(begin) < retryTimeout; time.Sleep(retryPause) {
		r := c.moveOnFailure(c.home,
			c.record(o, request{method: "DELETE", path: fmt.Sprint(locksPath, id), token: c.cfg.Root}, c.home))
		if r.outcome == history.Applied || r.answer.Status == http.StatusNotFound {
			return
		}
	}
}

// deleteAbandonedLocks deletes the locks that no client holds: those that a restore has brought
// back, and those whose creation took effect late.
func (c *client) deleteAbandonedLocks(ctx context.Context) {
	c.gate.RLock()
	r := c.transport.send(ctx, c.home, request{method: "LIST", path: locksPath, token: c.cfg.Root})
	c.gate.RUnlock()
	for _, name := range r.body.Data.Keys {
		id, err := strconv.ParseUint(name, 10, 64)
		if _, held := c.heldLocks.Load(id); err == nil && !held {
			c.unlock(id)
		}
	}
}

// lockBriefly locks a token that other clients use, and uses its subtree right after the lock and
// after its removal.
func (c *client) lockBriefly(s *poolToken) {
	unlock := c.lock(s)
	for range 3 {
		c.useSomehow(c.pool.descendant(s, c.rand))
	}
	unlock()
	c.useSomehow(c.pool.descendant(s, c.rand))
}

// useSomehow sends one of the requests that a lock refuses, to any node.
func (c *client) useSomehow(s *poolToken) {
	switch n := c.rand.IntN(6); {
	case n == 0 && s.uses == 0 && !c.pool.isFull(s.tree):
		c.createChild(s, c.anyNode())
	case n == 1:
		c.renew(s, c.anyNode())
	case n == 2:
		c.passGateway(s)
	case n == 3:
		c.useStale(s, c.anyNode())
	default:
		c.use(s, c.anyNode())
	}
}

// createFamily creates a private tree with some descendants. It returns nil if that fails.
func (c *client) createFamily() *poolToken {
	root := c.createPrivateTree()
	for i := 0; root != nil && i < 5; i++ {
		if parent := c.pool.descendant(root, c.rand); parent.uses == 0 {
			c.createChild(parent, c.home)
		}
	}
	return root
}

// holdLocks keeps one tree after the other locked for several seconds, until ctx ends. These locks
// last through faults, snapshots and idle phases.
func (c *client) holdLocks(ctx context.Context) {
	const pause = 50 * time.Millisecond
	for ; ctx.Err() == nil; c.rest(ctx, pause) {
		root := c.createFamily()
		if root == nil {
			continue
		}
		unlock := c.lock(root)
		for n := 20 + c.rand.IntN(100); n > 0 && ctx.Err() == nil; n-- {
			c.useSomehow(c.pool.descendant(root, c.rand))
			c.rest(ctx, pause)
		}
		unlock()
		for range 5 {
			c.useSomehow(c.pool.descendant(root, c.rand))
		}
		c.revoke(root)
	}
}
