package cluster

import (
	"context"
	"sync"
	"time"
)

// backgroundJoin holds the one join request that a node repeats for an operator.
type backgroundJoin struct {
	mu     sync.Mutex
	cancel context.CancelFunc // nil before the first request
}

// replace ends the previous request.
func (b *backgroundJoin) replace(cancel context.CancelFunc) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.cancel != nil {
		b.cancel()
	}
	b.cancel = cancel
}

// RetryJoin repeats Join in the background until the node is in a cluster, or until the next call.
// It keeps the values of ctx, but not its deadline.
func (n *Node) RetryJoin(ctx context.Context, api, token string, nonVoter bool) {
	values := context.WithoutCancel(ctx)
	ctx, cancel := context.WithCancel(n.tasks.Context())
	n.joiner.background.replace(cancel)
	n.tasks.Go(func() {
		defer cancel()
		for last := ""; ; {
			select {
			case <-time.After(offerInterval):
			case <-ctx.Done():
				return
			}
			err := n.Join(valueContext{ctx, values}, api, token, nonVoter)
			if n.raft.Get() != nil {
				return
			}
			if err != nil && err.Error() != last {
				last = err.Error()
				n.cfg.Logger.Info("looking for a cluster", "error", err)
			}
		}
	})
}

// valueContext adds the values of an earlier request to a context. They hold the TLS settings for
// Config.Join.HTTP.
type valueContext struct {
	context.Context
	values context.Context
}

// Value implements context.Context.
func (c valueContext) Value(key any) any {
	if v := c.values.Value(key); v != nil {
		return v
	}
	return c.Context.Value(key)
}
