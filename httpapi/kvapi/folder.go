package kvapi

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	deleteFolderFields = engine.Fields{"path": engine.Text, "dry_run": engine.Boolean, "expect": engine.Integer}
	copyFolderFields   = engine.Fields{
		"from": engine.Text, "to": engine.Text, "dry_run": engine.Boolean, "expect": engine.Integer,
	}
)

// folderData is the answer to a deletion, move or copy.
type folderData struct {
	DryRun   bool     `json:"dry_run"`
	Keys     []string `json:"keys,omitempty"`
	Secrets  int      `json:"secrets"`
	Versions *int     `json:"versions,omitempty"` // nil if the caller may not read the metadata
}

// beginFolder starts a request on a replica that has passed a read barrier. It refuses an empty budget
// before any answer tells about secrets. It also refuses unknown fields: a misspelled or misplaced
// dry_run or expect must not be ignored.
func beginFolder(rq *request.Context) (*singleRequests, error) {
	if !rq.State.BarrierPassed {
		return nil, apierror.ErrStale
	}
	if err := rq.Meter().CheckBudget(1); err != nil {
		return nil, err
	}
	if unknown := rq.IgnoredFields; len(unknown) > 0 {
		return nil, apierror.BadRequest("unknown parameters %v, and nothing was done", unknown)
	}
	for name := range rq.Input.HTTP.URL.Query() {
		if name != "dry_run" && !rq.Fields.Boolean("dry_run") {
			return nil, apierror.BadRequest("%.40q belongs in the body and not in the query, and nothing was done",
				name)
		}
	}
	return newSingleRequests(rq), nil
}

// deleteFolder removes the selected secrets with their history.
func deleteFolder(rq *request.Context) (*wire.Response, error) {
	r, err := beginFolder(rq)
	if err != nil {
		return nil, err
	}
	s, err := findSelection(r, "path")
	if err != nil {
		return nil, err
	}
	sum, err := s.summarize(r, func(name string) {
		r.requireDelete(s, name)
		r.hidesVersions = r.hidesVersions ||
			r.exact && s.versioned && !r.allows(acl.Read, s.apiPath(metadataSection, name), nil)
		r.count(s.apiPath(metadataSection, name))
	})
	if err != nil {
		if apierror.From(err).Status == http.StatusNotFound && !rq.Fields.Boolean("dry_run") &&
			r.allows(acl.Delete, s.apiPath(metadataSection, s.Name), nil) {
			rq.Undo().NoteMiss(&fsm.RecordMiss{Target: fsm.MissedSecrets, Path: s.Mount + s.Name})
		}
		return nil, err
	}
	if s.Name == "" && !rq.Fields.Has("expect") && !rq.Fields.Boolean("dry_run") {
		return nil, apierror.BadRequest("%s is the whole mount, and nothing was done: to delete all its secrets, "+
			"send their number, %d, as expect", s.Mount, sum.Secrets)
	}
	return finishFolder(r, s, &sum, &fsm.DeleteSecrets{
		Caller: rq.CommandCaller(), Path: s.SecretPath, Names: sum.Names, Extra: r.extraRequests(&sum),
	})
}

// finishFolder checks the number of secrets and its cost, and proposes c unless the request is a dry run.
func finishFolder(r *singleRequests, s *selection, sum *kv.Summary, c fsm.Command) (*wire.Response, error) {
	rq := r.rq
	if r.err != nil {
		return nil, r.err
	}
	if want := rq.Fields.Integer("expect"); rq.Fields.Has("expect") && want != int64(sum.Secrets) {
		return nil, apierror.New(http.StatusConflict,
			fmt.Sprintf("%s%s has %d secrets instead of the expected %d, and nothing was done",
				s.Mount, s.Name, sum.Secrets, want))
	}
	data := &folderData{DryRun: rq.Fields.Boolean("dry_run"), Secrets: sum.Secrets}
	if !r.hidesVersions {
		data.Versions = &sum.Versions
	}
	if err := r.checkFunds(sum); err != nil {
		return nil, err
	}
	countRates := rq.Meter().CountRates
	if data.DryRun {
		countRates = rq.Meter().CheckRates
		folder := s.Name[:strings.LastIndexByte(s.Name, '/')+1]
		s.table.Names(s.selected(), func(name string) bool {
			data.Keys = append(data.Keys, name[len(folder):])
			return true
		})
	}
	if err := countRates(&r.rates); err != nil {
		return nil, err
	}
	rs, err := rq.Responder().Prerender(wire.System(data))
	if err == nil && !data.DryRun {
		_, err = rq.Propose(c)
	}
	return rs, err
}
