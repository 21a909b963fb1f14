package mounts

import (
	"errors"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// runEngine runs an engine's handler and commits its result.
func runEngine(rq *request.Context, p *engine.Path, h engine.Handler) (*wire.Response, error) {
	if rq.Fields.Boolean(engine.BindCertificateField) && request.ConstraintsFeature.Missing(rq.Node) {
		return nil, request.ConstraintsFeature.Refusal() // an older node would issue unbound tokens
	}
	if rq.Fields.Text("plugin_version") != "" && !rq.State.BarrierPassed {
		return nil, apierror.ErrStale // a replica that lacks the registration would ignore the version
	}
	if !rq.InRoot() && p != nil {
		if err := checkKeySizes(p.Schema, rq.Fields); err != nil {
			return nil, enginecall.Error(err)
		}
	}
	ctx, cancel := rq.Outbound().Context()
	defer cancel()
	call := enginecall.Request(rq)
	call.Client.DisplayName = rq.Tokens().Profile(&rq.Caller, rq.Input.Token).DisplayName
	call.Client.Identity, call.Client.LoginBar = enginecall.Identity(rq), rq.Origins().LoginBar
	enginecall.AddCertificates(rq)
	rs, err := h(ctx, call)
	if err != nil {
		return nil, enginecall.Error(err)
	}
	if rs == nil {
		rs = &engine.Response{}
	}
	if rs.Login != nil && rq.Outbound().HasCalledOut() {
		rq.Scope().View(rq.ReadClock) // the life of a batch token begins now
	}
	if rs.UsedAllFields {
		rq.IgnoredFields = nil
	}
	addWarnings(rq, rs)
	written := call.Storage.Written()
	writes := written || rq.Op == acl.Update || rq.Op == acl.Create || rq.Op == acl.Delete || rq.Op == acl.Patch
	switch {
	case rq.State.Local && (written || rs.Status != 0):
		return nil, apierror.ErrStale // a batch with refused items has a status, which its client may choose
	case !call.Certificates.Changes.IsEmpty():
		return changeCertificates(rq, rs)
	case rs.Login != nil:
		return finishLogin(rq, rs.Login)
	case rs.Secret != nil && rq.Mount.Engine.Secrets == nil && rq.Mount.Engine.Method == nil:
		return nil, errors.New("an engine without leases has returned a Secret")
	case rs.Secret != nil:
		return issueLease(rq, rs)
	case rs.Then != nil:
		return runNextHandler(rq, ctx, rs.Then)
	case writes && !written && !rq.State.BarrierPassed && !rq.State.Local:
		return nil, apierror.ErrStale // the write may be a no-op only because the replica lags
	}
	out, err := engineResponse(rq, rs)
	if err == nil && writes {
		out, err = rq.Responder().Prerender(out) // stored by the command, or else by the charge
	}
	if err == nil && written {
		c := enginecall.Transaction(rq)
		if rq.Node.Archives() {
			c.Sets = enginecall.SetFields(p, call.Op, rq.Fields)
		}
		_, err = rq.Propose(c)
	}
	if err != nil {
		return nil, err
	}
	if written {
		rq.Responder().AdviseOfMissingPolicies(assignedPolicies(rq))
		rq.Responder().AdviseOfGroupPolicies(assignedPolicies(rq))
	}
	return out, nil
}

// runPublic runs the handler of a path that needs no token. Such a handler must have no effect.
func runPublic(rq *request.Context, h engine.Handler) (*wire.Response, error) {
	ctx, cancel := rq.Outbound().Context()
	defer cancel()
	call := enginecall.Request(rq)
	enginecall.AddCertificates(rq)
	rs, err := h(ctx, call)
	if err != nil {
		return nil, enginecall.Error(err)
	}
	if rs == nil {
		rs = &engine.Response{}
	}
	if call.Storage.Written() || !call.Certificates.Changes.IsEmpty() || rs.Login != nil || rs.Secret != nil ||
		rs.Then != nil {
		return nil, errors.New("the handler of a public path has tried to change the state")
	}
	addWarnings(rq, rs)
	return engineResponse(rq, rs)
}

// addWarnings passes the warnings and the advice of an engine on to the client.
func addWarnings(rq *request.Context, rs *engine.Response) {
	rq.Warnings = append(rq.Warnings, rs.Warnings...)
	for _, text := range rs.Advice {
		rq.Advise("%s", text)
	}
}

// assignedPolicies returns the policies of the roles and users that a login method has written.
func assignedPolicies(rq *request.Context) (names []string) {
	for _, prefix := range engine.PolicyEntries(rq.Mount.Engine.Method) {
		for _, w := range enginecall.Transaction(rq).Writes {
			if w.Kind == fsm.WritePut && strings.HasPrefix(w.Key, prefix) {
				names = append(names, engine.AssignedPolicies(w.Value)...)
			}
		}
	}
	return names
}

func engineResponse(rq *request.Context, rs *engine.Response) (*wire.Response, error) {
	kind := rq.Mount.Entry.Type
	switch {
	case rs.Raw != nil:
		return &wire.Response{Status: rs.Status, Raw: rs.Raw}, nil
	case rq.Op == acl.List && rs.Data == nil:
		return wire.List(rs.Keys, kind)
	case rs.Data == nil && rs.Status == 0:
		if !rq.Responder().HasNoWarnings() {
			return &wire.Response{MountType: kind}, nil
		}
		return nil, nil
	}
	out := &wire.Response{Status: rs.Status}
	if rs.Data != nil {
		out.Data, out.MountType = rs.Data, kind
	}
	return out, nil
}

// readsStillValid reports whether the data that the engine read is unchanged on the local replica.
// If so, its result holds without running it again.
func readsStillValid(rq *request.Context) (valid bool) {
	s := rq.Mount
	if s == nil || s.Request == nil || s.LockedOut {
		return false // a lockout may have ended, and checking again is cheap
	}
	rq.Scope().View(func(v fsm.ScopeView) {
		valid = v.MountTable().Unchanged(s.Entry.Path, s.Entry.UUID, s.Epoch) &&
			s.Request.Storage.StillValid(v.MountTable().Storage(s.Entry.UUID))
	})
	return valid
}
