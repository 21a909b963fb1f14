// Package enginecall calls the engine of a mount on behalf of a request. It builds the engine's
// request, turns the engine's reads and writes into a command, and maps its errors. The renewals of
// tokens and leases ask their engines through it.
//
// Contract: an engine reads the storage snapshot in request.Context.Mount. The package proposes
// nothing; its caller does.
package enginecall

import (
	"context"
	"errors"
	"net/http"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/password"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// Request returns the request for the engine. Its transaction reads the storage snapshot that
// was taken when the route was found.
func Request(rq *request.Context) *engine.Request {
	s := rq.Mount
	if rq.Outbound().CallsMount(s.Entry.Path); s.Request == nil {
		mt, h := &s.Entry, callbacks{rq}
		def, most := rq.Scope().ServingTTLs(rq.Mount)
		s.Request = &engine.Request{
			Storage: engine.NewTx(s.Storage), Path: rq.Path[len(mt.Path):],
			Mount: engine.Mount{
				Path: mt.Path, UUID: mt.UUID, Accessor: mt.Accessor, DefaultTTL: def, MaxTTL: most, Restored: s.Restore,
			},
			Client: engine.Client{
				Address: rq.Input.HTTP.RemoteAddr, Header: rq.Input.HTTP.Header.Get,
				Sent: rq.Input.Data, WaitForCPU: h.waitForCPU, Schedule: rq.Pacer().AwaitCPU,
				Reserve: rq.Memory().Await, RestrictsValues: h.restrictsValues,
			},
			Locked: h.lockedOut, Sealer: rq.Node.Engines.Sealer, Rand: rq.Node.Rand, PasswordPolicy: h.passwordPolicy,
			OldServer: rq.Node.Adopter.Logins(rq), Memo: &rq.Outcome.EngineMemo, LeaseAlive: h.leaseAlive,
			ChainRevoked: h.chainRevoked, Makers: rq.Origins().Makers, Deadlines: h,
			Outside: rq.Outbound().Outside(),
			Plugins: h.plugins, SupportsVersion: rq.Node.SupportsVersion,
		}
		s.Request.Client.TLS, s.Request.Client.Forwarded = request.ClientTLS(rq.Input.HTTP)
	}
	s.Request.Op, s.Request.Values, s.Request.Now = engineOperations[rq.Op], rq.Fields, rq.State.Now
	s.Request.Calendar = rq.Clock().Calendar()
	s.Request.LeaseLimit = rq.Caller.LeaseLimit()
	if s.Request.Values == nil { // before the fields are decoded
		s.Request.Values = engine.Values{}
		for name, v := range s.Vars {
			s.Request.Values[name] = v
		}
	}
	return s.Request
}

var engineOperations = map[acl.Operation]engine.Operation{
	acl.Read: engine.Read, acl.Create: engine.Write, acl.Update: engine.Write, acl.Delete: engine.Delete,
	acl.List:  engine.List,
	acl.Patch: engine.Patch,
}

// Transaction returns the command that holds the engine's reads and writes.
func Transaction(rq *request.Context) *fsm.Transact {
	s := rq.Mount
	c := &fsm.Transact{
		Caller: fsm.Caller{Token: rq.CommandCaller().Token, Epoch: s.Epoch}, Mount: s.Entry.Path, UUID: s.Entry.UUID,
	}
	s.Request.Storage.Into(c)
	return c
}

// Error maps the error of an engine's handler to an API error.
func Error(err error) error {
	var e *fsm.Error
	switch {
	case errors.Is(err, engine.ErrStartOver):
		return apierror.ErrStale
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

// callbacks are the services of the node that an engine may use during a request.
type callbacks struct{ rq *request.Context }

// NoteDeadline implements engine.Deadlines.
func (c callbacks) NoteDeadline(deadline token.Instant) (resumed token.Instant) {
	return c.rq.Clock().NoteDeadline(deadline)
}

// CheckDeadline implements engine.Deadlines. It takes a new Clock, because a wait advances the time of the request.
func (c callbacks) CheckDeadline(set, deadline token.Instant) error {
	return c.rq.Clock().CheckDeadline(set, deadline)
}

// waitForCPU waits for a slot for CPU-intensive work.
func (c callbacks) waitForCPU(ctx context.Context) (release func(), err error) {
	return c.rq.Pacer().AwaitCPU(ctx, engine.ShortWork)
}

func (c callbacks) restrictsValues(field string) bool {
	rules := c.rq.Auth.DecidedBy
	return rules != nil && rules.RestrictsValues(c.rq.Path, field)
}

func (c callbacks) plugins() (t catalog.Table) {
	c.rq.Scope().View(func(v fsm.ScopeView) { t = v.Plugins() })
	return t
}

func (c callbacks) lockedOut(alias string) bool { return LockedOut(c.rq, alias) }

// LockedOut checks the user lockout on the local replica, which may lag. Apply checks it again.
func LockedOut(rq *request.Context, alias string) (locked bool) {
	rq.Scope().View(func(v fsm.ScopeView) { locked = v.Lockouts().LockedOut(&rq.Mount.Entry, alias, rq.State.Now) })
	rq.Mount.LockedOut = rq.Mount.LockedOut || locked
	return locked
}

// passwordPolicy loads a password policy. It requires a read barrier, so that a changed policy
// applies to the next password on every node.
func (c callbacks) passwordPolicy(name string) (*password.Policy, error) {
	if !c.rq.State.BarrierPassed {
		return nil, apierror.ErrStale
	}
	return c.rq.Scope().PasswordPolicies().Load(name)
}

// FinalError makes the error of an external call final. It sets BarrierPassed so that the
// pipeline does not retry, which would repeat the call.
func FinalError(rq *request.Context, err error) error {
	rq.State.BarrierPassed = true
	return Error(err)
}

// leaseAlive has the request repeated behind a barrier, because a lagging replica may miss a revocation.
func (c callbacks) leaseAlive(id string) (alive bool, err error) {
	if !c.rq.State.BarrierPassed {
		return false, apierror.ErrStale
	}
	c.rq.Scope().View(func(v fsm.ScopeView) {
		if l, ok := v.Leases().Get(id+c.rq.Names().LeaseSuffix(), c.rq.State.Now); ok {
			holder := fsm.AcrossNamespaces(v).Tokens().Status(l.Owner, c.rq.State.Now)
			// The request comes from a host, so only the gates that suspend the holder apply.
			a := request.Admission{Status: &holder, Waived: ^request.SetOf(request.EntityGate, request.LockGate)}
			gate, _ := a.Pass()
			alive = gate == request.NoGate
		}
	})
	return alive, nil
}
