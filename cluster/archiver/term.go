package archiver

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// stepInterval is how often the leader ships its log, or looks for new objects.
const stepInterval = time.Second

// term is the work of one leadership.
type term struct {
	svc *Service
	ctx context.Context // ends with the leadership

	// turn guards the next three fields. At most one of shipper and follower exists.
	turn     task.Semaphore
	config   fsm.ArchiveConfig // for which they were made
	shipper  *shipper
	follower *follower

	restored     atomic.Pointer[restoredState]
	cancelStep   atomic.Pointer[context.CancelFunc] // ends the regular step that runs; nil before the first
	stepWanted   chan stepRequest                   // starts a regular step
	claimWasLost atomic.Bool                        // makes the shipper look for further losses
	claimFailure atomic.Pointer[error]              // of the last attempt to store a missing claim
	expected     atomic.Pointer[expectation]        // nil until the cluster expects a standby

	mu       sync.Mutex
	status   fsm.ArchiveStatus // without the lag
	caughtUp time.Time
}

// stepRequest is a call of CatchUp.
type stepRequest struct {
	root token.Hash
	done chan error // has room for the result
}

// restoredState is the state that this leader is restoring.
type restoredState struct {
	image      *fsm.Frozen
	at         token.Instant
	firstEntry uint64   // the index of the first log entry after it
	sealKey    seal.Key // of the cluster at that time
}

// Lead ships or follows until ctx, the leadership, ends.
func (s *Service) Lead(ctx context.Context) {
	t := &term{svc: s, ctx: ctx, turn: make(task.Semaphore, 1), stepWanted: make(chan stepRequest), caughtUp: time.Now()}
	s.term.Store(t)
	defer s.term.CompareAndSwap(t, nil)
	var keeper sync.WaitGroup
	defer keeper.Wait()
	keeper.Go(t.keepClaim)
	for ask := (stepRequest{done: make(chan error, 1)}); ctx.Err() == nil; ask = t.awaitStep() {
		if err := s.recordImportedKey(ctx); err != nil && ctx.Err() == nil {
			s.cfg.Logger.Warn("failed to record that the seal key comes from the configuration, will retry", "error", err)
		}
		stepCtx, cancel := context.WithCancel(ctx)
		t.cancelStep.Store(&cancel)
		ask.done <- t.exclusively(stepCtx, func(ctx context.Context) error {
			if err := t.step(ctx); t.follower == nil { // the status and the log have the error
				return err
			} else if t.follower.outdated != nil {
				return t.follower.outdated
			}
			return t.follower.checkUnlocked(ask.root)
		})
		cancel()
	}
	t.turn <- struct{}{}
	t.reset(fsm.ArchiveConfig{})
}

// awaitStep returns when the next regular step is due. The result takes its outcome.
func (t *term) awaitStep() stepRequest {
	select {
	case ask := <-t.stepWanted:
		return ask
	case <-task.Tick(stepInterval):
	case <-t.ctx.Done():
	}
	return stepRequest{done: make(chan error, 1)}
}

// exclusively runs f with the shipper or the follower of the present configuration.
func (t *term) exclusively(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(t.ctx, cancel)()
	select {
	case t.turn <- struct{}{}:
		defer t.turn.Release()
	case <-ctx.Done():
		return rpc.ErrBusy
	}
	c := t.svc.config()
	if !c.Location.SamePlace(t.config.Location) || c.Role.Follows() != t.config.Role.Follows() {
		t.reset(c)
	}
	t.config = c
	return f(ctx)
}

