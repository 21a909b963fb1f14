package server

import (
	"context"
	"crypto/rand"
	"maps"
	"sync"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/engine/adoption"
	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/engine/notifier"
	"github.com/tokengrove/grove/engine/periodic"
	"github.com/tokengrove/grove/engine/revoker"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/request"
)

// leaderTasks returns the work that the leader does outside the cluster: revoking the credentials
// of ended leases, running periodic tasks and sending expiry notices.
func (in *instance) leaderTasks(api *httpapi.Config) func(context.Context, *cluster.Node) {
	log := func(string, ...any) {}
	if api.Logger != nil {
		log = func(text string, args ...any) { api.Logger.Warn(text, args...) }
	}
	secrets, leaseless, outside := api.Engines.Secrets, api.Engines.Leaseless, api.Engines.Outside
	var once sync.Once
	var revocations *revoker.Worker
	var periodicTasks *periodic.Worker
	return func(ctx context.Context, n *cluster.Node) {
		select {
		case <-in.apiReady: // a node can lead before it has its API, which owns the scheduler
		case <-ctx.Done():
			return
		}
		schedule := in.api.ScheduleBackground
		once.Do(func() {
			sealer := n.Keys() // the same keys that API requests use
			revoking := maps.Clone(secrets)
			revoking[mount.PluginType] = in.pluginHost.LeaseEngine()
			revocations = revoker.New(revoker.Config{
				Engines: revoking, Sealer: sealer, Outside: outside, Log: log, Now: n.Now, Rand: rand.Reader,
			})
			periodicTasks = periodic.New(periodic.Config{
				Engines: secrets, Leaseless: leaseless, Sealer: sealer, Log: log, Now: n.Now, Rand: rand.Reader,
				Schedule: schedule, BeginWork: in.api.BeginBackgroundWork, Outside: outside,
			})
		})
		state := request.NewCluster(n, nil)
		var tasks sync.WaitGroup
		tasks.Go(func() { revocations.Run(ctx, n) })
		tasks.Go(func() { in.pluginHost.WatchOwners(ctx) })
		tasks.Go(func() {
			notifier.Run(ctx, notifier.Config{
				Store: n, Sealer: n.Keys(), Audit: in.auditBroker, Log: log, Now: n.Now, Vouched: state.Vouched,
				Events: in.events, Outside: outside,
			})
		})
		checker := &adoption.Checker{Store: state, Keys: n.Keys(), Log: log, Now: n.Now}
		tasks.Go(func() { checker.Run(ctx) })
		rotator := &idtoken.Rotator{Store: n, Sealer: n.Keys(), Log: log, Now: n.Now, Schedule: schedule}
		tasks.Go(func() { rotator.Run(ctx) })
		tasks.Go(func() { in.api.FinishEndings(ctx) })
		tasks.Go(func() { in.declarations.run(ctx, n) })
		periodicTasks.Run(ctx, n)
		tasks.Wait()
	}
}
