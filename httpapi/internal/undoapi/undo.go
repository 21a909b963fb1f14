// Package undoapi undoes one destructive request, or erases the mounts that are retained for that. Package
// journalapi lists such requests.
//
// Contract: the grant amounts to root, because an undo can return a root token or any policy. A repeat is
// always safe, and continues an undo that was interrupted.
package undoapi

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/moment"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var feature = request.Feature{Name: "undoing a request", Since: fsm.UndoVersion}

// Routes returns the routes of this package.
func Routes() []request.Route {
	fields := engine.Fields{"id": engine.Text, "dry_run": engine.Boolean, "to": engine.Text}
	op := request.Query(fields, undoRequest).Strict().Needs(feature)
	op.IgnoresStale = true
	return []request.Route{{
		Path: acl.UndoPath + "/{id}", Entrance: request.BySudo, PlainFields: []string{"dry_run", "to"},
		Ops: request.Ops{
			acl.Update: op, acl.Delete: request.Write(engine.Fields{"id": engine.Text}, eraseRetained).Needs(retention),
		},
	}}
}

func undoRequest(rq *request.Context) (*wire.Response, error) {
	ask, err := readRequest(rq)
	if err != nil {
		return nil, err
	}
	report, err := undo(rq, ask)
	if !ask.DryRun && !errors.Is(err, errNoArchive) {
		rq.Node.Undos.Count(&report, err)
	}
	if err != nil {
		return nil, explainFailure(&report, err)
	}
	return wire.System(&report), nil
}

// undo prefers the archive to the retained mounts, because it has all of a namespace, and knows the
// requests since the mistake.
func undo(rq *request.Context, ask fsm.UndoRequest) (fsm.UndoReport, error) {
	if rq.Fields.Text("to") != "" {
		return undoRetained(rq, ask)
	}
	var retained fsm.Retained
	var isUndone bool
	rq.Cluster().View(func(v fsm.ClusterView) { retained, isUndone = v.Retained(), v.IsUndone(ask.ID) })
	isRetained := retained.Has(ask.ID, ask.Now)

	report, err := undoFromArchive(rq, ask)
	lacksArchive := errors.Is(err, errNoArchive)
	switch {
	case isRetained && (lacksArchive || isBeyondArchive(&report, err)):
		return undoRetained(rq, ask)
	case isRetained:
		mentionRetained(&report)
	case isUndone && (lacksArchive || isNotArchived(err)):
		return alreadyUndone(ask), nil
	}
	return report, err
}

func undoFromArchive(rq *request.Context, ask fsm.UndoRequest) (fsm.UndoReport, error) {
	undoer, ok := rq.Cluster().Undoer()
	if !ok || !rq.Node.Archives() {
		return fsm.UndoReport{}, errNoArchive
	}
	if err := moment.AllowReplay(rq); err != nil {
		return fsm.UndoReport{}, err
	}
	ctx := rq.Ctx // half an undo helps nobody, so it outlasts its connection
	if ask.DryRun {
		ctx = rq.Input.HTTP.Context()
	}
	ctx, cancel := context.WithTimeout(ctx, fsm.ReplayTimeout)
	defer cancel()
	return undoer.Undo(ctx, ask)
}

// idLength is that of the ID of a request, which is a UUID.
const idLength = 36

func readID(rq *request.Context) (string, error) {
	id := rq.Fields.Text("id")
	if len(id) != idLength || strings.Trim(id, "0123456789abcdef-") != "" {
		return "", apierror.BadRequest("id: want all %d characters of the ID of a request, in lower case, "+
			"as `grove undo` lists it", idLength)
	}
	return id, nil
}

func readRequest(rq *request.Context) (fsm.UndoRequest, error) {
	id, err := readID(rq)
	if err != nil {
		return fsm.UndoRequest{}, err
	}
	ask := fsm.UndoRequest{
		ID: id, Run: rq.ID(), DryRun: rq.Fields.Boolean("dry_run"), Now: rq.State.Now, Permit: permitter(rq),
	}
	if !rq.Caller.UseLimited() { // this request may have spent the last use
		mayBegin := sync.OnceValue(rq.Runner.CheckAbandoned) // the replay before the first change takes long
		ask.Admit = func() error {
			return cmp.Or(mayBegin(), rq.Gatekeeper().Readmit(&request.Route{Entrance: request.BySudo}))
		}
	}
	return ask, nil
}

// explainFailure tells the operator that a failed undo has had an effect.
func explainFailure(report *fsm.UndoReport, err error) error {
	if e, ok := errors.AsType[*fsm.Error](err); ok && !report.DryRun && len(report.Returned) > 0 {
		return fsm.Errorf(fsm.OutcomeUnknown, "only a part has returned, and a repeat of the undo continues: %s", e.Message)
	}
	return err
}
