package kvapi

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/apierror"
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
	// Unreadable have a former value that is destroyed or deleted. A missing one returns all the same.
	Unreadable []string `json:"unreadable"`
	Unchanged  int      `json:"unchanged"`
}

// recoverer is a copier whose source is a mount at an earlier moment.
type recoverer struct {
	copier
	data          recoveredSecrets
	steps         []fsm.Command
	olderVersions []fsm.Command // follow the steps
	secretsOfStep []int
	size          int      // of the last step
	displaced     int      // counts the overwritten secrets that keep only one version
	shortened     []string // the paths of the secrets that return without their oldest versions
}

// recoverSecrets brings back a folder or a secret. The caller is a root token.
func recoverSecrets(rq *request.Context) (*wire.Response, error) {
	r, err := newRecoverer(rq)
	if err != nil {
		return nil, err
	}
	// The bound of a selection is that of one step, and a recovery takes as many as it needs.
	if sum, err := r.from.summarize(r.singleRequests, func(string) {}); err != nil && !sum.TooLarge {
		return nil, err
	}
	if r.from.table.Names(r.from.selected(), r.addSecret); r.err != nil {
		return nil, r.err
	}
	if n := len(r.data.Skipped); n > 0 {
		rq.Warn("secrets that have another value by now keep it (%d): "+
			"write the former values over them with overwrite=true, or beside them with to", n)
	}
	if n := len(r.data.Unreadable); n > 0 {
		rq.Warn("former values that are destroyed or deleted stay so (%d, such as %s): "+
			"`grove undo` takes a mistaken destruction back", n, r.data.Unreadable[0])
	}
	if r.displaced > 0 {
		rq.Warn("secrets that keep only one version lose their present values: %d in %s", r.displaced, r.to.Mount)
	}
	if n := len(r.shortened); n > 0 {
		rq.Warn("secrets with too large a history return without their oldest versions (%d, such as %s): "+
			"recover those from an earlier moment, with to", n, r.shortened[0])
	}
	for _, paths := range [][]string{r.data.Recovered, r.data.Overwritten, r.data.Skipped, r.data.Unreadable} {
		moment.Show(rq, paths)
	}
	return r.proposeSteps()
}

func (r *recoverer) proposeSteps() (rs *wire.Response, err error) {
	if r.steps = append(r.steps, r.olderVersions...); len(r.steps) == 0 || r.data.DryRun {
		return moment.Finish(r.rq, &r.data, nil)
	}
	for i, step := range r.steps {
		if i < len(r.steps)-1 {
			_, err = r.rq.ProposeFirstStep(step)
		} else {
			rs, err = moment.Finish(r.rq, &r.data, step)
		}
		if err != nil {
			return nil, r.failureOfStep(i, err)
		}
	}
	return rs, nil
}

// failureOfStep tells what the earlier steps have done. A repeat finds those secrets unchanged.
func (r *recoverer) failureOfStep(step int, err error) error {
	e, _ := errors.AsType[*fsm.Error](err)
	unknown := e != nil && e.Code == fsm.OutcomeUnknown ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
	if step == 0 && (!unknown || len(r.steps) == 1) {
		return err
	}
	done, when := 0, "the same moment"
	for _, n := range r.secretsOfStep[:min(step, len(r.secretsOfStep))] {
		done += n
	}
	if r.rq.Fields.Has("time") { // an age would name a later moment by now
		when = "the time " + r.rq.Fields.Text("time")
	}
	return fsm.Errorf(fsm.OutcomeUnknown, "the recovery has stopped after at least %d of %d secrets: "+
		"repeat it with %s to get the others: %v", done, len(r.data.Recovered)+len(r.data.Overwritten), when, err)
}

// stepFor returns the command that takes one more secret of that size.
func (r *recoverer) stepFor(size int) *fsm.RecoverSecrets {
	if r.size += size; len(r.steps) == 0 || r.size > fsm.MaxRecoveredBytes {
		r.size, r.steps = size, append(r.steps, &fsm.RecoverSecrets{Copy: fsm.CopySecrets{
			Caller: r.rq.CommandCaller(), From: fsm.SecretPath{Name: r.from.Name}, To: r.to.SecretPath,
		}})
		r.secretsOfStep = append(r.secretsOfStep, 0)
	}
	r.secretsOfStep[len(r.steps)-1]++
	return r.steps[len(r.steps)-1].(*fsm.RecoverSecrets)
}

