package incidentapi

import (
	"cmp"
	"context"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/request"
)

// FinishEndings removes the credentials of ended incidents until ctx ends. It runs on the leader, and takes
// over from a request that has failed, from an earlier leader, and after a restore. It also calls
// regainSources once.
func FinishEndings(ctx context.Context, n *request.Node) {
	var regained bool
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(engine.UntilTick(time.Second)):
		}
		if !regained && n.SupportsVersion(fsm.WholeIncidentVersion) {
			regained = regainSources(ctx, n)
		}
		for _, in := range incidentsOf(n) {
			if err := finishEnding(ctx, n, in.Name); err != nil && ctx.Err() == nil {
				n.Log.Warn("failed to remove the credentials of an incident: will retry", "incident", in.Name, "error", err)
			}
		}
	}
}

// finishEnding returns when an incident has no stored credentials left to remove.
func finishEnding(ctx context.Context, n *request.Node, name string) error {
	for ctx.Err() == nil {
		if in, _ := incidentsOf(n).Get(name); !in.Unfinished {
			return nil
		}
		state, err := n.Store.Freeze()
		if err != nil {
			return err
		}
		if err := proposeSteps(ctx, n.Store, state.PlanEnding(name, n.Engines.Layouts)); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// proposeSteps stops at an outdated step. It returns when the local replica has applied the last one.
func proposeSteps(ctx context.Context, store request.Store, steps []*fsm.EndCredentials) (err error) {
	var r fsm.Result
	for _, step := range steps {
		if r, err = store.Propose(ctx, step); r.Stale {
			break
		} else if err = cmp.Or(err, r.Err()); err != nil {
			return err
		}
	}
	return store.WaitIndex(ctx, r.Index)
}
