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
func FinishEndings(ctx context.Context, n request.Cluster) {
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
func finishEnding(ctx context.Context, n request.Cluster, name string) error {
	for ctx.Err() == nil {
		if in, _ := incidentsOf(n).Get(name); !in.Unfinished {
			return nil
		}
		state, err := n.Freeze()
		if err != nil {
			return err
		}
		if err := proposeSteps(ctx, n, state.PlanEnding(name, n.Engines.Layouts)); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// proposeSteps stops at an outdated step. It returns when the local replica has applied the last one.
func proposeSteps(ctx context.Context, n request.Cluster, steps []*fsm.EndCredentials) (err error) {
	var r fsm.Result
	for _, step := range steps {
		if r, err = n.Propose(ctx, step); r.Stale {
			break
		} else if err = cmp.Or(err, r.Err()); err != nil {
			return err
		}
	}
	return n.WaitIndex(ctx, r.Index)
}
