package adoption

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	checkWorkers = 8
	// finalCheckTime is how long after the end of the adoption the last check is attempted.
	finalCheckTime = 10 * time.Minute
)

// Store is the replicated state machine.
type Store interface {
	Propose(ctx context.Context, c fsm.Command) (fsm.Result, error)
	View(f func(m *fsm.Machine))
}

// Checker compares the living adopted tokens with the old server. It runs on the leader.
type Checker struct {
	Store Store
	Keys  Opener
	Log   func(text string, args ...any)
	Now   func() time.Time
}

// Run starts a check in each check interval, until ctx ends.
func (c *Checker) Run(ctx context.Context) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	var started token.Instant
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		a, now := c.state()
		needed := a.Active(now) || a.Checked < a.Config.Until && a.Active(now.Add(-finalCheckTime))
		if needed && now.Sub(started) >= a.Config.CheckInterval {
			started = now
			if err := c.Check(ctx); err != nil && ctx.Err() == nil {
				c.Log("failed to check the adopted tokens at the old server", "error", err)
			}
		}
	}
}

func (c *Checker) state() (a fsm.Adoptions, now token.Instant) {
	c.Store.View(func(m *fsm.Machine) { a, now = m.Adoptions(), m.Now(token.InstantOf(c.Now())) })
	return a, now
}

// Check asks about every living adopted token once, and records the outcome.
func (c *Checker) Check(ctx context.Context) error {
	a, now := c.state()
	err := c.checkAll(ctx, a, now)
	outcome := &fsm.UpdateAdopted{Checked: now}
	if err != nil {
		text := err.Error()
		outcome = &fsm.UpdateAdopted{Error: strings.ToValidUTF8(text[:min(len(text), fsm.MaxAdoptionError)], "")}
	}
	return cmp.Or(err, c.propose(ctx, outcome))
}

// checkAll continues after a token that the old server fails to describe, so that one damaged token
// does not hide the revocations of the others. It ends if a whole batch fails.
func (c *Checker) checkAll(ctx context.Context, a fsm.Adoptions, now token.Instant) error {
	old, err := Open(a.Config, c.Keys, c.Now)
	if err != nil {
		return err
	}
	defer old.Close()
	if _, err := old.LookupSelf(ctx); err != nil {
		return err
	}
	var batch []fsm.Adoption
	var failure error
	for e := range a.All {
		var alive bool
		c.Store.View(func(m *fsm.Machine) { _, alive = m.LookupAccessor(e.Accessor, now) })
		if !alive {
			continue
		}
		if batch = append(batch, e); len(batch) == fsm.MaxAdoptionChanges {
			answered, err := c.checkBatch(ctx, old, batch)
			if batch, failure = batch[:0], cmp.Or(failure, err); !answered {
				return failure
			}
		}
	}
	_, err = c.checkBatch(ctx, old, batch)
	return cmp.Or(failure, err)
}

// checkBatch reports whether the old server has answered at all, and the first error.
func (c *Checker) checkBatch(ctx context.Context, old *OldServer, batch []fsm.Adoption) (answered bool, err error) {
	tokens, errs := make([]*Token, len(batch)), make([]error, len(batch))
	var workers sync.WaitGroup
	for first := range checkWorkers {
		workers.Go(func() {
			for i := first; i < len(batch); i += checkWorkers {
				tokens[i], errs[i] = old.LookupAccessor(ctx, batch[i].Accessor)
			}
		})
	}
	workers.Wait()
	var update fsm.UpdateAdopted
	for i, e := range batch {
		switch {
		case errors.Is(errs[i], ErrUnknownToken):
			update.Changes = append(update.Changes, fsm.AdoptionChange{Accessor: e.Accessor})
		case errs[i] != nil:
			err = cmp.Or(err, errs[i])
			continue
		case tokens[i].Deadline != 0 && tokens[i].Deadline.Sub(e.Deadline).Abs() > clockTolerance:
			update.Changes = append(update.Changes, fsm.AdoptionChange{Accessor: e.Accessor, Deadline: tokens[i].Deadline, Was: e.Deadline})
		}
		answered = true
	}
	if len(update.Changes) > 0 {
		err = cmp.Or(c.propose(ctx, &update), err)
	}
	return answered, err
}

func (c *Checker) propose(ctx context.Context, update *fsm.UpdateAdopted) error {
	r, err := c.Store.Propose(ctx, update)
	if err != nil {
		return err
	}
	return r.Err()
}
