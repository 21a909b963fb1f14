package load

import (
	"context"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
)

// A local listener has stale_reads = true. Its clients send no header that asks for a stale read.

// A counter is a secret whose versions show the age of a node's state.
const (
	counterPath          = secretMount + "/data/counter"
	counterWriteInterval = 100 * time.Millisecond
	counterReadInterval  = 50 * time.Millisecond
)

// maxRevocationPause exceeds the round trip of the distant node.
const maxRevocationPause = 100 * time.Millisecond

// eitherListener lists the kinds whose rules are the same at a local listener as at an ordinary one.
var eitherListener = []history.Kind{
	history.StaleUse, history.StaleEntityUse, history.Create, history.Renew, history.Revoke, history.RevokePrefix,
	history.Lock, history.Unlock, history.WriteSecret, history.Login, history.DisableEntity, history.SpendBudget,
	history.QuotaLogin, history.IssueItem, history.EndItem, history.WriteCounter,
}

// chooseListener sends half of the operations that suit a local listener to that of their node, if it has one.
func (l *Load) chooseListener(o *history.Operation, a *request, node int) {
	suits := a.charged || slices.Contains(eitherListener, o.Kind)
	a.local = l.cfg.Nodes[node].LocalURL != "" && (a.local || suits && rand.IntN(2) == 0)
	o.Request.Local = a.local
}

// useLocally presents an unlimited token to a node's local listener, in a lookup or in an uncharged check.
func (l *Load) useLocally(s *poolToken, node int) {
	a := lookupSelf(s.id)
	if a.local = true; rand.IntN(2) == 0 {
		a.path = "sys/grove/authorize?path=app/chaos/orders&capability=read"
	}
	l.record(history.Operation{Kind: history.StaleUse, Token: s.number, By: s.number}, a, node)
}

// followOwnWrites creates tokens at any node, and revokes them through the node with the local listener. It
// presents each one there right after both answers, until ctx ends.
func (c *client) followOwnWrites(ctx context.Context, node int) {
	for ; ctx.Err() == nil; c.rest(ctx, canaryInterval/2) {
		c.home = c.anyNode()
		if s := c.createPrivateTree(); s != nil {
			c.useLocally(s, node)
			c.home = node
			c.revoke(s)
			c.useLocally(s, node)
		}
	}
}

// outrunReplication revokes tokens at any node, and at once presents each to the ordinary listener of a distant node,
// until ctx ends. The revocation is then still on its way, and so are read indexes from before it.
func (c *client) outrunReplication(ctx context.Context, node int) {
	for ; ctx.Err() == nil; c.rest(ctx, canaryInterval/4) {
		c.home = c.anyNode()
		if s := c.createPrivateTree(); s != nil {
			c.use(s, node)
			// The use ends with a read index. Without a pause, the revocation would reach the leader before the
			// request for the next one.
			task.Sleep(ctx, time.Duration(c.rand.Int64N(int64(maxRevocationPause))))
			c.revoke(s)
			c.use(s, node)
		}
	}
}

func (l *Load) readCounter(node int) {
	a := request{method: "GET", path: counterPath, token: l.cfg.Root, local: true}
	l.record(history.Operation{Kind: history.ReadCounter}, a, node)
}

// writeCounter writes versions of the counter until ctx ends. With local, it writes through the node with the local
// listener, and reads there at once.
func (c *client) writeCounter(ctx context.Context, node int, local bool) {
	a := request{method: "POST", path: counterPath, token: c.cfg.Root, body: map[string]any{"data": map[string]string{}}}
	for ; ctx.Err() == nil; c.rest(ctx, counterWriteInterval) {
		if local {
			c.home = node
		} else if c.home == node { // its writes must go on while that node is cut off
			c.home = 0
		}
		r := c.moveOnFailure(c.home, c.record(history.Operation{Client: c.index, Kind: history.WriteCounter}, a, c.home))
		if local && r.answer.Status == http.StatusOK {
			c.readCounter(node)
		}
	}
}

// watchCounter reads the counter at a local listener until ctx ends. A read does not wait for the previous one.
func (l *Load) watchCounter(ctx context.Context, node int) {
	var running sync.WaitGroup
	defer running.Wait()
	waiting := make(task.Semaphore, maxCanaryReads)
	for ; ctx.Err() == nil; l.rest(ctx, counterReadInterval) {
		l.awaitActivity()
		if waiting.TryAcquire() {
			running.Go(func() {
				defer waiting.Release()
				l.readCounter(node)
			})
		}
	}
}
