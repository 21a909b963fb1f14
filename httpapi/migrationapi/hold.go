package migrationapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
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
	mu    sync.Mutex
	tried uint64 // fsm.AdoptionHold.LastUnswept
	err   error
}

// sweep tries one sweep for each revocation.
func (s *sweeper) sweep(rq *request.Context, cluster request.Cluster, old *adoption.OldServer) error {
	state, _ := readState(rq.Scope())
	s.mu.Lock()
	defer s.mu.Unlock()
	if last := state.Hold.LastUnswept; s.tried < last {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(rq.Ctx), sweepWait)
		defer cancel()
		s.tried, s.err = last, old.Sweep(ctx, cluster)
	}
	return s.err
}

// lookupForAdoption describes a token after the revocations that may end it with a parent.
// held is the reason if they cannot be completed now.
func (a *API) lookupForAdoption(
	ctx context.Context, rq *request.Context, old *adoption.OldServer, id token.ID,
) (t *adoption.Token, held, err error) {
	state, _ := readState(rq.Scope()) // before the lookup, whose answer a later settlement would outdate
	if t, err = old.LookupForAdoption(ctx, id); err != nil {
		return nil, nil, err
	}
	switch {
	case t.Orphan:
		return t, nil, nil
	case state.Hold.Incomplete:
		return t, adoption.ErrIncomplete, nil
	case state.OwedCount() == 0 && state.Hold.Unswept == 0:
		return t, nil, nil
	}
	held = old.SendOwed(rq.Ctx, a.cluster, rq.Node.Keys, state.Owed(), revocationWait)
	if held == nil {
		held = a.sweepIfNeeded(rq, old, t)
	}
	if held == nil {
		t, err = old.LookupForAdoption(ctx, id)
	}
	return t, held, err
}

// sweepIfNeeded returns an error while t may descend from a match that lives at the old server.
func (a *API) sweepIfNeeded(rq *request.Context, old *adoption.OldServer, t *adoption.Token) error {
	store := a.cluster
	if err := store.Barrier(rq.Ctx); err != nil {
		return err
	}
	if !t.AwaitsSweep(store) {
		return nil
	}
	left := a.sweeper.sweep(rq, a.cluster, old)
	// The state decides, because a sweep may narrow the hold, and another node's may widen it.
	if store.Barrier(rq.Ctx) == nil && !t.AwaitsSweep(store) {
		return nil
	}
	return cmp.Or(left, errUnswept)
}

// refuseHeld answers for a token under the hold. One that is barred in any case is refused for good.
func (a *API) refuseHeld(rq *request.Context, c *fsm.AdoptToken, cause error) error {
	var barred bool
	a.cluster.View(func(v fsm.ClusterView) { barred = v.BarsAdoption(c) })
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
	return nil, rq.Commit(&fsm.ConfigureAdoption{Caller: rq.CommandCaller(), ReleaseHold: true})
}
