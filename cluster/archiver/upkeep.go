package archiver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// A base is due before its interval when the log since the last one has minBaseBytes, and baseFactor
	// times the size of that base. This bounds both the time of a replay and the share of the bases.
	minBaseBytes = 256 << 20
	baseFactor   = 4
	// retryInterval is the pause after a base or a pruning has failed.
	retryInterval = time.Minute
	// maxPruneInterval is the longest time between two prunings.
	maxPruneInterval = time.Hour
	// scrubInterval is the pause between two searches for damage.
	scrubInterval = 30 * time.Second
)

// upkeep uploads bases, and scrubs and prunes the archive in the background, so that the log keeps flowing.
type upkeep struct {
	began   time.Time // has a monotonic reading
	beganAt token.Instant

	svc     *Service
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	shipped int64 // bytes of entries since the last base; only the shipper uses it

	scrubber *archive.Scrubber
	// damagedSpan is the archive.Position.Span whose end a scrub could not reach, or 0.
	damagedSpan atomic.Uint64

	mu                 sync.Mutex
	base, prune, scrub job
	baseSize           int64
}

// job is the last run of a background task.
type job struct {
	running bool
	done    chan struct{} // closed when a running job has ended
	ended   time.Time
	err     error
}

func newUpkeep(t *term) *upkeep {
	u := &upkeep{svc: t.svc, scrubber: archive.NewScrubber(t.svc.cfg.Now)}
	u.beganAt, u.began = token.InstantOf(t.svc.cfg.Now()), time.Now()
	u.ctx, u.cancel = context.WithCancel(t.ctx)
	return u
}

func (u *upkeep) close() {
	u.cancel()
	u.running.Wait()
}

// failure returns the error of a task whose last run has failed, or "".
func (u *upkeep) failure() string {
	u.mu.Lock()
	defer u.mu.Unlock()
	if err := cmp.Or(u.base.err, u.prune.err); err != nil {
		return err.Error()
	}
	return ""
}

// start runs a task. The caller holds u.mu.
func (u *upkeep) start(j *job, action string, run func() error) {
	done := make(chan struct{})
	j.running, j.done = true, done
	u.running.Go(func() {
		defer close(done)
		err := run()
		if err != nil {
			err = fmt.Errorf("%s: %w", action, err)
		}
		u.mu.Lock()
		defer u.mu.Unlock()
		*j = job{ended: time.Now(), err: err}
	})
}

func (u *upkeep) baseDue(intervalOver bool) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return !u.base.running && (intervalOver || u.shipped >= max(minBaseBytes, baseFactor*u.baseSize) ||
		u.base.err != nil && time.Since(u.base.ended) >= retryInterval)
}

func (u *upkeep) uploadBase(upload archive.BaseUpload) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.shipped = 0
	u.start(&u.base, "uploading a base snapshot", func() error {
		size, err := upload(u.ctx)
		u.mu.Lock()
		defer u.mu.Unlock()
		u.baseSize = size
		return err
	})
}

// awaitBase returns the outcome of the last upload of a base, when that has ended.
func (u *upkeep) awaitBase(ctx context.Context) error {
	for {
		u.mu.Lock()
		last := u.base
		u.mu.Unlock()
		if !last.running {
			return last.err
		}
		select {
		case <-last.done:
		case <-ctx.Done():
			return errors.New("the base snapshot that follows a failed drill is not stored yet")
		}
	}
}

// scrubOf returns the check of the present end of w. After damage, the next step of the shipper begins a span.
func (u *upkeep) scrubOf(w *archive.Writer) archive.Scrub {
	scrub, span := w.Scrub(u.scrubber), w.End().Span
	return func(ctx context.Context, reread bool) error {
		err := scrub(ctx, reread)
		if isDamage(err) && u.damagedSpan.Swap(span) != span {
			u.svc.cfg.Logger.Error("the store has lost or altered an object: the archive gets a gap", "error", err)
		}
		return err
	}
}

// scrubSoon makes the next scrubIfDue start a scrub.
func (u *upkeep) scrubSoon() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.scrub.ended = time.Time{}
}

// scrubIfDue leaves it to the shipper to report a store that fails.
func (u *upkeep) scrubIfDue(w *archive.Writer) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.scrub.running && time.Since(u.scrub.ended) >= scrubInterval {
		scrub := u.scrubOf(w)
		u.start(&u.scrub, "scrubbing", func() error { return scrub(u.ctx, false) })
	}
}

func (u *upkeep) pruneIfDue(a *archive.Archive, c fsm.ArchiveConfig) {
	u.mu.Lock()
	defer u.mu.Unlock()
	interval := min(c.Retention/4, maxPruneInterval)
	if u.prune.err != nil {
		interval = min(interval, retryInterval)
	}
	if u.prune.running || time.Since(u.prune.ended) < interval || u.svc.HasLostWrites() {
		return
	}
	u.start(&u.prune, "pruning", func() error { // diagnosis.CheckArchive recognizes that word
		keep, err := a.RetainedFrom(u.ctx, token.InstantOf(u.svc.cfg.Now()), c.Retention, c.BaseInterval)
		if err != nil {
			return err
		}
		if beyond := time.Since(u.began) - c.Retention; beyond >= 0 { // this node has seen the retention elapse
			keep = max(keep, u.beganAt.Add(beyond))
		}
		deleted, err := a.Prune(u.ctx, keep)
		if deleted > 0 {
			u.svc.cfg.Logger.Info("pruned the archive", "objects", deleted)
		}
		return err
	})
}
