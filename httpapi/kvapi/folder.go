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
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	deleteFolderFields = engine.Fields{"path": engine.Text, "dry_run": engine.Boolean, "expect": engine.Integer}
	copyFolderFields   = engine.Fields{"from": engine.Text, "to": engine.Text, "dry_run": engine.Boolean, "expect": engine.Integer}
)

// folderData is the answer to a deletion, move or copy.
type folderData struct {
	DryRun   bool     `json:"dry_run"`
	Keys     []string `json:"keys,omitempty"`
	Secrets  int      `json:"secrets"`
	Versions int      `json:"versions"`
}

// beginFolder returns the caller's rights, on a replica that has passed a read barrier. It refuses
// unknown fields: a misspelled or misplaced dry_run or expect must not be ignored.
func beginFolder(rq *request.Context) (*secretRights, error) {
	if !rq.State.BarrierPassed {
		return nil, apierror.ErrStale
	}
	if unknown := rq.Outcome.IgnoredFields; len(unknown) > 0 {
		return nil, apierror.BadRequest("unknown parameters %v, and nothing was done", unknown)
	}
	for name := range rq.Input.HTTP.URL.Query() {
		if name != "dry_run" && !rq.Fields.Boolean("dry_run") {
			return nil, apierror.BadRequest("%.40q belongs in the body and not in the query, and nothing was done", name)
		}
	}
	return &secretRights{acl: rq.Node.TokenACL(&rq.Caller, 0)}, nil
}

// deleteFolder removes the selected secrets with their history.
func deleteFolder(rq *request.Context) (*wire.Response, error) {
	rights, err := beginFolder(rq)
	if err != nil {
		return nil, err
	}
	s, err := findSelection(rq, rights.acl, "path")
	if err != nil {
		return nil, err
	}
	sum, err := s.summarize(rights, func(name string) { rights.requireDelete(s, name) })
	if err != nil {
		return nil, err
	}
	if s.Name == "" && !rq.Fields.Has("expect") && !rq.Fields.Boolean("dry_run") {
		return nil, apierror.BadRequest("%s is the whole mount, and nothing was done: to delete all its secrets, send their number, %d, as expect", s.Mount, sum.Secrets)
	}
	return finishFolder(rq, s, &sum, &fsm.DeleteSecrets{Caller: rq.CommandCaller(), Path: s.SecretPath, Names: sum.Names})
}

// copyFolder copies or moves the selected secrets with their history.
func copyFolder(rq *request.Context, move bool) (*wire.Response, error) {
	c, err := newCopier(rq, move)
	if err != nil {
		return nil, err
	}
	sum, err := c.from.summarize(c.rights, c.checkSecret)
	if err != nil {
		return nil, err
	}
	if sum.Memory > kv.MaxSelectedMemory {
		return nil, apierror.BadRequest("%s%s has more than %d MiB, the most for one step: take its subfolders one by one", c.from.Mount, c.from.Name, kv.MaxSelectedMemory>>20)
	}
	c.from.table.Names(c.from.selected(), c.rebindSecret)
	if c.rights.err != nil {
		return nil, c.rights.err
	}
	command := &fsm.CopySecrets{Caller: rq.CommandCaller(), From: c.from.SecretPath, To: c.to.SecretPath, Content: sum.Content, Bindings: c.bindings, Move: move}
	if err := command.CheckDestination(c.from.table, c.to.table); err != nil {
		return nil, err
	}
	return finishFolder(rq, c.from, &sum, command)
}

// finishFolder checks the expected number of secrets, and proposes c unless the request is a dry run.
func finishFolder(rq *request.Context, s *selection, sum *kv.Summary, c fsm.Command) (*wire.Response, error) {
	if want := rq.Fields.Integer("expect"); rq.Fields.Has("expect") && want != int64(sum.Secrets) {
		return nil, apierror.New(http.StatusConflict, fmt.Sprintf("%s%s has %d secrets instead of the expected %d, and nothing was done", s.Mount, s.Name, sum.Secrets, want))
	}
	data := &folderData{DryRun: rq.Fields.Boolean("dry_run"), Secrets: sum.Secrets, Versions: sum.Versions}
	if data.DryRun {
		folder := s.Name[:strings.LastIndexByte(s.Name, '/')+1]
		s.table.Names(s.selected(), func(name string) bool {
			data.Keys = append(data.Keys, name[len(folder):])
			return true
		})
	}
	rs, err := rq.Prerender(&wire.Response{Data: data, MountType: "system"})
	if err == nil && !data.DryRun {
		_, err = rq.Propose(c)
	}
	return rs, err
}

// copier checks the rights for a copy or move, and computes its bindings. It stops at the first
// error, which it keeps in rights.err.
type copier struct {
	rq       *request.Context
	rights   *secretRights
	from, to *selection
	move     bool
	bindings []byte
}

func newCopier(rq *request.Context, move bool) (c *copier, err error) {
	c = &copier{rq: rq, move: move}
	if c.rights, err = beginFolder(rq); err != nil {
		return nil, err
	}
	if c.from, err = findSelection(rq, c.rights.acl, "from"); err != nil {
		return nil, err
	}
	if c.to, err = findSelection(rq, c.rights.acl, "to"); err != nil {
		return nil, err
	}
	if c.from.versioned != c.to.versioned {
		return nil, apierror.BadRequest("%s and %s have different KV versions: upgrade the mount of version 1 first", c.from.Mount, c.to.Mount)
	}
	// Without secrets, only the forms of the two paths are checked.
	return c, (&fsm.CopySecrets{From: c.from.SecretPath, To: c.to.SecretPath}).CheckDestination(kv.Table{}, kv.Table{})
}

// checkSecret checks the rights that do not depend on the content of a secret.
func (c *copier) checkSecret(name string) {
	c.rights.requireRead(c.from, name)
	if c.move {
		c.rights.requireDelete(c.from, name)
	}
}

// rebindSecret checks the remaining rights for a secret, and appends the bindings of its new name.
func (c *copier) rebindSecret(name string) (ok bool) {
	t, newName := c.from.table, c.from.selected().Rename(name, c.to.selected())
	s, _ := t.Secret(name)
	if c.from.versioned {
		c.rights.requireCreate(c.to, newName, &s)
	}
	if custom, ok := t.Version(name, kv.CustomMetadata); ok {
		c.rebind(name, newName, &custom)
	}
	t.Versions(name, func(v kv.Version) bool {
		if v.Destroyed {
			return true
		}
		if value := c.rebind(name, newName, &v); c.from.versioned {
			c.rights.requireHistory(c.from, name, &s, &v, c.rq.State.Now)
		} else {
			data, _ := field.ReadJSON(value) // policies may restrict the fields; the value was valid when it was written
			c.rights.require(acl.Create, c.to.apiPath(dataSection, newName), data)
		}
		return c.rights.err == nil
	})
	return c.rights.err == nil
}

// rebind appends the new binding of a version, and returns its value.
func (c *copier) rebind(name, newName string, v *kv.Version) []byte {
	if c.rights.err != nil {
		return nil
	}
	value, key, err := open(c.rq.Node, c.from.secret(name), v)
	if c.rights.err = err; err == nil {
		c.bindings = key.appendBindings(c.bindings, c.to.secret(newName), v.Number, 1)
	}
	return value
}
