package kvapi

import (
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	optionFields = engine.Fields{"cas": engine.Integer}
	writeFields  = engine.Fields{"data": engine.Object, "options": engine.Object}.With(optionFields)
)

// The number of versions for which a write carries bindings: in a first attempt without rivals, and at most.
// The latter exceeds the number of requests that a cluster runs at once by default.
const (
	minBindings = 4
	maxBindings = 8192
)

// maxActor bounds the display name that a version stores, in bytes.
const maxActor = 128

// writeData adds a version.
func (a *API) writeData(rq *request.Context) (*wire.Response, error) {
	data, cas, err := decodeWrite(rq)
	if err != nil {
		return nil, err
	}
	first, count := uint64(cas), 1 // with check-and-set, only the version after the expected one can result
	rivals := a.rivals.of(pathOf(rq))
	if cas == 0 {
		t, err := tableOf(rq)
		if err != nil {
			return nil, err
		}
		s, _ := t.Secret(pathOf(rq).Name)
		expected := rivals.enter()
		defer rivals.leave()
		first, count = s.Current+1, min(minBindings<<(3*min(rq.Auth.Evaluations-1, 4))+2*expected, maxBindings)
	}
	c, err := newWrite(rq, data, first, count)
	if err != nil {
		return nil, err
	}
	c.CAS = cas
	r, err := rq.Propose(c)
	if err == nil && cas == 0 {
		v, _ := r.WrittenSecret()
		rivals.record(v.Number - min(first, v.Number))
	}
	return showWritten(rq, &r, withCASRemedy(rq, err))
}

// decodeWrite returns the fields of a write or a patch, and refuses a response that cannot be wrapped.
func decodeWrite(rq *request.Context) (data map[string]any, cas fsm.CheckAndSet, err error) {
	if rq.Input.Data["data"] == nil {
		return nil, 0, apierror.BadRequest("no data provided")
	}
	if options := rq.Fields.Object("options"); len(options) > 0 {
		if err := field.RefuseDryRun(field.DryRunValues(options)); err != nil {
			return nil, 0, err
		}
		v, ignored, _, err := field.Decode(optionFields, options, nil)
		if err != nil {
			return nil, 0, apierror.BadRequest("error parsing check-and-set parameter: " +
				"options.cas must be a whole number")
		}
		if err := field.CheckNearMisses(optionFields, options, ignored); err != nil {
			return nil, 0, err
		}
		if len(ignored) > 0 {
			rq.Advise("The option %s was ignored: cas is the only one", request.QuoteName(ignored[0]))
		}
		cas = checkAndSet(v, "cas")
	}
	if cas, err = withCASBesideData(rq, cas); err != nil {
		return nil, 0, err
	}
	return rq.Fields.Object("data"), cas, rq.Wrapper().CheckAfterEffect()
}

// withCASBesideData returns the check-and-set of a request whose options ask for inOptions. Beside data, a 0
// is ignored as in Vault, because Terraform sends it unasked.
func withCASBesideData(rq *request.Context, inOptions fsm.CheckAndSet) (fsm.CheckAndSet, error) {
	beside := checkAndSet(rq.Fields, "cas")
	switch {
	case beside == 0:
		return inOptions, nil
	case rq.Fields.Integer("cas") == 0:
		rq.IgnoredFields = wire.Union(rq.IgnoredFields, []string{"cas"})
		return inOptions, nil
	case inOptions != 0 && inOptions != beside:
		return 0, apierror.BadRequest("cas and options.cas differ, and nothing was done: send only options.cas")
	}
	return beside, nil
}

// withCASRemedy explains the mismatch of a cas beside data. Vault ignores that field, so a program may send a
// constant there. err may be nil.
func withCASRemedy(rq *request.Context, err error) error {
	if err == nil || rq.Fields.Integer("cas") == 0 || err.Error() != refusal.New(refusal.CASMismatch).Error() {
		return err
	}
	return apierror.BadRequest("%v: Grove also applies a cas beside data, so send the current version there, "+
		"or remove the field, which is the argument cas in Terraform", err)
}

// checkAndSet converts a field that holds an expected version. No version matches a negative number.
func checkAndSet(v engine.Values, name string) fsm.CheckAndSet {
	if !v.Has(name) {
		return 0
	}
	return fsm.ExpectVersion(min(uint64(v.Integer(name)), 1<<63))
}

// newWrite returns the command that stores data as one of count versions from first on.
func newWrite(rq *request.Context, data map[string]any, first uint64, count int) (*fsm.WriteSecret, error) {
	sealed, key, err := seal(rq.Node, data)
	if err != nil {
		return nil, err
	}
	writer := writerOf(rq)
	c := &fsm.WriteSecret{
		Caller: callerOf(rq), Path: pathOf(rq), Sealed: sealed, First: first, Exists: rq.Auth.TargetExists,
		Accessor: writer.Accessor, Actor: writer.Actor,
	}
	c.Bindings = key.appendBindings(make([]byte, 0, count*kv.BindingBytes), &c.Path, first, count)
	return c, nil
}

// writerOf returns the caller as a version records it.
func writerOf(rq *request.Context) kv.Writer {
	actor := rq.Tokens().Profile(&rq.Caller, rq.Input.Token).DisplayName
	return kv.Writer{Accessor: rq.Caller.Accessor, Actor: strings.ToValidUTF8(actor[:min(len(actor), maxActor)], "")}
}

// showWritten renders the result of a write or a patch.
func showWritten(rq *request.Context, r *fsm.Result, err error) (*wire.Response, error) {
	if err != nil {
		return nil, err
	}
	v, sealed := r.WrittenSecret()
	rq.Outcome.Secret.Version = v.Number
	custom := null
	if p := pathOf(rq); sealed.Sealed != "" {
		// The write has happened, so metadata that this node cannot open must not make it look failed.
		if value, _, err := open(rq.Node, &p, &sealed); err == nil {
			custom = value
		}
	}
	b := make([]byte, 0, versionInfoBytes+len(custom))
	return dataResponse(wire.Encoded(appendVersionInfo(rq.Clock().Calendar(), b, &v, custom))), nil
}
