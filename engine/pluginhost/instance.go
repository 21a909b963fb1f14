package pluginhost

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
)

const (
	// gracePeriod is the time in which the running calls may finish before their process is killed.
	gracePeriod = 15 * time.Second
	// rollbackInterval is that of Vault, whose plugins also do their periodic work in this call.
	rollbackInterval = time.Minute
)

// instance is the plugin of a mount during one epoch. Its backend restarts a process that has crashed.
type instance struct {
	host       *Host
	supervisor *supervisor
	epoch      uint64
	started    placement
	backend    *plugin.Backend
	storage    *fencedStorage

	// ctx ends after the process, and bounds the commands of the last calls.
	ctx    context.Context
	cancel context.CancelFunc
	calls  runningCalls

	stopped chan struct{} // closed after the end of the process
	cut     []string      // the calls that its end has cut; valid after that

	// Only the supervisor uses these.
	lastRollback, lastOffer time.Time
	drainBegun              time.Time // of a restore that waits for calls, which then have no second grace period

	rollingBack atomic.Bool
	// unwanted reports that no other node has taken the mount since the plugin has failed to start.
	unwanted atomic.Bool
}

func newInstance(s *supervisor, p *placement, binary plugin.Binary, epoch uint64) *instance {
	in := &instance{
		host: s.host, supervisor: s, epoch: epoch, started: *p, lastRollback: s.host.cfg.rollbackClock(),
		storage: &fencedStorage{host: s.host, mount: s.uuid, epoch: epoch, ofCopy: p.ofCopy}, stopped: make(chan struct{}),
	}
	in.ctx, in.cancel = context.WithCancel(context.Background())
	in.storage.ctx = in.ctx
	in.backend = s.host.cfg.Runner.Backend(plugin.BackendConfig{
		Binary: binary, Kind: plugin.Kind(p.registration.Type), Mount: p.mount.Path, UUID: s.uuid,
		Options: p.mount.Tuning.Options, Storage: in.storage, System: system{s, namespace.Of(p.mount.Path)},
		OnlyRevokes: p.onlyRevokes(),
	})
	return in
}

// stop ends the process after its calls, or after the grace period. No call may enter any more.
func (in *instance) stop() {
	graceEnds := cmp.Or(in.drainBegun, time.Now()).Add(in.host.cfg.grace())
	grace, cancel := context.WithDeadline(context.Background(), graceEnds)
	defer cancel()
	drained := make(chan struct{})
	go func() { in.calls.Wait(); close(drained) }()
	select {
	case <-drained:
	case <-grace.Done():
		in.cut = in.calls.names()
	}
	if len(in.cut) > 0 {
		in.host.cfg.Logger.Warn("cutting the calls that a plugin has not finished: their outcome is unknown",
			"mount", in.started.mount.Path, "calls", in.cut)
	}
	// Without a quorum, the last writes would be repeated for long.
	defer time.AfterFunc(releaseTimeout, in.cancel).Stop()
	in.backend.Close(grace)
	<-drained
	in.cancel()
}

// describe waits until the process runs and the cluster knows its special paths, and returns those.
func (in *instance) describe(ctx context.Context) (plugin.SpecialPaths, error) {
	d, err := in.backend.Start(ctx)
	in.supervisor.noteStart(&in.started, err)
	if err != nil {
		return d.Paths, err
	}
	c, uuid := in.host.cfg.Cluster, in.supervisor.uuid
	var known *fsm.PluginPaths
	c.View(func(m *fsm.Machine) { known = m.View().PluginOwner(uuid).Paths })
	if known != nil && slices.Equal(known.Sudo, d.Paths.Root) &&
		slices.Equal(known.Unauthenticated, d.Paths.Unauthenticated) {
		return d.Paths, nil
	}
	r, err := c.Propose(ctx, &fsm.DescribePlugin{
		Mount: uuid, Epoch: in.epoch, Paths: fsm.PluginPaths{Sudo: d.Paths.Root, Unauthenticated: d.Paths.Unauthenticated},
	})
	if err = cmp.Or(err, r.Err()); err != nil {
		return d.Paths, err
	}
	return d.Paths, c.WaitIndex(ctx, r.Index)
}

// rollBackIfDue lets the plugin finish or undo the changes that its write-ahead log names.
func (in *instance) rollBackIfDue() {
	now := in.host.cfg.rollbackClock()
	if now.Sub(in.lastRollback) < rollbackInterval || !in.rollingBack.CompareAndSwap(false, true) {
		return
	}
	in.lastRollback = now
	leave := in.calls.add(in.started.mount.Path, &plugin.Request{Operation: plugin.Rollback})
	go func() {
		defer leave()
		defer in.rollingBack.Store(false)
		p, log := in.supervisor.placement(), in.host.cfg.Logger
		if err := cmp.Or(in.host.cfg.Cluster.CheckServing(in.ctx), in.storage.check(in.ctx)); err != nil {
			log.Debug("skipping the rollback call of a plugin", "mount", p.mount.Path, "error", err)
			return
		}
		_, err := in.backend.Handle(in.ctx, withMount(plugin.Request{Operation: plugin.Rollback}, &p.mount))
		if r, refused := errors.AsType[*plugin.Refusal](err); err != nil && !(refused && r.Unsupported) {
			log.Warn("the periodic work of a plugin has failed", "mount", p.mount.Path, "error", err)
		}
	}()
}