func newRecoverer(rq *request.Context) (r *recoverer, err error) {
	r = &recoverer{data: recoveredSecrets{
		Recovered: []string{}, Overwritten: []string{}, Skipped: []string{}, Unreadable: []string{},
	}}
	path, destination := strings.TrimPrefix(rq.Fields.Text("path"), "/"), "path"
	if rq.Fields.Has("to") {
		if destination = "to"; rq.Fields.Text("to") == "" {
			return nil, apierror.BadRequest("field to is empty: name another path, or omit it to use the former one")
		}
	}
	if r.singleRequests, err = beginFolder(rq); err != nil {
		return nil, err
	}
	if err := checkSelection("path", path); err != nil {
		return nil, err
	}
	home, rest, err := moment.Locate(rq, path)
	if err != nil {
		return nil, err
	}
	if err := r.findDestination(home, destination); err != nil {
		return nil, err
	}
	key := home.Key(rest)
	if r.data.Recovery, err = moment.Read(rq, fsm.RewindForRecovery, func(past fsm.PastView) error {
		if mt, _ := past.MountTable().Containing(key); mt.Type == fsm.SecretsMountType {
			r.from = &selection{
				SecretPath: fsm.SecretPath{Mount: mt.Path, UUID: mt.UUID, Name: key[len(mt.Path):]},
				versioned:  request.IsVersionedKV(&mt), table: past.Secrets().Table(mt.UUID),
			}
		}
		return nil
	}); err != nil {
		return nil, err
	}
	if err := r.findDestination(home, destination); err != nil { // the replay has taken a while
		return nil, err
	}
	return r, r.checkPaths(path)
}

// findDestination sets r.to, whose mount is a key.
func (r *recoverer) findDestination(home namespace.ID, field string) error {
	path, err := moment.LocateDestination(r.rq, home, strings.TrimPrefix(r.rq.Fields.Text(field), "/"))
	if err != nil {
		return err
	}
	var mt mount.Mount
	r.to = new(selection)
	r.rq.Cluster().View(func(v fsm.ClusterView) {
		mt, _ = v.MountTable().Containing(home.Key(path))
		r.to.table = v.Secrets().Table(mt.UUID)
	})
	mt.Path = namespace.NameOf(mt.Path)
	err = r.to.locate(r.singleRequests, field, path, &mt)
	r.to.Mount = home.Key(r.to.Mount)
	return err
}

func (r *recoverer) checkPaths(path string) error {
	switch {
	case r.from == nil:
		return apierror.New(http.StatusNotFound,
			fmt.Sprintf("at %s, %q was not in a KV mount", r.data.Time, path))
	case r.from.UUID == r.to.UUID: // the mount may have been upgraded since
		r.from.versioned = r.to.versioned
	case r.from.versioned != r.to.versioned:
		return apierror.BadRequest("%s had another KV version than %s has: recover into a mount of the same version",
			r.from.Mount, r.to.Mount)
	}
	forms := fsm.CopySecrets{From: fsm.SecretPath{Name: r.from.Name}, To: r.to.SecretPath}
	return forms.CheckDestination(kv.Table{}, kv.Table{})
}

