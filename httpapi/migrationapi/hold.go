package migrationapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/adoption"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// sweepWait is how long a request sweeps the old server before it leaves the sweep to the leader.
const sweepWait = 3 * time.Second

var holdFeature = request.Feature{Name: "the hold of an adoption", Since: fsm.MigrationVersion}

var errHeld = apierror.New(http.StatusServiceUnavailable,
	"this token of the old server may stem from a credential that is revoked here, but not yet there: "+
		"try again later, or ask an operator to look at `grove migrate status`")

var errUnswept = errors.New("it may descend from a barred token that still lives at the old server")

// sweeper lets the requests of a node share their sweeps.
type sweeper struct {
	starts atomic.Uint64
	mu     sync.Mutex
	tried  uint64 // fsm.AdoptionHold.LastUnswept
	err    error
}

// sweep tries one sweep for each revocation. With fresh, that sweep must also start after the call.
func (s *sweeper) sweep(rq *request.Context, old *adoption.OldServer, fresh bool) error {
	state, _ := readState(rq.Node)
	last, starts := state.Hold.LastUnswept, s.starts.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tried < last || fresh && s.starts.Load() == starts {
		s.starts.Add(1)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(rq.Ctx), sweepWait)
		defer cancel()
		s.tried, s.err = last, old.Sweep(ctx, rq.Node.Store)
	}
	return s.err
}

// lookupForAdoption describes a token after the revocations that may end it with a parent, or bar it
// with its secret ID. held is the reason if they cannot be completed now.
func (a *API) lookupForAdoption(
	rq *request.Context, old *adoption.OldServer, id token.ID,
) (t *adoption.Token, held, err error) {
	state, _ := readState(rq.Node) // before the lookup, whose answer a later settlement would outdate
	if t, err = old.LookupForAdoption(rq.Ctx, id); err != nil {
		return nil, nil, err
	}
	owed, hold := state.Owed(), state.Hold
	if t.Orphan {
		role := fsm.LoginRoleKey(t.Path, t.Meta["role_name"])
		owed = slices.DeleteFunc(owed, func(o fsm.OwedRevocation) bool { return o.Role != role })
		hold = fsm.AdoptionHold{}
	}
	switch {
	case hold.Incomplete:
		return t, adoption.ErrIncomplete, nil
	case len(owed) == 0 && hold.Unswept == 0:
		return t, nil, nil
	}
	held = old.SendOwed(rq.Ctx, rq.Node.Store, rq.Node.Keys, owed, revocationWait)
	if held == nil && !t.Orphan {
		held = a.sweepIfNeeded(rq, old, t)
	}
	if held == nil {
		t, err = old.LookupForAdoption(rq.Ctx, id)
	}
	return t, held, err
}

// sweepIfNeeded passes a read barrier, because the destruction of a secret ID may just have called for a sweep.
func (a *API) sweepIfNeeded(rq *request.Context, old *adoption.OldServer, t *adoption.Token) error {
	store := rq.Node.Store
	if err := store.Barrier(rq.Ctx); err != nil {
		return err
	}
	fresh := t.NeedsNewSweep(store)
	if !fresh && !t.AwaitsSweep(store) {
		return nil
	}
	left := a.sweeper.sweep(rq, old, fresh)
	// The state decides, because a sweep may narrow the hold, and another node's may widen it.
	if store.Barrier(rq.Ctx) == nil && !t.AwaitsSweep(store) && (fresh && left == nil || !t.NeedsNewSweep(store)) {
		return nil
	}
	return cmp.Or(left, errUnswept)
}

// refuseHeld answers for a token under the hold. One that is barred in any case is refused for good.
func (a *API) refuseHeld(rq *request.Context, c *fsm.AdoptToken, cause error) error {
	var barred bool
	rq.Node.Store.View(func(m *fsm.Machine) { barred = m.BarsAdoption(c) })
	if barred {
		a.count(resultRefused, errors.New("a revocation in Grove covers the token"))
		return nil
	}
	a.count(resultFailed, fmt.Errorf("a token is held: %w", cause))
	return errHeld
}

// isHeld reports whether tokens with a parent at the old server wait for a revocation.
func isHeld(state fsm.Adoptions, now token.Instant) bool {
	if phaseOf(state, now) == engine.AdoptionEnded {
		return state.Hold.Suspects != 0 || state.Hold.HasFailedHolders()
	}
	return state.Hold.Incomplete || state.Hold.Unswept != 0 || state.OwedCount() > 0 || state.Hold.Suspended != 0
}

func releaseHold(rq *request.Context) (*wire.Response, error) {
	_, err := rq.Propose(&fsm.ConfigureAdoption{Caller: rq.CommandCaller(), ReleaseHold: true})
	return nil, err
}
