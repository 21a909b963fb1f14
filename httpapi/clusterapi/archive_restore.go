package clusterapi

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/moment"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// maxUndo bounds the names in the field "undo".
const maxUndo = 10_000

var (
	rewindFields = moment.Fields.With(engine.Fields{
		"end": engine.Boolean, "undo": engine.Strings, "allow_gaps": engine.Boolean, "force": engine.Boolean,
		"revert_rules": engine.Boolean, "keep_unlisted": engine.Boolean, "list_from": engine.Text,
		"hold_again": engine.Boolean, revertPlugins: engine.Strings, "rehearsal": engine.Boolean,
		"dry_run": engine.Boolean, ignoreArchive: engine.Boolean, takeOverField: engine.Boolean,
	})
	momentRestoreFields = rewindFields.With(accessFields)
)

func (a *API) momentRoutes() []request.Route {
	return append(drillRoutes(), request.Route{
		Path: moment.RestorePath, Entrance: request.BySudo, PlainFields: slices.Sorted(maps.Keys(rewindFields)),
		Ops: request.Ops{acl.Update: request.Query(momentRestoreFields, a.restoreMoment).Strict().Needs(moment.Feature)},
	})
}

// restoreMoment restores the cluster to a moment of an archive, or reports what that would do.
func (a *API) restoreMoment(rq *request.Context) (*wire.Response, error) {
	ask, err := readMomentRestore(rq)
	if err != nil {
		return nil, err
	}
	if err := moment.AllowReplay(rq); err != nil {
		return nil, err
	}
	show := showRestore
	if ask.DryRun {
		show = showPreview
	} else if err := requireArchive(rq, riskOfRestore); err != nil {
		return nil, withRefusal(err, checkOtherFields(rq, ask))
	}
	// A replay can take minutes, and an operator who ends the command expects that nothing is restored.
	c, err := rq.Cluster().RestoreMoment(rq.Input.HTTP.Context(), ask)
	if err != nil {
		return nil, err
	}
	a.warnOfKeysInClear(rq, &c)
	data := show(rq, &c, "moment", ask.Rehearsal)
	if !ask.Access.Location.IsZero() && ask.Point == (fsm.RestorePoint{}) {
		rq.Warn("the last write in the archive is %v old. If its cluster has served since, those writes are lost, "+
			"revocations too", max(0, rq.State.Now.Sub(c.At)).Round(time.Second))
	}
	addLaterChanges(rq, data, c.Later)
	if ask.DryRun && c.Effects != nil {
		data["needs"] = wire.OrEmpty(c.Effects.Needs)
	}
	if !ask.RevertRules && c.Later != nil && len(c.Later.Rules) > 0 { // only a dry run gets here
		rq.Warn("the restore needs -revert-rules (revert_rules=true)")
	}
	if !ask.HoldAgain && c.Later != nil && c.Later.DescribeHeldAgain() != "" {
		rq.Warn("%s", c.Later.DescribeHeldAgain())
	}
	if !ask.KeepUnlisted && c.Later != nil && c.Later.Unlisted > 0 {
		rq.Warn("the restore needs -keep-unlisted (keep_unlisted=true)")
	}
	return wire.System(data), nil
}

// checkOtherFields returns the refusal that a restore would get with ignore_archive. The store is failing, so it
// does not wait long.
func checkOtherFields(rq *request.Context, ask fsm.ArchiveRestore) error {
	ctx, cancel := context.WithTimeout(rq.Ctx, flushWait)
	defer cancel()
	ask.DryRun = true
	c, err := rq.Cluster().RestoreMoment(ctx, ask)
	if err != nil || c.Effects == nil {
		return err
	}
	lacking := slices.DeleteFunc(c.Effects.Needs, rq.Fields.Boolean)
	if len(lacking) == 0 {
		return nil
	}
	return fsm.Errorf(fsm.Invalid, "the restore also needs -%s: a dry run tells why",
		strings.ReplaceAll(strings.Join(lacking, " -"), "_", "-"))
}