// addSecret decides what happens to one secret of the source.
func (r *recoverer) addSecret(name string) (ok bool) {
	to := r.to.secret(r.newName(name))
	present, exists := r.to.table.Secret(to.Name)
	s, _ := r.from.table.Secret(name)
	old, _ := r.from.table.Version(name, s.Current)
	unreadable := s.Current > 0 && !old.Readable(r.rq.State.Now)
	if unreadable {
		r.data.Unreadable = append(r.data.Unreadable, to.Mount+to.Name)
	}
	if !exists {
		r.addMissing(name)
		return r.err == nil
	}
	if present.Current == s.Current { // an earlier recovery may have stopped within the history
		r.addOlderVersions(name, present)
	}
	if s.Current == 0 {
		r.data.Unchanged++
	}
	if !r.proceed() || s.Current == 0 || unreadable {
		return r.err == nil
	}
	value, key, err := open(r.rq.Node, r.from.secret(name), &old)
	switch r.fail(err); {
	case r.err != nil:
	case bytes.Equal(value, r.presentValue(to, &present)):
		r.data.Unchanged++
	case r.rq.Fields.Boolean("overwrite"):
		r.addWrite(to, &present, &old, key)
	default:
		r.data.Skipped = append(r.data.Skipped, to.Mount+to.Name)
	}
	return r.err == nil
}

// addMissing brings back a secret with as many of its newest versions as fit into one step, and then the others.
func (r *recoverer) addMissing(name string) {
	path := r.to.Mount + r.newName(name)
	t := r.from.table.Only(kv.Selection(name), func(string) bool { return true })
	for r.sizeOf(t) > fsm.MaxRecoveredBytes && t.Usage().Versions > 1 {
		t = t.DropOldest(name)
	}
	newest, _ := t.Secret(name)
	r.addOlderVersions(name, newest)
	r.bindings = r.bindings[:0]
	if custom, ok := t.Version(name, kv.CustomMetadata); ok {
		r.rebind(name, &custom)
	}
	t.Versions(name, func(v kv.Version) bool {
		if !v.Destroyed {
			r.rebind(name, &v)
		}
		return r.err == nil
	})
	step := r.stepFor(r.sizeOf(t))
	step.Rows, step.Copy.Bindings = append(step.Rows, fsm.RowsOfTable(t)...), append(step.Copy.Bindings, r.bindings...)
	r.data.Recovered = append(r.data.Recovered, path)
}

// addOlderVersions completes the history of a secret whose newest versions are at the destination.
func (r *recoverer) addOlderVersions(name string, partial kv.Secret) {
	to, older := r.to.secret(r.newName(name)), r.from.table.OlderVersions(name, partial, r.to.table.Config)
	if len(older) > 0 && !r.rq.Node.SupportsVersion(fsm.UndoVersion) {
		r.shortened = append(r.shortened, to.Mount+to.Name)
		return
	}
	for i := range older {
		if v := &older[i]; !v.Destroyed {
			r.bindings = r.bindings[:0]
			r.rebind(name, v)
			v.Binding = string(r.bindings)
		}
	}
	s, _ := r.from.table.Secret(name)
	r.olderVersions = append(r.olderVersions, fsm.VersionSteps(r.rq.CommandCaller(), *to, s, older)...)
}

// sizeOf returns the fsm.RecoveredSize of some secrets under their new names.
func (r *recoverer) sizeOf(t kv.Table) int {
	u := t.Usage()
	rows := u.Secrets + u.Versions
	return fsm.RecoveredSize(u.Memory+rows*max(0, len(r.to.Name)-len(r.from.Name)), rows)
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
func (r *recoverer) addWrite(to *fsm.SecretPath, present *kv.Secret, old *kv.Version, key bindingKey) {
	next, writer := uint64(1), writerOf(r.rq)
	if r.to.versioned {
		next = present.Current + 1
	}
	if !r.to.versioned || present.Settings.Effective(r.to.table.Config).MaxVersions == 1 {
		r.displaced++
	}
	r.data.Overwritten = append(r.data.Overwritten, to.Mount+to.Name)
	step := r.stepFor(fsm.RecoveredSize(len(to.Name)+len(old.Sealed), fsm.RowsPerRecoveredWrite))
	step.Writes = append(step.Writes, fsm.WriteSecret{
		Caller: r.rq.CommandCaller(), Path: *to, Sealed: []byte(old.Sealed), First: next,
		Bindings: key.appendBindings(nil, to, next, 1), CAS: fsm.ExpectVersion(present.Current), Exists: true,
		Accessor: writer.Accessor, Actor: writer.Actor, Unversioned: !r.to.versioned,
	})
}
