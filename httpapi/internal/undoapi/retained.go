package undoapi

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var retention = request.Feature{Name: "erasing a retained mount", Since: fsm.RetentionVersion}

// undoRetained brings back the mounts that the state retains of a request, at the path in the field "to".
func undoRetained(rq *request.Context, ask fsm.UndoRequest) (report fsm.UndoReport, err error) {
	to := strings.Trim(rq.Fields.Text("to"), "/")
	if rq.Fields.Text("to") != "" {
		if err := request.CheckPathField("to", to); err != nil {
			return report, err
		}
	}
	var plan *fsm.RetainedReturn
	rq.Cluster().View(func(v fsm.ClusterView) { report, plan, err = v.PreviewRetained(ask, to) })
	if err != nil {
		return report, err
	}
	if err := plan.Permit(ask.Permit); err != nil || ask.DryRun {
		return report, err
	}
	if ask.Admit != nil {
		if err := ask.Admit(); err != nil {
			return fsm.UndoReport{}, err
		}
	}
	r, err := rq.ProposeAside(rq.Ctx, &fsm.ReturnRetained{Request: ask.ID, To: to})
	if err := cmp.Or(err, r.Err()); err != nil {
		return fsm.UndoReport{}, err
	}
	return report, nil
}

// isBeyondArchive reports whether an undo has failed because the archive lacks the request, or the log since.
func isBeyondArchive(report *fsm.UndoReport, err error) bool {
	if err != nil {
		return isNotArchived(err)
	}
	isUnknown := func(g fsm.UndoGroup) bool { return g.Reason == fsm.UndoAwayUnknown }
	return len(report.Returned)+len(report.AlreadyBack) == 0 && slices.ContainsFunc(report.StaysAway, isUnknown)
}

func isNotArchived(err error) bool {
	e, ok := errors.AsType[*fsm.Error](err)
	return ok && e.Code == fsm.NotFound
}

// mentionRetained adds a remedy for a retained mount or namespace that the archive keeps away.
func mentionRetained(report *fsm.UndoReport) {
	for i := range report.StaysAway {
		if g := &report.StaysAway[i]; len(report.Returned) == 0 && (g.Kind == "mount" || g.Kind == "namespace") {
			g.Detail += " Its keys are also retained, and `grove undo -to=PATH` brings them back at a free path."
		}
	}
}

// alreadyUndone reports the repeat of an undo. Only an archive would know the time and the objects of the request.
func alreadyUndone(ask fsm.UndoRequest) fsm.UndoReport {
	none := []fsm.UndoGroup{}
	return fsm.UndoReport{
		Request: ask.ID, DryRun: ask.DryRun, Returned: none, StaysAway: none, Outside: none,
		AlreadyBack: []fsm.UndoGroup{{Kind: "request", Count: 1, Names: []string{ask.ID}}},
	}
}

var errNoArchive = apierror.BadRequest("there is no undo without an archive, except for the requests that " +
	"`grove undo -retained` lists: see `grove operator archive enable`")

func eraseRetained(rq *request.Context) (*wire.Response, error) {
	id, err := readID(rq)
	if err != nil {
		return nil, err
	}
	return nil, rq.Commit(&fsm.EraseRetained{Caller: rq.CommandCaller(), Request: id})
}
