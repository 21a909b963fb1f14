// Package undoapi undoes one destructive request. Package journalapi lists such requests.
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
	op := request.Query(engine.Fields{"id": engine.Text, "dry_run": engine.Boolean}, undoRequest).Strict().Needs(feature)
	op.IgnoresStale = true
	return []request.Route{{
		Path: acl.UndoPath + "/{id}", Entrance: request.BySudo, PlainFields: []string{"dry_run"},
		Ops: request.Ops{acl.Update: op},
	}}
}

func undoRequest(rq *request.Context) (*wire.Response, error) {
	ask, err := readRequest(rq)
	if err != nil {
		return nil, err
	}
	undoer, ok := rq.Cluster().Undoer()
	if !ok || !rq.Node.Archives() {
		return nil, apierror.BadRequest("there is no undo without an archive: see `grove operator archive enable`")
	}
	if err := moment.AllowReplay(rq); err != nil {
		return nil, err
	}
	ctx := rq.Ctx // half an undo helps nobody, so it outlasts its connection
	if ask.DryRun {
		ctx = rq.Input.HTTP.Context()
	}
	ctx, cancel := context.WithTimeout(ctx, fsm.ReplayTimeout)
	defer cancel()
	report, err := undoer.Undo(ctx, ask)
	if !ask.DryRun {
		rq.Node.Undos.Count(&report, err)
	}
	if err != nil {
		return nil, explainFailure(&report, err)
	}
	return wire.System(&report), nil
}

// idLength is that of the ID of a request, which is a UUID.
const idLength = 36

func readRequest(rq *request.Context) (fsm.UndoRequest, error) {
	ask := fsm.UndoRequest{
		ID: rq.Fields.Text("id"), Run: rq.ID(), DryRun: rq.Fields.Boolean("dry_run"), Now: rq.State.Now,
		Permit: permitter(rq),
	}
	if len(ask.ID) != idLength || strings.Trim(ask.ID, "0123456789abcdef-") != "" {
		return ask, apierror.BadRequest("id: want all %d characters of the ID of a request, in lower case, "+
			"as `grove undo` lists it", idLength)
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
