package kvapi

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// selection is the folder or secret that a field of a request names, with the state of its mount.
type selection struct {
	fsm.SecretPath
	versioned bool
	table     kv.Table
}

// findSelection resolves a field such as "secret/team/".
func findSelection(r *singleRequests, field string) (*selection, error) {
	found, err := findSelections(r, field)
	if err != nil {
		return nil, err
	}
	return &found[0], nil
}

// findSelections resolves several fields in one state. With a source and a destination from two states, a
// move could be refused for a conflict that has never existed.
func findSelections(r *singleRequests, fields ...string) ([]selection, error) {
	found, mounts := make([]selection, len(fields)), make([]mount.Mount, len(fields))
	pathOf := func(field string) string { return strings.TrimPrefix(r.rq.Fields.Text(field), "/") }
	r.rq.Scope().View(func(v fsm.ScopeView) {
		for i, field := range fields {
			mounts[i], _ = v.MountTable().Containing(pathOf(field))
			found[i].table = v.Secrets().Table(mounts[i].UUID)
		}
	})
	for i, field := range fields {
		if err := found[i].locate(r, field, pathOf(field), &mounts[i]); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// locate sets the path of s within mt. Only a caller with some right in a mount learns whether the mount exists.
func (s *selection) locate(r *singleRequests, field, path string, mt *mount.Mount) error {
	rq, rules := r.rq, r.acl
	if err := checkSelection(field, path); err != nil {
		return err
	}
	if e := rq.Node.Engines.Of(mt); e == nil || e.Match == nil || !rules.GrantsBelow(mt.Path) {
		status := http.StatusForbidden
		if rules.Allowed(acl.Request{Op: acl.Read, Path: "sys/mounts"}).Allowed && (e == nil || e.Match == nil) {
			status = http.StatusBadRequest
		}
		return apierror.New(status,
			fmt.Sprintf("%s: %q is not in a KV mount that this token may use; a folder ends in a slash, "+
				"as in secret/team/", field, path))
	}
	s.SecretPath, s.versioned = fsm.SecretPath{Mount: mt.Path, UUID: mt.UUID, Name: path[len(mt.Path):]},
		request.IsVersionedKV(mt)
	return nil
}

// checkSelection refuses a path that no URL can name, so that no secret becomes unreachable.
func checkSelection(field, path string) error {
	if path == "" {
		return apierror.BadRequest("%s is missing: name a folder such as secret/team/, or one secret", field)
	}
	return request.CheckPathField(field, path)
}

func (s *selection) selected() kv.Selection { return kv.Selection(s.Name) }

// secret returns the path of a secret in the mount of s.
func (s *selection) secret(name string) *fsm.SecretPath {
	return &fsm.SecretPath{Mount: s.Mount, UUID: s.UUID, Name: name}
}

// apiPath returns the path at which policies see a name. KV version 1 has no sections.
func (s *selection) apiPath(section, name string) string {
	if !s.versioned {
		return s.Mount + name
	}
	return s.Mount + section + name
}

// summarize returns the content of the selection, after check has accepted each secret. The caller
// must be allowed to list a folder before an error names anything in it. One secret is checked even
// if it is missing, so that a refusal does not tell whether it exists.
func (s *selection) summarize(r *singleRequests, check func(name string)) (kv.Summary, error) {
	// A caller beyond its rate limit learns nothing, and a refused request counts too.
	r.rates.Include(s.apiPath(metadataSection, s.Name))
	r.fail(r.rq.Meter().CountRates(&r.rates))
	if s.selected().IsFolder() {
		r.require(acl.List, s.apiPath(metadataSection, s.Name), nil)
	} else {
		check(s.Name)
	}
	if r.err != nil {
		return kv.Summary{}, r.err
	}
	rows := 0
	sum := s.table.SummarizeWhile(s.selected(), func() bool {
		rows++
		return rows%rowsPerStep != 0 || r.proceed()
	})
	switch {
	case r.err != nil:
	case sum.TooLarge:
		return sum, apierror.BadRequest("%s%s has more than %d secrets and versions, the most for one step: "+
			"take its subfolders one by one", s.Mount, s.Name, kv.MaxSelectedRows)
	case sum.Secrets == 0 && !s.selected().IsFolder():
		return sum, apierror.New(http.StatusNotFound,
			fmt.Sprintf("there is no secret %s%s; a folder ends in a slash", s.Mount, s.Name))
	case sum.Secrets == 0:
		return sum, apierror.New(http.StatusNotFound, fmt.Sprintf("there is no secret below %s%s", s.Mount, s.Name))
	case s.selected().IsFolder():
		s.checkFolder(r, check)
	}
	return sum, r.err
}

func (s *selection) checkFolder(r *singleRequests, check func(name string)) {
	walk := folderWalk{mayList: func(folder string) bool {
		path := s.apiPath(metadataSection, s.Name+folder)
		r.require(acl.List, path, nil)
		r.rates.Include(path)
		return r.err == nil
	}}
	s.table.Names(s.selected(), func(name string) bool {
		if walk.firstDenied(name[len(s.Name):]) == "" {
			check(name)
		}
		return r.err == nil
	})
}
