package request

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// Authorize looks up the caller on the local replica and checks its address binding, locks and
// policies. It leaves rq.Caller zero if the token is unknown.
func (rq *Context) Authorize(rt *Route) error {
	if err := rq.openCallerBatchToken(); err != nil {
		return err
	}
	var known bool
	var rules pendingACL
	rq.Node.Store.View(func(m *fsm.Machine) {
		rq.ReadClock(m)
		rq.State.Epoch, rq.State.Version, rq.State.AuditTable = m.Epoch(), m.StateVersion(), m.Audit()
		if rq.Caller, known = rq.findCaller(m); !known {
			return
		}
		rq.Auth.Status = statusOf(m, rq.Caller.Hash, rq.Auth.batch, rq.State.Now)
		rq.LimitToKey(&rq.Caller, rq.Input.Token, &rq.Auth.Status)
		rules = rq.Node.lookUpACL(m, &rq.Caller, rq.Auth.CaseInsensitiveFrom, &rq.Auth.entity)
		rq.createOrUpdate(m, rt)
	})
	switch {
	case !known:
		rq.Caller = token.Record{}
		if err := rq.adoptCaller(); err != nil {
			return err
		}
		return rq.Authorize(rt)
	case !engine.AddressAllowed(rq.Caller.BoundCIDRs, rq.Input.HTTP.RemoteAddr):
		return apierror.ErrPermissionDenied
	}
	// A locked token is not charged for a read, so only a barrier makes that read linearizable.
	if err := rq.Admit(&rq.Caller, &rq.Auth.Status); err != nil && !(rt.Exempts(rq.Op, &rq.Auth.Status) && rq.State.BarrierPassed) {
		return err
	}
	rq.Auth.Decision = rq.Node.compileACL(&rules).For(&rq.Auth.entity).Allowed(rq.ACLRequest())
	rq.Auth.Decision.Allowed = rq.Auth.Decision.Allowed || rt != nil && rt.ChecksOwnRights
	rq.Auth.Evaluations++
	if !rq.Auth.Decision.Allowed || (rt != nil && rt.Sudo && !rq.Auth.Decision.Sudo) {
		if rq.Auth.Decision.Limited {
			rq.CountLimitRefusal()
		}
		return apierror.ErrPermissionDenied
	}
	return nil
}

// ACLRequest returns the input of the ACL check.
func (rq *Context) ACLRequest() acl.Request {
	return acl.Request{Op: rq.Op, Path: rq.Path, Data: rq.Input.Data, Wrapped: rq.Input.WrapTTL > 0, WrapTTL: rq.Input.WrapTTL}
}

// createOrUpdate sets rq.Op by the route's existence check, if it has one.
func (rq *Context) createOrUpdate(m *fsm.Machine, rt *Route) {
	if rt == nil || rt.Exists == nil || (rq.Op != acl.Update && rq.Op != acl.Create) {
		return
	}
	rq.Op = acl.Create
	if rq.Auth.TargetExists = rt.Exists(rq, m); rq.Auth.TargetExists {
		rq.Op = acl.Update
	}
}

// RequireToken refuses a request without a live token before it occupies a scarce resource.
// Policies are checked later, by Authorize.
func (rq *Context) RequireToken() error {
	if rq.Input.Token == "" {
		return apierror.ErrMissingToken
	}
	for {
		if known, err := rq.callerExists(); known || err != nil {
			return err
		}
		if rq.State.BarrierPassed {
			return rq.adoptCaller()
		}
		if err := rq.Barrier(); err != nil {
			return err
		}
	}
}

// callerExists reports whether the local replica knows the caller.
func (rq *Context) callerExists() (known bool, err error) {
	if err := rq.openCallerBatchToken(); err != nil {
		return false, err
	}
	rq.Node.Store.View(func(m *fsm.Machine) {
		rq.ReadClock(m)
		_, known = rq.findCaller(m)
	})
	return known, nil
}

func (rq *Context) findCaller(m *fsm.Machine) (token.Record, bool) {
	if rq.Auth.batch == nil {
		return m.Lookup(rq.CallerHash(), rq.State.Now)
	}
	if !m.BatchAlive(rq.Auth.batch, rq.State.Now) {
		return token.Record{}, false
	}
	return m.BatchRecord(rq.Auth.batch, rq.CallerHash()), true
}

// CallerHash returns the hash of the token that the client sent.
func (rq *Context) CallerHash() token.Hash {
	if rq.Auth.hash.IsZero() || rq.Auth.hashSalt != rq.State.Identity.Salt {
		rq.Auth.hash, rq.Auth.hashSalt = rq.KeyHash(rq.Input.Token), rq.State.Identity.Salt
	}
	return rq.resolveKey(rq.Auth.hash)
}