func (t *term) reset(c fsm.ArchiveConfig) {
	if t.shipper != nil {
		t.shipper.close()
	}
	if t.follower != nil {
		t.follower.close()
	}
	t.shipper, t.follower = nil, nil
	t.claimFailure.Store(nil)
	if c.Role.Follows() {
		t.follower = &follower{svc: t.svc}
	} else if c.Enabled() {
		t.shipper = newShipper(t)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.status, t.caughtUp = fsm.ArchiveStatus{}, time.Now()
}

// step ships or replays all that there is, and records the outcome.
func (t *term) step(ctx context.Context) (err error) {
	ctx, cancel := t.svc.untilMoved(ctx, t.config.Location)
	defer cancel()
	var st fsm.ArchiveStatus
	begin, applied := time.Now(), t.svc.cfg.Replica.Applied()
	t.dropUselessRestore()
	switch {
	case t.shipper != nil:
		err = t.shipper.step(ctx, t.config)
		st = t.shipper.status()
		if failure := t.claimFailure.Load(); err != nil {
			t.claimFailure.Store(nil) // it may be of the same outage
		} else if failure != nil && *failure != nil {
			st.Error = fmt.Sprintf("storing the timeline marker of this cluster: %v", *failure)
		}
	case t.follower != nil:
		err = t.follower.step(ctx, t.config)
		st = t.follower.status()
	default:
		t.restored.Store(nil)
		return ErrDisabled
	}
	if ctx.Err() != nil {
		return err
	} else if err != nil {
		st.Error = err.Error()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if st.Error != "" && t.status.Error == "" {
		t.svc.cfg.Logger.Error("failed to write or read the archive, will retry", "error", st.Error)
	} else if st.Error == "" && t.status.Error != "" {
		t.svc.cfg.Logger.Info("the archive works again")
	}
	if t.status = st; err == nil || t.shipper != nil && st.Last.Index == applied {
		t.caughtUp = begin
	} else if t.follower != nil && !t.follower.hasReadStore && st.Last.At != 0 {
		t.caughtUp = st.Last.At.Time() // a restart does not make the state younger
	}
	return err
}

// dropUselessRestore frees the restored state, a second copy in memory, when the archive has it although its
// upload has reported an error, or when the log has lost the entries that follow it.
func (t *term) dropUselessRestore() {
	r := t.restored.Load()
	if r == nil || r.image == nil || t.shipper == nil {
		return
	}
	first, _ := t.svc.cfg.Raft.Store().FirstIndex() // 0 after an error
	if first > r.firstEntry || t.shipper.end.Cluster == t.svc.clusterID() &&
		t.shipper.end.StoreEpoch == r.image.LastRestore().StoreEpoch {
		t.restored.CompareAndSwap(r, nil)
	}
}

// Status returns the progress of this node. Unless the node leads, that is only its copy of the archive.
func (s *Service) Status() fsm.ArchiveStatus {
	st := s.leaderStatus()
	if c := s.config(); c.Role.Follows() {
		st.Site = new(*cmp.Or(st.Site, new(fsm.StandbySite)))
		st.Site.Copies = []fsm.StandbyCopy{s.localCopy(c)}
	} else {
		st.Site = nil
	}
	return st
}

func (s *Service) leaderStatus() fsm.ArchiveStatus {
	t := s.term.Load()
	if t == nil {
		return fsm.ArchiveStatus{}
	}
	c, applied := s.config(), s.cfg.Replica.Applied()
	t.mu.Lock()
	defer t.mu.Unlock()
	st := t.status
	st.Node = s.cfg.Raft.ID()
	if c.Enabled() && (c.Role.Follows() || st.Last.Index != applied) {
		st.Lag = max(0, time.Since(t.caughtUp))
	}
	if c.Enabled() && !c.Role.Follows() && st.Last.Index != 0 {
		st.LagEntries = applied - min(applied, st.Last.Index)
	}
	return st
}

// NoteRestore offers the state that this leader is about to restore as the base of the next timeline.
// Without it, that timeline would begin some entries later. A nil image withdraws the offer.
func (s *Service) NoteRestore(image *fsm.Frozen, at token.Instant, firstEntry uint64) {
	if t := s.term.Load(); t != nil {
		o, _ := s.cfg.Openers() // without the key, the shipper fails and says so
		t.restored.Store(&restoredState{image, at, firstEntry, o.Key})
	}
}
