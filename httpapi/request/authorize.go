package request

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
)

// callerLookup holds the variables that identifyCaller changes inside its view. They are part of the
// Context, because local variables would escape to the heap.
type callerLookup struct {
	known    bool
	expiring bool // see Tokens.isExpiring
	turn     callerTurn
}

// identifyCaller looks up the caller on the local replica, and returns its admission. It leaves
// rq.Caller zero if the token is unknown. A large token, or the token of a team, may first have to
// wait for its turn; see callerTurn.
func (g Gatekeeper) identifyCaller(rt *Route) (Admission, error) {
	rq := g.rq
	rq.Auth.route = rt
	rq.Auth.RefusedBy = NoGate
	rq.Auth.DecidedBy = nil
	if err := rq.BatchTokens().openCaller(); err != nil {
		return Admission{}, err
	}
	g.openNamed(rt)
	rq.Auth.lookup = callerLookup{}
	caller := &rq.Auth.lookup
	lookUp := func(v fsm.ScopeView) {
		rq.ReadClock(v)
		hash := rq.KeyResolver().CallerHash()
		if caller.turn.postpones(rq, v, hash, rq.Auth.batch) {
			return
		}
		rq.State.Index = v.Index()
		rq.State.Epoch = v.Epoch()
		rq.State.Version = v.StateVersion()
		rq.State.AuditTable = v.Audit()
		rq.Caller, caller.known = g.findCaller(v, rq.State.Now)
		caller.expiring = !caller.known && rq.Tokens().isExpiring(v, g.findCaller)
		if !caller.known || rq.Memory().lacksMemoryForToken(v, &rq.Caller) {
			return
		}
		g.enterNamespace(v, rt)
		rq.Auth.Status = statusOf(v, rq.Caller.Hash, rq.Auth.batch, rq.State.Now)
		rq.Origins().noteCaller(v, &rq.Caller, rq.BatchTokens().ParentOfCaller())
		rq.KeyResolver().LimitToKey(&rq.Caller, rq.Input.Token, &rq.Auth.Status)
		rq.Auth.InDoubt = rq.Clock().inDoubt(v, &rq.Caller, rq.Auth.batch)
		rq.Auth.rules = rq.Scope().lookUpACL(v, &rq.Caller, rq.Auth.CaseInsensitiveFrom, &rq.Auth.entity)
		g.createOrUpdate(v, rt)
	}
	if err := caller.turn.view(rq, rt, lookUp); err != nil {
		return Admission{}, err
	}
	reserved, err := rq.Memory().awaitGroupMemory()
	if err != nil {
		rq.Caller = token.Record{} // the audit record would list its policies, for which there is no memory
		return Admission{}, err
	}
	if reserved { // the lookup has stopped early, because this memory was not reserved yet
		return g.identifyCaller(rt)
	}
	if caller.known {
		a := g.CallerAdmission(rt)
		a.Permission = (*callerPermission)(rq)
		return a, nil
	}
	rq.Caller = token.Record{}
	if caller.expiring {
		if err := rq.Tokens().logPresentTime(); err != nil {
			return Admission{}, err
		}
		return g.identifyCaller(rt)
	}
	adopted, err := rq.Tokens().adoptUnknown(rq.Input.Token)
	if err != nil || !adopted {
		return g.withoutToken(), err
	}
	return g.identifyCaller(rt)
}

// callerPermission evaluates the caller's ACL for the request, and stores the decision.
type callerPermission Context

func (p *callerPermission) Permitted() bool {
	rq := (*Context)(p)
	rt, d := rq.Auth.route, &rq.Auth.Decision
	rq.Auth.bound = *rq.Node.compileACL(&rq.Auth.rules).For(&rq.Auth.entity)
	rules := &rq.Auth.bound
	if rules.NeedsMounts() {
		*rules = *rules.WithMounts(&rq.Auth.rules.mounts)
	}
	asked := rq.ACLRequest(rt)
	*d = rules.Allowed(asked)
	rq.Auth.DecidedBy = rules
	rq.Auth.WithoutGrant = !d.Allowed && rt.waivesGrant(rq)
	if rq.Auth.WithoutGrant { // a deny still holds
		d.Allowed = !rules.Forbids(asked)
	}
	if rq.exchangesConsent(&rq.Caller) { // the person has allowed this child by her consent
		*d = acl.Decision{Allowed: true}
	}
	callsPlugin := rt != nil && rt.CallsPlugin
	if d.Allowed && !d.Root && callsPlugin {
		folded := rq.Gatekeeper().decideInLowerCase(asked)
		d.Allowed = folded.Allowed
		d.Sudo = d.Sudo && folded.Sudo
	}
	rq.Auth.Evaluations++
	permitted := d.Allowed && (d.Sudo || !rt.Enters(BySudo))
	if !permitted && d.RefusedByLimits {
		rq.Gatekeeper().CountLimitRefusal()
	}
	return permitted
}

