package pluginhost

import (
	"cmp"
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/mount"
)

// Cluster is the node that a Host runs on. Its methods are safe for concurrent use, and time out on their own.
type Cluster interface {
	ID() string
	// PeerIDs returns the other members.
	PeerIDs() []string
	IsVoter() bool
	// View runs f under the state machine's read lock. f must not block or retain m.
	View(f func(m *fsm.Machine))
	Propose(ctx context.Context, c fsm.Command) (fsm.Result, error)
	Barrier(ctx context.Context) error
	WaitIndex(ctx context.Context, index uint64) error
	// CheckServing returns an error if the cluster is a standby, or may have been replaced by one.
	CheckServing(ctx context.Context) error
	// CallPluginHost passes a message to Host.Serve of another member. An error with the code fsm.Unavailable
	// guarantees that Serve has not run.
	CallPluginHost(ctx context.Context, node string, message []byte) ([]byte, error)
}

// Config holds the dependencies of a Host. All exported fields but CallTimeout are required.
type Config struct {
	Cluster Cluster
	Runner  *plugin.Runner
	Sealer  engine.Sealer
	Logger  hclog.Logger
	Rand    io.Reader
	// LeaseTTLs returns the TTLs of a mount, with the system's defaults and limits.
	LeaseTTLs func(mt *mount.Mount) (defaultTTL, maxTTL time.Duration)
	// CallTimeout is the time of a plugin for a revocation, and for a call without a deadline. Zero means 90 seconds.
	CallTimeout time.Duration

	// Only tests replace time.Now and gracePeriod.
	rollbackClock func() time.Time
	grace         func() time.Duration
}

// Host owns some mounts, and forwards the calls of the others. It is safe for concurrent use.
type Host struct {
	cfg   Config
	ctx   context.Context // ends with Close
	close context.CancelFunc
	tasks sync.WaitGroup
	// confirmed is the start of the last read barrier or claim that has succeeded.
	confirmed atomic.Pointer[time.Time]
	// pinged is the leader's log index in the last ping that has passed a read barrier.
	pinged atomic.Uint64

	mu          sync.Mutex
	supervisors map[string]*supervisor // by the UUID of the mount
}

// pollInterval is the time between two looks at the state. A call does not wait for the next one.
const pollInterval = time.Second

// Start returns a running Host.
func Start(cfg Config) *Host {
	if cfg.rollbackClock == nil {
		cfg.rollbackClock = time.Now
	}
	if cfg.grace == nil {
		cfg.grace = func() time.Duration { return gracePeriod }
	}
	cfg.CallTimeout = cmp.Or(cfg.CallTimeout, defaultCallTimeout)
	h := &Host{cfg: cfg, supervisors: map[string]*supervisor{}}
	h.ctx, h.close = context.WithCancel(context.Background())
	h.confirmed.Store(new(time.Time))
	h.tasks.Go(func() {
		for pause(h.ctx, engine.UntilTick(pollInterval)) {
			for _, mt := range h.mounts() {
				h.supervisorOf(mt.UUID)
			}
		}
	})
	return h
}

// Close lets the running calls finish, stops the plugins and releases their mounts. The node must still be open.
func (h *Host) Close() {
	h.mu.Lock()
	h.close()
	h.mu.Unlock()
	h.tasks.Wait()
}

// mounts returns the enabled and disabled mounts of plugins, or none while the catalog is empty.
func (h *Host) mounts() (found []mount.Mount) {
	var enabled func() []mount.Mount
	var all []mount.Mount
	h.cfg.Cluster.View(func(m *fsm.Machine) {
		if v := m.View(); v.Plugins() != (catalog.Table{}) {
			enabled, all = v.MountTable().ByPath().Values, v.MountTable().Disabled()
		}
	})
	if enabled == nil {
		return nil
	}
	for _, mt := range append(all, enabled()...) {
		if mt.Type == mount.PluginType {
			found = append(found, mt)
		}
	}
	return found
}

// supervisorOf returns the supervisor of a mount, and starts it if necessary. That of a closed Host does not run.
func (h *Host) supervisorOf(uuid string) *supervisor {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.supervisors[uuid]
	if s != nil {
		return s
	}
	s = &supervisor{host: h, uuid: uuid, wakeUp: make(chan struct{}, 1)}
	if h.ctx.Err() == nil {
		h.supervisors[uuid] = s
		h.tasks.Go(func() {
			s.run()
			h.mu.Lock()
			defer h.mu.Unlock()
			delete(h.supervisors, uuid)
		})
	}
	return s
}

// freshness is the time for which a read barrier shows that the replica knows the present owners. A request needs
// no such bound, because it brings the index of its admission. It stops the timers of a plugin that is cut off.
const freshness = 250 * time.Millisecond

// confirm passes a read barrier, unless one has begun just now.
func (h *Host) confirm(ctx context.Context) error {
	begun := time.Now()
	if begun.Sub(*h.confirmed.Load()) < freshness {
		return nil
	}
	if err := h.cfg.Cluster.Barrier(ctx); err != nil {
		return err
	}
	h.confirmed.Store(&begun)
	return nil
}

// retryInterval is the pause before a proposal or an undelivered call is tried again.
const retryInterval = 25 * time.Millisecond

// proposeUntilDone repeats an idempotent command until it has a result, or ctx ends. repeated reports that an
// earlier copy may still be applied.
func (h *Host) proposeUntilDone(ctx context.Context, c fsm.Command) (r fsm.Result, repeated bool, err error) {
	for {
		r, err = h.cfg.Cluster.Propose(ctx, c)
		repeated = repeated || hasCode(err, fsm.OutcomeUnknown)
		if err == nil || hasCode(err, fsm.Invalid) || !pause(ctx, 4*retryInterval) {
			return r, repeated, err
		}
	}
}

// pause waits for d, and returns false if ctx has ended first.
func pause(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}
