// Package journalapi lists the recent destructive requests.
//
// Contract: the list comes from the replicated state, so every node gives the same one, and none reads the archive.
package journalapi

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/paging"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Routes returns the routes of this package.
func Routes() []request.Route {
	op := request.Query(engine.Fields{"limit": engine.Integer, "search": engine.Text, "retained": engine.Boolean}, list).
		Needs(request.Feature{Name: "the list of destructive requests", Since: fsm.UndoVersion})
	return []request.Route{{Path: "sys/grove/undo", Entrance: request.BySudo, Ops: request.Ops{acl.Read: op}}}
}

var listLimit = paging.Limit{Default: 100, Max: 1000, Refuse: func(sent int64, l paging.Limit) error {
	return apierror.BadRequest("limit %d: want 0 to %d; narrow the list with search", sent, l.Max)
}}

func list(rq *request.Context) (*wire.Response, error) {
	limit, err := listLimit.Read(rq.Fields)
	if err != nil {
		return nil, err
	}
	var journal fsm.Journal
	var archive fsm.ArchiveConfig
	var restores uint64
	var retained fsm.Retained
	rq.Cluster().View(func(v fsm.ClusterView) {
		journal, archive, restores = v.Journal(), v.Maintenance().Archive(), v.StateVersion().Restores
		retained = v.Retained()
	})
	search := strings.ToLower(rq.Fields.Text("search"))
	unlisted := map[string]wire.DestructiveRequest{} // the retained requests that the journal does not match
	withRetained := map[string]wire.DestructiveRequest{}
	for _, r := range retained.Requests(rq.State.Now) {
		d := describeRetained(rq, &r)
		withRetained[r.ID] = d
		if contains(search, d.ID, d.Caller, d.CallerName, d.Action) {
			unlisted[r.ID] = d
		}
	}
	onlyRetained := rq.Fields.Boolean("retained")
	entries, total := journal.Select(limit, func(e *fsm.JournalEntry) bool {
		_, isRetained := withRetained[e.ID]
		inArchive := archive.Enabled() && e.At.Add(archive.Retention) > rq.State.Now
		isCandidate := inArchive && (isRetained || !onlyRetained)
		matches := isCandidate && contains(search, e.ID, e.Note.Caller, e.Note.CallerName, action(e))
		if matches {
			delete(unlisted, e.ID)
		}
		return matches
	})
	data := &wire.DestructiveRequests{Archive: archive.Enabled(), Requests: []wire.DestructiveRequest{}, Total: total + len(unlisted)}
	for i := range entries {
		d := describe(rq.Clock().Calendar(), &entries[i], restores)
		if r, isRetained := withRetained[d.ID]; isRetained {
			d.RetainedUntil, d.RetainedBytes = r.RetainedUntil, r.RetainedBytes
			if d.Undo == wire.UndoRestoreOnly {
				d.Undo = wire.UndoAvailable
			}
		}
		data.Requests = append(data.Requests, d)
	}
	further := slices.SortedFunc(maps.Values(unlisted), func(a, b wire.DestructiveRequest) int {
		return cmp.Or(newestFirst(a, b), cmp.Compare(a.ID, b.ID))
	})
	data.Requests = append(data.Requests, further[:min(len(further), limit-len(entries))]...)
	slices.SortStableFunc(data.Requests, newestFirst)
	return &wire.Response{Data: data}, nil
}

func newestFirst(a, b wire.DestructiveRequest) int { return b.Time.Compare(a.Time) }

// describeRetained words the action as the journal does.
func describeRetained(rq *request.Context, r *fsm.RetainedRequest) wire.DestructiveRequest {
	in, action := r.HomePath, "disable mount "+r.Mount
	if r.DeletedHome {
		parent, name := path.Split(strings.TrimSuffix(r.HomePath, "/"))
		in, action = parent, "delete sys/namespaces/"+name
	}
	if in != "" {
		action = "in " + in + ": " + action
	}
	calendar := rq.Clock().Calendar()
	return wire.DestructiveRequest{
		ID: r.ID, Time: calendar.Time(r.At), Caller: r.Caller, CallerName: rq.Node.MaskTokens(rq, r.CallerName),
		Action: rq.Node.MaskTokens(rq, action), Undo: wire.UndoAvailable,
		RetainedUntil: new(calendar.Time(r.Deadline)), RetainedBytes: r.Bytes,
	}
}

// contains reports whether the fields of a request contain a text, which is in lower case.
func contains(text string, fields ...any) bool {
	return text == "" || strings.Contains(strings.ToLower(fmt.Sprintln(fields...)), text)
}

func action(e *fsm.JournalEntry) string {
	if e.Token == "" || e.Note.Subject != fsm.EndsTokens {
		return e.Note.Action
	}
	return fmt.Sprintf("%s %s (%s)", e.Note.Action, e.TokenName, e.Token)
}

// describe needs the present number of restores, because no undo reaches across one.
func describe(calendar token.Calendar, e *fsm.JournalEntry, restores uint64) wire.DestructiveRequest {
	r := wire.DestructiveRequest{
		ID: e.ID, Time: calendar.Time(e.At), Caller: e.Note.Caller, CallerName: e.Note.CallerName, Action: action(e),
		Tokens: e.Tokens, MoreTokens: e.MoreTokens, Secrets: e.Secrets, Undo: request.UndoStateOf(e.Note.Subject),
	}
	if e.StoreEpoch != restores {
		r.Undo = wire.UndoRestoreOnly
	}
	if e.Undone != 0 {
		r.Undo, r.UndoneTime = wire.UndoDone, new(calendar.Time(e.Undone))
	}
	if e.Incomplete {
		r.Undo = wire.UndoIncomplete
	}
	return r
}