// decideInLowerCase judges a request as if letter case did not matter below its mount. Many plugins treat the
// names Admin and admin as equal, and do not declare that, so policies must allow both spellings.
func (g Gatekeeper) decideInLowerCase(asked acl.Request) acl.Decision {
	rq := g.rq
	mount := rq.Mount.Entry.Path
	asked.Path = mount + strings.ToLower(asked.Path[len(mount):])
	return rq.Scope().TokenACL(&rq.Caller, strings.Count(mount, "/")).Allowed(asked)
}

// pathPermission tells whether callerPermission could allow a request whose body is not read yet.
type pathPermission Context

func (p *pathPermission) Permitted() bool {
	rq, rt := (*Context)(p), p.Auth.route
	granted := rq.Node.compileACL(&rq.Auth.rules).For(&rq.Auth.entity).WithMounts(&rq.Auth.rules.mounts).Capabilities(rq.Path)
	has := func(capability string) bool { return slices.Contains(granted, capability) }
	switch {
	case rt.Enters(ByToken) || has(policy.Root):
		return true
	case rq.Op == acl.Read:
		return has("read")
	case rq.Op == acl.Patch:
		return has("patch")
	}
	mayWrite := has("create") || has("update")
	return mayWrite && (has("sudo") || !rt.Enters(BySudo))
}

// ACLRequest returns the input of the ACL check for the route that serves rq. rt may be nil.
func (rq *Context) ACLRequest(rt *Route) acl.Request {
	r := acl.Request{
		Op: rq.Op, Path: rq.Path, Data: rq.Input.Data,
		Wrapped: rq.Input.WrapTTL > 0, WrapTTL: rq.Input.WrapTTL, Bounded: !rq.InRoot(),
	}
	if rt != nil {
		rq.decoder = decoder{rq: rq, route: rt}
		r.Decoder = &rq.decoder
	}
	return r
}

// createOrUpdate sets rq.Op by the route's existence check, if it has one.
func (g Gatekeeper) createOrUpdate(v fsm.ScopeView, rt *Route) {
	rq := g.rq
	writes := rq.Op == acl.Update || rq.Op == acl.Create
	if rt == nil || rt.Exists == nil || !writes {
		return
	}
	rq.Op = acl.Create
	rq.Auth.TargetExists = rt.Exists(rq, v)
	if rq.Auth.TargetExists {
		rq.Op = acl.Update
	}
}

func (g Gatekeeper) findCaller(v fsm.ScopeView, now token.Instant) (token.Record, bool) {
	rq := g.rq
	if rq.Auth.batch == nil {
		return fsm.AcrossNamespaces(v).LookupCaller(rq.KeyResolver().CallerHash(), now)
	}
	if !rq.Node.batchAlive(fsm.AcrossNamespaces(v).HomeOfBatch(rq.Auth.batch), rq.Auth.batch, now) {
		return token.Record{}, false
	}
	return fsm.AcrossNamespaces(v).BatchRecord(rq.Auth.batch, rq.KeyResolver().CallerHash()), true
}

// CallerHash returns the hash of the token that the client sent.
func (k KeyResolver) CallerHash() token.Hash {
	rq := k.rq
	if rq.Auth.hash.IsZero() || rq.Auth.hashSalt != rq.State.Cluster.Salt {
		rq.Auth.hash, rq.Auth.hashSalt = k.KeyHash(rq.Input.Token), rq.State.Cluster.Salt
	}
	return k.resolve(rq.Auth.hash)
}
