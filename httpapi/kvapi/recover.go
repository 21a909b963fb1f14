package kvapi

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/internal/moment"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var recoverFields = engine.Fields{"path": engine.Text, "to": engine.Text, "overwrite": engine.Boolean}

// recoveredSecrets is the answer to a recovery. The lists have the paths at the destination.
type recoveredSecrets struct {
	moment.Recovery
	Recovered   []string `json:"recovered"`   // were missing, and return with their history
	Overwritten []string `json:"overwritten"` // get their former value as a new version
	Skipped     []string `json:"skipped"`     // have another value, and keep it
	Unchanged   int      `json:"unchanged"`
}

// recoverer is a copier whose source is a mount at an earlier moment.
type recoverer struct {
	copier
	data    recoveredSecrets
	missing map[string]bool // by the name in the source
	writes  []fsm.WriteSecret
}

// recoverSecrets brings back a folder or a secret. It needs the rights of a copy.
func recoverSecrets(rq *request.Context) (*wire.Response, error) {
	r, err := newRecoverer(rq)
	if err != nil {
		return nil, err
	}
	sum, err := r.from.summarize(r.singleRequests, r.checkSource)
	if err != nil {
		return nil, err
	}
	if sum.Memory+max(0, len(r.to.Name)-len(r.from.Name))*(sum.Secrets+sum.Versions) > fsm.MaxRecoveredBytes {
		return nil, apierror.BadRequest("%s%s has more than %d MiB, the most for one step: "+
			"take its subfolders one by one", r.from.Mount, r.from.Name, fsm.MaxRecoveredBytes>>20)
	}
	r.from.table.Names(r.from.selected(), r.addSecret)
	r.fail(r.checkFunds(&sum))
	if r.data.DryRun {
		r.fail(rq.CheckRates(&r.rates))
	} else if r.err == nil {
		r.fail(rq.CountRates(&r.rates))
	}
	if r.err != nil {
		return nil, r.err
	}
	if n := len(r.data.Skipped); n > 0 {
		rq.Warn("%d secrets have another value by now, and keep it: "+
			"write the former values over them with overwrite=true, or beside them with to", n)
	}
	if n := len(r.writes); n > 0 && !r.to.versioned {
		rq.Warn("%s keeps no history, so the present values of %d secrets are lost", r.to.Mount, n)
	}
	if len(r.missing)+len(r.writes) == 0 {
		return moment.Finish(rq, &r.data, nil)
	}
	return moment.Finish(rq, &r.data, &fsm.RecoverSecrets{
		Copy: fsm.CopySecrets{
			Caller: rq.CommandCaller(), From: fsm.SecretPath{Name: r.from.Name}, To: r.to.SecretPath,
			Bindings: r.bindings, Extra: r.extraRequests(&sum),
		},
		Rows:   fsm.RowsOfTable(r.from.table.Only(r.from.selected(), func(name string) bool { return r.missing[name] })),
		Writes: r.writes,
	})
}

func newRecoverer(rq *request.Context) (r *recoverer, err error) {
	r = &recoverer{
		missing: map[string]bool{},
		data:    recoveredSecrets{Recovered: []string{}, Overwritten: []string{}, Skipped: []string{}},
	}
	path, destination := strings.TrimPrefix(rq.Fields.Text("path"), "/"), "path"
	if rq.Fields.Has("to") {
		destination = "to"
	}
	if r.singleRequests, err = beginFolder(rq); err != nil {
		return nil, err
	}
	if err := checkSelection("path", path); err != nil {
		return nil, err
	}
	if r.to, err = findSelection(r.singleRequests, destination); err != nil {
		return nil, err
	}
	if r.data.Recovery, err = moment.Read(rq, fsm.RewindForRecovery, func(_ *fsm.Rewind, past *fsm.Machine) error {
		if mt, _ := past.MountTable().Containing(path); mt.Type == fsm.SecretsMountType && r.acl.GrantsBelow(mt.Path) {
			r.from = &selection{
				SecretPath: fsm.SecretPath{Mount: mt.Path, UUID: mt.UUID, Name: path[len(mt.Path):]},
				versioned:  request.IsVersionedKV(&mt), table: past.Secrets().Table(mt.UUID),
			}
		}
		return nil
	}); err != nil {
		return nil, err
	}
	if r.to, err = findSelection(r.singleRequests, destination); err != nil { // the replay has taken a while
		return nil, err
	}
	return r, r.checkPaths(path)
}

