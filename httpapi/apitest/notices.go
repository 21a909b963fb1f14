package apitest

import (
	"context"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine/notifier"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/test/poll"
)

// RunNotifierUntil acts as a new leader until the state of the notice satisfies done.
func (r *AuditedServer) RunNotifierUntil(done func(n *fsm.NoticeState) bool) {
	r.Helper()
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	running.Go(func() {
		notifier.Run(ctx, notifier.Config{Store: r.Store, Sealer: r.Keys, Audit: r.Trail, Log: func(string, ...any) {},
			Now: r.Store.Now, Interval: time.Millisecond, Events: r.Store.Events,
			Vouched: request.NewCluster(r.Store, nil).Vouched})
	})
	poll.Until(r.T, "the notice reaches its state", func() bool {
		var n fsm.NoticeState
		r.Store.View(func(m *fsm.Machine) { n, _ = m.Notices().Get("n") })
		return done(&n)
	})
}
