package ownerapi

import (
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var pruneFeature = request.Feature{Name: "pruning", Since: fsm.IdentityVersion}

var pruneFields = engine.Fields{"unused_for": engine.Text, "mount_accessor": engine.Text, "dry_run": engine.Boolean}

const (
	// pruneBatch is the number of entities in one log entry, which other requests wait for.
	pruneBatch = 1024
	// maxPruned keeps a request within its deadline.
	maxPruned   = 100 * pruneBatch
	pruneSample = 10
)

// pruneData is the response to a request or its dry run.
type pruneData struct {
	DryRun   bool        `json:"dry_run"`
	Entities uint64      `json:"entities"`
	Sample   []entityRow `json:"sample,omitempty"`
}

func prune(rq *request.Context) (*wire.Response, error) {
	if !rq.State.BarrierPassed {
		return nil, apierror.ErrStale // a replica that lags could miss a token
	}
	before, err := decodePrune(rq)
	if err != nil {
		return nil, err
	}
	ids, err := findUnused(rq, before)
	if err != nil {
		return nil, err
	}
	if rq.Fields.Boolean("dry_run") {
		return previewPruning(rq, ids)
	}
	if err := rq.Wrapper().CheckAfterEffect(); err != nil {
		return nil, err
	}
	if len(ids) > maxPruned {
		rq.Warn("one request deletes at most %d entities: repeat it for the other %d", maxPruned, len(ids)-maxPruned)
		ids = ids[:maxPruned]
	}
	var r fsm.Result
	for ; len(ids) > pruneBatch; ids = ids[pruneBatch:] {
		step := &fsm.PruneEntities{
			Caller: rq.CommandCaller(), IDs: ids[:pruneBatch], Before: before, Pruned: r.Count, More: true,
		}
		if r, err = rq.ProposeFirstStep(step); err != nil {
			return nil, err
		}
	}
	r, err = rq.Propose(&fsm.PruneEntities{Caller: rq.CommandCaller(), IDs: ids, Before: before, Pruned: r.Count})
	return showPruned(rq, &r, err)
}

// decodePrune validates the request, and returns the time before which the last login must lie.
func decodePrune(rq *request.Context) (before token.Instant, err error) {
	if err := request.CheckParameters(rq, pruneFields); err != nil {
		return 0, err
	}
	text, accessor := rq.Fields.Text("unused_for"), rq.Fields.Text("mount_accessor")
	unusedFor, err := filter.ParseDuration(text)
	if err != nil || unusedFor < fsm.MinUnusedTime {
		return 0, apierror.BadRequest("unused_for %.64q: want a duration of at least %.0fh, such as 90d",
			text, fsm.MinUnusedTime.Hours())
	}
	var paths mountPaths
	rq.Scope().View(func(v fsm.ScopeView) { paths = readMountPaths(v) })
	if rq.Fields.Has("mount_accessor") && paths[accessor] == "" {
		return 0, apierror.BadRequest("mount_accessor %.64q: no login method has this accessor", accessor)
	}
	return max(0, rq.State.Now.Add(-unusedFor)), nil
}

// findUnused returns the entities to delete, the longest unused first.
func findUnused(rq *request.Context, before token.Instant) (ids []identity.ID, err error) {
	state, err := rq.Scope().Freeze()
	if err != nil {
		return nil, err
	}
	for batch := range slices.Chunk(state.UnusedEntities(before, rq.State.Now, rq.Fields.Text("mount_accessor")),
		pruneBatch) {
		rq.Scope().View(func(v fsm.ScopeView) { ids = append(ids, v.Prunable(batch, before)...) })
	}
	return ids, nil
}

func previewPruning(rq *request.Context, ids []identity.ID) (*wire.Response, error) {
	if rq.Idempotency != nil {
		return nil, apierror.BadRequest("a dry run changes nothing, so it takes no Idempotency-Key")
	}
	d := &pruneData{DryRun: true, Entities: uint64(len(ids))}
	rq.Scope().View(func(v fsm.ScopeView) {
		paths := readMountPaths(v)
		for _, id := range ids[:min(len(ids), pruneSample)] {
			if e, ok := v.Identities().Entity(id); ok {
				d.Sample = append(d.Sample, paths.entityRow(v, &e))
			}
		}
	})
	return wire.System(d), nil
}

func showPruned(_ *request.Context, r *fsm.Result, err error) (*wire.Response, error) {
	if err != nil {
		return nil, err
	}
	return wire.System(&pruneData{Entities: r.Count}), nil
}