func (r *recoverer) checkPaths(path string) error {
	switch {
	case r.from == nil:
		return apierror.New(http.StatusNotFound,
			fmt.Sprintf("at %s, %q was not in a KV mount that this token may use", r.data.Time, path))
	case r.from.UUID == r.to.UUID: // the mount may have been upgraded since
		r.from.versioned = r.to.versioned
	case r.from.versioned != r.to.versioned:
		return apierror.BadRequest("%s had another KV version than %s has: recover into a mount of the same version",
			r.from.Mount, r.to.Mount)
	}
	if r.to.versioned {
		r.decoder = versionedDecoder{}
	}
	forms := fsm.CopySecrets{From: fsm.SecretPath{Name: r.from.Name}, To: r.to.SecretPath}
	return forms.CheckDestination(kv.Table{}, kv.Table{})
}

// addSecret checks the rights for one secret of the source, and decides what happens to it.
func (r *recoverer) addSecret(name string) (ok bool) {
	to := r.to.secret(r.newName(name))
	present, exists := r.to.table.Secret(to.Name)
	if !exists {
		r.missing[name], r.data.Recovered = true, append(r.data.Recovered, to.Mount+to.Name)
		return r.rebindSecret(name)
	}
	r.count(r.to.apiPath(dataSection, to.Name))
	r.requireRead(r.to, to.Name) // the answer tells whether the values are equal
	s, _ := r.from.table.Secret(name)
	old, stored := r.from.table.Version(name, s.Current)
	if r.err != nil || !stored || s.Current == 0 || !old.Readable(r.rq.State.Now) {
		r.data.Unchanged++
		return r.err == nil
	}
	value, key, err := open(r.rq.Node, r.from.secret(name), &old)
	switch r.fail(err); {
	case r.err != nil:
	case bytes.Equal(value, r.presentValue(to, &present)):
		r.data.Unchanged++
	case r.rq.Fields.Boolean("overwrite"):
		r.addWrite(to, &present, &old, value, key)
	default:
		r.data.Skipped = append(r.data.Skipped, to.Mount+to.Name)
	}
	return r.err == nil
}

// presentValue returns the JSON of the current version at the destination, nil if it is not readable.
func (r *recoverer) presentValue(to *fsm.SecretPath, s *kv.Secret) []byte {
	v, stored := r.to.table.Version(to.Name, s.Current)
	if !stored || s.Current == 0 || !v.Readable(r.rq.State.Now) {
		return nil
	}
	value, _, err := open(r.rq.Node, to, &v)
	r.fail(err)
	return value
}

// addWrite makes a former version the next one of an existing secret.
func (r *recoverer) addWrite(to *fsm.SecretPath, present *kv.Secret, old *kv.Version, value []byte, key bindingKey) {
	fields, _ := field.ReadJSON(value) // the value was valid when it was written
	next, writer := uint64(1), writerOf(r.rq)
	if r.to.versioned {
		next, fields = present.Current+1, map[string]any{"data": fields}
	}
	r.require(acl.Update, r.to.apiPath(dataSection, to.Name), fields)
	r.data.Overwritten = append(r.data.Overwritten, to.Mount+to.Name)
	r.writes = append(r.writes, fsm.WriteSecret{
		Caller: r.rq.CommandCaller(), Path: *to, Sealed: []byte(old.Sealed), First: next,
		Bindings: key.appendBindings(nil, to, next, 1), CAS: fsm.ExpectVersion(present.Current), Exists: true,
		Accessor: writer.Accessor, Actor: writer.Actor, Unversioned: !r.to.versioned,
	})
}