func readMomentRestore(rq *request.Context) (ask fsm.ArchiveRestore, err error) {
	f := rq.Fields
	ask.Force, ask.DryRun, ask.AllowGaps, ask.Undo = f.Boolean("force"), f.Boolean("dry_run"), f.Boolean("allow_gaps"),
		f.Strings("undo")
	ask.RevertRules, ask.KeepUnlisted = f.Boolean("revert_rules"), f.Boolean("keep_unlisted")
	ask.HoldAgain, ask.RevertPlugins = f.Boolean("hold_again"), f.Strings(revertPlugins)
	if !ask.DryRun && !rq.CallerIsRoot() {
		return ask, moment.ErrNeedsRoot
	}
	ask.Rehearsal = f.Boolean("rehearsal")
	if ask.Rehearsal && rehearsalFeature.Missing(rq.Node) {
		return ask, rehearsalFeature.Refusal()
	}
	if ask.TakeOver, err = readTakeOver(rq, ask.Rehearsal); err != nil {
		return ask, err
	}
	if f.Has("list_from") {
		var ok bool
		if ask.ListFrom, ok = fsm.ParseChangeName(f.Text("list_from")); !ok || !ask.DryRun {
			return ask, apierror.BadRequest("list_from: want the name of a change, such as 0.48211.3, and a dry run")
		}
	}
	if ask.Point, err = moment.Parse(rq); err != nil {
		return ask, err
	}
	role := archiveConfig(rq.Cluster()).Role
	switch atEnd := ask.Point == (fsm.RestorePoint{Timeline: ask.Point.Timeline}); {
	case atEnd != f.Boolean("end"):
		return ask, apierror.BadRequest("name the moment with exactly one of time, before, index and end=true")
	case len(ask.Undo) > maxUndo || slices.ContainsFunc(ask.Undo, func(s string) bool { return strings.TrimSpace(s) == "" }):
		return ask, apierror.BadRequest("undo: want at most %d names, none of them empty", maxUndo)
	case role != fsm.RolePrimary:
		return ask, apierror.BadRequest("this cluster has the role %s: restore the primary, or promote this one first", role)
	}
	ask.Access, err = readSource(rq)
	return ask, err
}

// laterChange is a fsm.LaterChange in a response.
type laterChange struct {
	Name    string              `json:"name"`
	Time    string              `json:"time"`
	Kind    fsm.LaterChangeKind `json:"kind"`
	Target  string              `json:"target"`
	Tokens  uint64              `json:"tokens"`
	Request string              `json:"request_id"`
	Caller  string              `json:"caller"`
	Undone  bool                `json:"undone"`
}

// addLaterChanges adds the changes after the moment, of which there are none if l is nil.
func addLaterChanges(rq *request.Context, data map[string]any, l *fsm.LaterChanges) {
	if l == nil {
		l = new(fsm.LaterChanges)
	}
	rows := make([]laterChange, len(l.Listed))
	for i, c := range l.Listed {
		at := moment.Format(rq.Clock().Calendar(), c.At)
		rows[i] = laterChange{c.Name, at, c.Kind, c.Target, c.Tokens, c.Request, string(c.Caller), c.Undone}
	}
	data["later_changes"], data["later_kept"], data["later_undone"], data["later_uses"] = rows, l.Kept, l.Undone, l.Uses
	data["later_unlisted"], data["later_next"] = l.Unlisted, l.Next
	data["later_held_again"] = append([]string{}, l.HeldAgain...)
	data["needs_hold_again"] = l.DescribeHeldAgain() != ""
	data["reverted_rules"] = append([]fsm.RestoreChange{}, l.Rules...)
	if len(l.Rules) > 0 {
		rq.Warn("EARLIER RULES APPLY AGAIN, and give back any access that a later edit has taken away; "+
			"repeat the edits that you still need: %s", fsm.SummarizeChanges(l.Rules))
	}
	if end := l.AgainstEnd; end != nil {
		data["tokens_returned_since_end"] = end.Returned
		rq.Warn("compared with the end of the archive, %d tokens work again, %d are gone, and these objects differ: %s",
			end.Returned, end.Lost, cmp.Or(fsm.SummarizeChanges(end.Effects.Changes), "none"))
	}
	if l.Kept+l.Undone > 0 {
		rq.Warn("of the later revocations, deletions and other changes that take access away, %d are kept and "+
			"%d are undone; to undo one that is kept, add its name to undo, or give its request to `grove undo`",
			l.Kept, l.Undone)
	}
	if l.Next != "" {
		rq.Warn("only %d of the later changes are listed; a dry run with -list-from=%s (list_from) continues the list",
			len(rows), l.Next)
	}
	if risk := l.DescribeUnlisted(); risk != "" {
		rq.Warn("%s", risk)
	}
	if l.LostEnd {
		rq.Warn("THE END OF THE ARCHIVE IS DAMAGED. The writes after its last good moment are undone, and the " +
			"tokens that they have revoked WORK AGAIN: repeat those revocations from the audit trail")
	}
	if l.Gaps > 0 {
		rq.Warn("THE ARCHIVE LACKS WRITES after the moment, and what they have done is undone. Only their revocations " +
			"of tokens are kept, but not for tokens that a mistake or another restore has ended too: those WORK AGAIN")
	}
}
