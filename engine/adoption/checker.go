package adoption

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	checkWorkers = 8
	// retryTime is how long a check sends owed revocations before it looks at the tokens.
	retryTime = 10 * time.Second
	// finalCheckTime is how long after the end of the adoption the last check is attempted.
	finalCheckTime = 10 * time.Minute
	// An early check follows a pause of restFactor times the length of the last one, or of outagePause.
	restFactor  = 4
	outagePause = 5 * time.Second
)

var errNotChecked = errors.New("no token was checked")

var errChildrenUnchecked = errors.New("adopted tokens may outlive their parents at the old server, so replace " +
	"those that `grove migrate stop -dry-run` lists, or detach them")

// ErrIncomplete is the cause of a hold that only an operator can end.
var ErrIncomplete = errors.New("not all revocations are known, so no token with a parent is adopted: " +
	"repeat them at the old server, and release the hold; " + releaseWarning)

// Store reads the local replica, and proposes commands.
type Store interface {
	Propose(ctx context.Context, c fsm.Command) (fsm.Result, error)
	View(f func(v fsm.ClusterView))
}

// Checker compares the living adopted tokens with the old server. It runs on the leader.
type Checker struct {
	Store Store
	Keys  Opener
	Log   func(text string, args ...any)
	Now   func() time.Time
}

// Run starts a check in each check interval, until ctx ends. It starts one earlier after a revocation,
// which may have ended adopted children at the old server, when suspended tokens only wait for a check, and
// at the end of the adoption. After that end it checks only the attached tokens.
func (c *Checker) Run(ctx context.Context) {
	var started, rested token.Instant
	var followed uint64 // the revocations before the last check that has reached the old server
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(engine.UntilTick(time.Second)):
		}
		a, now := c.state()
		needed := a.Active(now) ||
			(a.Checked < a.Config.Until || a.Hold.Suspects != 0) && a.Active(now.Add(-finalCheckTime))
		arrived := a.Hold.Suspended != 0 && a.OwedCount() == 0 && a.Hold.Held == 0 && !a.Hold.Incomplete
		ended := started < a.Config.Until && !a.Active(now)
		early := (a.Hold.Revocations != followed || arrived || ended) && now >= rested
		due := now.Sub(started) >= a.Config.CheckInterval
		if !needed && due && (a.HasAttachedChildren(now) || hasFailedChildren(a)) {
			started = now
			if err := c.CheckChildren(ctx); err != nil && ctx.Err() == nil {
				c.Log("failed to check the adopted tokens at the old server", "error", err)
			}
		}
		if !needed || !early && !due {
			continue
		}
		started = now
		err := c.Check(ctx)
		_, now = c.state()
		if rested = now.Add(restFactor * now.Sub(started)); errors.Is(err, errNotChecked) {
			rested = now.Add(outagePause)
		} else {
			followed = a.Hold.Revocations
		}
		if err != nil && ctx.Err() == nil {
			c.Log("failed to check the adopted tokens at the old server", "error", err)
		}
	}
}

func (c *Checker) state() (a fsm.Adoptions, now token.Instant) {
	c.Store.View(func(v fsm.ClusterView) { a, now = v.Adoptions(), v.Now(token.InstantOf(c.Now())) })
	return a, now
}

// Check passes the revocations on, asks about every living adopted token once, and records the outcome.
// A revocation that is left is an error, but the check still counts.
func (c *Checker) Check(ctx context.Context) error {
	a, now := c.state()
	outcome := new(fsm.UpdateAdopted)
	recheck, left, err := c.check(ctx, a)
	if err == nil {
		outcome.Checked, outcome.Recheck = now, recheck
	}
	if err = errors.Join(err, left); err != nil {
		outcome.Error = describeFailure(err)
	}
	return cmp.Or(err, Propose(ctx, c.Store, outcome))
}

func describeFailure(err error) string {
	text := strings.ReplaceAll(err.Error(), "\n", "; ")
	return strings.ToValidUTF8(text[:min(len(text), fsm.MaxAdoptionError)], "")
}

// check returns the suspects that are left, why a revocation is left, and why a token was not checked.
func (c *Checker) check(ctx context.Context, a fsm.Adoptions) (r fsm.Recheck, left, err error) {
	old, err := c.connect(ctx, a.Config)
	if err != nil {
		return r, nil, err
	}
	defer old.Close()
	unsent, unswept := old.SendOwed(ctx, c.Store, c.Keys, a.Owed(), retryTime), old.Sweep(ctx, c.Store)
	if left = errors.Join(unsent, unswept); a.Hold.Incomplete {
		left = errors.Join(left, ErrIncomplete)
	}
	sent, _ := c.state()
	return a.Recheck(sent, unswept == nil), left, old.checkAll(ctx, c.Store, everyToken)
}

