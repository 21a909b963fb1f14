package mounts

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/password"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// EngineTimeout limits an engine's handler, including its calls to external systems.
const EngineTimeout = 20 * time.Second

// engineRequest returns the request for the engine. Its transaction reads the storage snapshot that
// was taken when the route was found.
func engineRequest(rq *request.Context) *engine.Request {
	s := rq.Mount
	if s.Request == nil {
		mt, h := &s.Entry, callbacks{rq}
		def, most := request.EffectiveTTLs(mt, rq.Node.DefaultTTL, rq.Node.MaxTTL)
		s.Request = &engine.Request{
			Storage: engine.NewTx(s.Storage), Path: rq.Path[len(mt.Path):],
			Mount:  engine.Mount{Path: mt.Path, UUID: mt.UUID, Accessor: mt.Accessor, DefaultTTL: def, MaxTTL: most, Restored: s.Restore},
			Client: engine.Client{Address: rq.Input.HTTP.RemoteAddr, TLS: rq.Input.HTTP.TLS, Header: rq.Input.HTTP.Header.Get, Sent: rq.Input.Data, WaitForCPU: h.waitForCPU},
			Locked: h.lockedOut, Sealer: rq.Node.Engines.Sealer, Rand: rq.Node.Rand, PasswordPolicy: h.passwordPolicy,
		}
	}
	s.Request.Op, s.Request.Values, s.Request.Now = engineOperations[rq.Op], rq.Fields, rq.State.Now
	if s.Request.Values == nil { // before the fields are decoded
		s.Request.Values = engine.Values{}
		for name, v := range s.Vars {
			s.Request.Values[name] = v
		}
	}
	return s.Request
}

var engineOperations = map[acl.Operation]engine.Operation{
	acl.Read: engine.Read, acl.Create: engine.Write, acl.Update: engine.Write, acl.Delete: engine.Delete, acl.List: engine.List,
	acl.Patch: engine.Patch,
}

// runEngine runs an engine's handler and commits its result.
func runEngine(rq *request.Context, h engine.Handler) (*wire.Response, error) {
	ctx, cancel := context.WithTimeout(rq.Ctx, EngineTimeout)
	defer cancel()
	call := engineRequest(rq)
	call.Client.DisplayName = rq.Identity(&rq.Caller, rq.Input.Token).DisplayName
	rs, err := h(ctx, call)
	if err != nil {
		return nil, engineError(err)
	}
	if rs == nil {
		rs = &engine.Response{}
	}
	rq.Outcome.Warnings = append(rq.Outcome.Warnings, rs.Warnings...)
	written := call.Storage.Written()
	writes := written || rq.Op == acl.Update || rq.Op == acl.Create || rq.Op == acl.Delete || rq.Op == acl.Patch
	switch {
	case rs.Login != nil:
		return finishLogin(rq, rs.Login)
	case rs.Secret != nil && rq.Mount.Engine.Secrets == nil && rq.Mount.Engine.Method == nil:
		return nil, errors.New("an engine without leases has returned a Secret")
	case rs.Secret != nil:
		return issueLease(rq, rs)
	case rs.Then != nil:
		return runNextHandler(rq, ctx, rs.Then)
	case writes && !written && !rq.State.BarrierPassed:
		return nil, apierror.ErrStale // the write may be a no-op only because the replica lags
	}
	out, err := engineResponse(rq, rs)
	if err == nil && writes {
		out, err = rq.Prerender(out) // stored by the command, or else by the charge
	}
	if err == nil && written {
		_, err = rq.Propose(transaction(rq))
	}
	if err != nil {
		return nil, err
	}
	if written {
		rq.AdviseOfMissingPolicies(assignedPolicies(rq))
	}
	return out, nil
}

// assignedPolicies returns the policies of the roles and users that a login method has written.
func assignedPolicies(rq *request.Context) (names []string) {
	for _, prefix := range engine.PolicyEntries(rq.Mount.Engine.Method) {
		for _, w := range transaction(rq).Writes {
			if w.Kind == fsm.WritePut && strings.HasPrefix(w.Key, prefix) {
				names = append(names, engine.AssignedPolicies(w.Value)...)
			}
		}
	}
	return names
}

// transaction returns the command that holds the engine's reads and writes.
func transaction(rq *request.Context) *fsm.Transact {
	s := rq.Mount
	c := &fsm.Transact{Caller: fsm.Caller{Token: rq.CommandCaller().Token, Epoch: s.Epoch}, Mount: s.Entry.Path, UUID: s.Entry.UUID}
	s.Request.Storage.Into(c)
	return c
}

func engineResponse(rq *request.Context, rs *engine.Response) (*wire.Response, error) {
	kind := rq.Mount.Entry.Type
	switch {
	case rs.Raw != nil:
		return &wire.Response{Status: rs.Status, Raw: rs.Raw}, nil
	case rq.Op == acl.List && rs.Data == nil:
		return wire.List(rs.Keys, kind)
	case rs.Data == nil && rs.Status == 0:
		if !rq.HasNoWarnings() {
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

// engineError maps the error of an engine's handler to an API error.
func engineError(err error) error {
	var e *fsm.Error
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return apierror.New(http.StatusServiceUnavailable, "the engine's external service did not answer in time")
	case !errors.As(err, &e):
		return err
	case e.Code == fsm.Forbidden:
		return apierror.ErrPermissionDenied
	case e.Code == fsm.NotFound && e.Message == "":
		return apierror.ErrNotFound
	}
	return err
}

// readsStillValid reports whether the data that the engine read is unchanged on the local replica.
// If so, its result holds without running it again.
func readsStillValid(rq *request.Context) (valid bool) {
	s := rq.Mount
	if s == nil || s.Request == nil || s.LockedOut {
		return false // a lockout may have ended, and checking again is cheap
	}
	rq.Node.Store.View(func(m *fsm.Machine) {
		valid = m.MountTable().Unchanged(s.Entry.Path, s.Entry.UUID, s.Epoch) && s.Request.Storage.StillValid(m.MountTable().Storage(s.Entry.UUID))
	})
	return valid
}

// callbacks are the services of the node that an engine may use during a request.
type callbacks struct{ rq *request.Context }

// waitForCPU waits for a slot for CPU-intensive work.
func (c callbacks) waitForCPU(ctx context.Context) (release func(), err error) {
	c.rq.Outcome.UsedCPUSlot = true
	slots := c.rq.Node.Engines.CPUSlots
	return slots.Release, slots.Acquire(ctx, c.rq.Input.HTTP.RemoteAddr)
}

// lockedOut checks the user lockout on the local replica, which may lag. Apply checks it again.
func (c callbacks) lockedOut(alias string) (locked bool) {
	rq := c.rq
	rq.Node.Store.View(func(m *fsm.Machine) { locked = m.Lockouts().LockedOut(&rq.Mount.Entry, alias, rq.State.Now) })
	rq.Mount.LockedOut = rq.Mount.LockedOut || locked
	return locked
}

// passwordPolicy loads a password policy. It requires a read barrier, so that a changed policy
// applies to the next password on every node.
func (c callbacks) passwordPolicy(name string) (*password.Policy, error) {
	if !c.rq.State.BarrierPassed {
		return nil, apierror.ErrStale
	}
	return password.Load(c.rq.Node.Store, name)
}
