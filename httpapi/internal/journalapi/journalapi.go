// Package journalapi lists the recent destructive requests.
//
// Contract: the list comes from the replicated state, so every node gives the same one, and none reads the archive.
package journalapi

import (
	"fmt"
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
	op := request.Query(engine.Fields{"limit": engine.Integer, "search": engine.Text}, list).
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
	rq.Cluster().View(func(v fsm.ClusterView) {
		journal, archive, restores = v.Journal(), v.Maintenance().Archive(), v.StateVersion().Restores
	})
	search := strings.ToLower(rq.Fields.Text("search"))
	entries, total := journal.Select(limit, func(e *fsm.JournalEntry) bool {
		return archive.Enabled() && e.At.Add(archive.Retention) > rq.State.Now && (search == "" || mentions(e, search))
	})
	data := &wire.DestructiveRequests{Archive: archive.Enabled(), Requests: []wire.DestructiveRequest{}, Total: total}
	for i := range entries {
		data.Requests = append(data.Requests, describe(rq.Clock().Calendar(), &entries[i], restores))
	}
	return &wire.Response{Data: data}, nil
}

// mentions reports whether an entry contains a text, which is in lower case.
func mentions(e *fsm.JournalEntry, text string) bool {
	return strings.Contains(strings.ToLower(fmt.Sprintln(e.ID, e.Note.Caller, e.Note.CallerName, action(e))), text)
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