// CheckChildren asks about the adopted tokens that must not outlive their parents at the old server. It
// changes nothing there, and does not count as a check. The status shows a failure until the next success.
func (c *Checker) CheckChildren(ctx context.Context) error {
	a, _ := c.state()
	err := c.checkChildren(ctx, a)
	switch recorded := hasFailedChildren(a); {
	case err != nil:
		if err = fmt.Errorf("%w: %w", errChildrenUnchecked, err); !recorded {
			return errors.Join(err, Propose(ctx, c.Store, &fsm.UpdateAdopted{Error: describeFailure(err)}))
		}
	case recorded && a.Checked != 0:
		return Propose(ctx, c.Store, &fsm.UpdateAdopted{Checked: a.Checked})
	}
	return err
}

func hasFailedChildren(a fsm.Adoptions) bool {
	return strings.HasPrefix(a.LastError, errChildrenUnchecked.Error())
}

// checkChildren needs no old server once the last of these tokens has ended or is detached.
func (c *Checker) checkChildren(ctx context.Context, a fsm.Adoptions) error {
	isAttached := func(_ fsm.ClusterView, rec *token.Record) bool { return a.IsAttached(rec.Accessor) }
	var found bool
	for range living(c.Store, c.Now, isAttached) {
		found = true
		break
	}
	if !found {
		return nil
	}
	old, err := c.connect(ctx, a.Config)
	if err != nil {
		return err
	}
	defer old.Close()
	return old.checkAll(ctx, c.Store, isAttached)
}

// connect verifies Grove's token, without which the old server would seem to have lost all others.
func (c *Checker) connect(ctx context.Context, config fsm.AdoptionConfig) (*OldServer, error) {
	var awaited error
	c.Store.View(func(v fsm.ClusterView) { awaited = engine.AwaitedTakeover(v.In(namespace.Root)) })
	if awaited != nil {
		return nil, fmt.Errorf("%w: %w", errNotChecked, awaited)
	}
	old, err := Open(config, c.Keys, Clock{c.Now, c.Store})
	if err == nil {
		if _, err = old.LookupSelf(ctx); err == nil {
			return old, nil
		}
		old.Close()
	}
	return nil, fmt.Errorf("%w: %w", errNotChecked, err)
}

// selection chooses the tokens of a check.
type selection func(fsm.ClusterView, *token.Record) bool

func everyToken(fsm.ClusterView, *token.Record) bool { return true }

// living yields the selected adopted tokens that are alive.
func living(store Store, now func() time.Time, selects selection) iter.Seq[fsm.Adoption] {
	return func(yield func(fsm.Adoption) bool) {
		var a fsm.Adoptions
		store.View(func(v fsm.ClusterView) { a = v.Adoptions() })
		for e := range a.All {
			var wanted bool
			store.View(func(v fsm.ClusterView) {
				rec, alive := v.LookupAccessor(e.Accessor, v.Now(token.InstantOf(now())))
				wanted = alive && selects(v, &rec)
			})
			if wanted && !yield(e) {
				return
			}
		}
	}
}

// checkAll makes the living adopted tokens follow the old server. It continues after a token that the old
// server fails to describe, so that one damaged token does not hide the revocations of the others. It ends
// if a whole batch fails.
func (s *OldServer) checkAll(ctx context.Context, store Store, selects selection) (failure error) {
	var batch []fsm.Adoption
	for e := range living(store, s.now, selects) {
		if batch = append(batch, e); len(batch) == fsm.MaxAdoptionChanges {
			answered, err := s.checkBatch(ctx, store, batch)
			if batch, failure = batch[:0], cmp.Or(failure, err); !answered {
				return failure
			}
		}
	}
	_, err := s.checkBatch(ctx, store, batch)
	return cmp.Or(failure, err)
}

// checkBatch reports whether the old server has answered at all, and the first error.
func (s *OldServer) checkBatch(ctx context.Context, store Store, batch []fsm.Adoption) (answered bool, err error) {
	tokens, errs := make([]*Token, len(batch)), make([]error, len(batch))
	inParallel(len(batch), func(i int) { tokens[i], errs[i] = s.LookupAccessor(ctx, batch[i].Accessor) })
	var update fsm.UpdateAdopted
	for i, e := range batch {
		switch {
		case errors.Is(errs[i], ErrUnknownToken):
			update.Changes = append(update.Changes, fsm.AdoptionChange{Accessor: e.Accessor})
		case errs[i] != nil:
			err = cmp.Or(err, errs[i])
			continue
		case tokens[i].Deadline != 0 && tokens[i].Deadline.Sub(e.Deadline).Abs() > clockTolerance:
			update.Changes = append(update.Changes, fsm.AdoptionChange{
				Accessor: e.Accessor, Deadline: tokens[i].Deadline, Was: e.Deadline,
			})
		}
		answered = true
	}
	if len(update.Changes) > 0 {
		err = cmp.Or(Propose(ctx, store, &update), err)
	}
	return answered, err
}

// inParallel calls do for each number below n.
func inParallel(n int, do func(i int)) {
	var workers sync.WaitGroup
	for first := range checkWorkers {
		workers.Go(func() {
			for i := first; i < n; i += checkWorkers {
				do(i)
			}
		})
	}
	workers.Wait()
}

// Propose returns the refusal of a command as an error.
func Propose(ctx context.Context, store Store, c fsm.Command) error {
	r, err := store.Propose(ctx, c)
	if err != nil {
		return err
	}
	return r.Err()
}
