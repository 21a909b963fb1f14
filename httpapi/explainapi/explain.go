// Package explainapi tells whether a request would be authorized, and by which rules. An
// administrator asks at sys/grove/explain, and the holder of a token at sys/grove/why.
//
// Contract: the package evaluates no rule itself. A request passes the gates of package request. A
// path of the API is decided by the ACL of the pipeline, and an external path by the code of
// sys/grove/authorize. The answer reveals only policies that the caller may read, and tokens that
// the caller may look up. It never depends on whether an object exists at the path.
package explainapi

import (
	"slices"
	"strings"

	"github.com/gorilla/mux"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/httpapi/internal/policycheck"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Path is the path of the route.
const Path = "sys/grove/explain"

// The reasons that take precedence over those of package acl.
const (
	Public        acl.Reason = "public"         // the route checks no policy
	Locked        acl.Reason = "locked"         // a lock suspends the token
	MissingSudo   acl.Reason = "missing_sudo"   // the route also needs sudo
	Conditional   acl.Reason = "conditional"    // a gateway cannot check the rule's conditions
	OtherSpelling acl.Reason = "other_spelling" // a gateway also checks the other case and slash
)

// Answer is the data of a response.
type Answer struct {
	Allowed  bool              `json:"allowed"`
	Reason   acl.Reason        `json:"reason"`
	Path     string            `json:"path"` // as policies see it
	Policies []string          `json:"policies"`
	Rules    []acl.MatchedRule `json:"rules"`
	// RefusedBy is set if something other than Policies refuses the request.
	RefusedBy *Refusal `json:"refused_by,omitempty"`
}

var fields = engine.Fields{
	"path": engine.Text, "capability": engine.Text, "parameters": engine.Object, "wrap_ttl": engine.Seconds,
	"policies": engine.Strings, "accessor": engine.Text, "token": engine.Text, "entity_id": engine.Text,
}

// operations maps capabilities to operations. sudo has none.
var operations = map[string]acl.Operation{
	"create": acl.Create, "read": acl.Read, "update": acl.Update, "patch": acl.Patch, "delete": acl.Delete,
	"list": acl.List,
}

// explainer knows the routes of the API.
type explainer struct{ routes *mountview.Table }

// Routes returns the routes of this package. table returns all routes in matching order, and is not called
// before the first request.
func Routes(table func() []request.Route) []request.Route {
	e := &explainer{routes: mountview.NewTable(table)}
	return request.Scoped([]request.Route{
		{Path: Path, Ops: request.Ops{acl.Update: request.Query(fields, e.explain)}},
		// A token without uses to spare, or with an empty budget, must be able to ask.
		{
			Path: WhyPath, Entrance: request.ByToken,
			Ops: request.Ops{acl.Update: {Fields: whyFields, Run: e.why, Free: true}},
		},
	})
}

func (e *explainer) explain(rq *request.Context) (*wire.Response, error) {
	if unknown := rq.IgnoredFields; len(unknown) > 0 {
		return nil, apierror.BadRequest("unknown field %.64q: want path, capability, parameters, wrap_ttl, "+
			"entity_id, and policies, accessor or token", unknown[0])
	}
	if err := policycheck.Validate(rq.Fields.Text("capability"), rq.Fields.Text("path")); err != nil {
		return nil, err
	}
	s, err := findSubject(rq)
	if err != nil {
		return nil, err
	}
	s.path = rq.Fields.Text("path")
	return wire.System(e.decide(rq, s, rq.Fields.Text("capability")).answer), nil
}

// decide returns the question with its answer.
func (e *explainer) decide(rq *request.Context, s *subject, capability string) *question {
	asked, rt := e.route(rq, s, capability)
	asked.Caller = s.Record
	q := &question{rq: rq, asked: asked, route: rt, capability: capability, subject: s}
	a := q.judgePolicies()
	q.answer, q.public = a, a.Reason == Public
	if r := q.firstRefusal(); r != nil {
		a.Allowed, a.Reason, a.RefusedBy = false, r.reason(), r
	}
	if asked.Op == acl.Create && rt != nil && rt.Exists == nil && a.Reason != Public {
		rq.Warn("every write to this path needs update, and none needs create")
	}
	return q
}

// judgePolicies returns the answer that follows from the subject's own policies.
func (q *question) judgePolicies() *Answer {
	rq, asked, rt, s := q.rq, q.asked, q.route, q.subject
	x := s.policies.Explain(q.anyCase(), q.aclRequest())
	a := &Answer{Allowed: x.Allowed, Reason: x.Reason, Path: asked.Path, Policies: s.policies.Names, Rules: x.Rules}
	if !s.forHolder { // these warnings quote policies
		rq.Warnings = slices.Concat(rq.Warnings, x.Warnings,
			s.policies.Review(rq.Scope().LintAPI(), spellings(asked)...))
		if text := a.namedGrantSentence(); text != "" {
			rq.Warn("%s", text)
		}
	}
	if q.capability == "sudo" && x.Sudo && !x.Root {
		a.Allowed, a.Reason = true, acl.Granted
	}
	switch {
	case q.ignoresToken() || rt != nil && rt.Entrance.TakesOptionalToken():
		a.Allowed, a.Reason, a.Rules = true, Public, a.Rules[:0]
	case q.forbids(x.Reason):
	case rt != nil && rt.Path == "sys/grove/token-preview":
		creation := asked.ACLRequest(rt)
		creation.Path = s.below + "auth/token/create"
		x = s.policies.Explain(0, creation)
		a.Allowed, a.Reason, a.Rules = x.Allowed, x.Reason, x.Rules
		rq.Warn("a preview needs the right to create the token: this answer is for auth/token/create without a role")
	case rt.Enters(request.ByToken):
		a.Allowed, a.Reason, a.Rules = true, Public, a.Rules[:0]
		if strings.HasPrefix(rt.Path, "sys/grove/kv/") {
			rq.Warn("this route needs no policy of its own, but rights on each secret that it touches: " +
				"its dry run names a missing one")
		}
	case rt.Enters(request.BySudo) && a.Allowed && !x.Sudo:
		a.Allowed, a.Reason = false, MissingSudo
	case q.isExternal() && withheldGroupObstacle(q) == nil && loginDenyObstacle(q) == nil: // those have own reasons
		a.applyGateway(q.gatewayGrants(s.Record.Policies, token.Limits{}), x.Conditional())
	}
	return a
}

// applyGateway replaces the decision by that of sys/grove/authorize, which is stricter.
func (a *Answer) applyGateway(allowed, conditional bool) {
	switch {
	case conditional && a.Reason != acl.MissingCapability:
		a.Reason = Conditional
	case a.Allowed && !allowed:
		a.Reason = OtherSpelling
	}
	a.Allowed = allowed
}

// route returns the request in question as the pipeline would authorize it, and its route or nil.
func (e *explainer) route(rq *request.Context, s *subject, capability string) (*request.Context, *request.Route) {
	op, path := operations[capability], s.path
	switch {
	case op == acl.List:
		path = strings.TrimSuffix(path, "/") + "/"
	case op == acl.Update || op == acl.Patch:
		if rt, _ := e.staticRoute(path); rt.TakesPrefix() {
			path = strings.TrimSuffix(path, "/")
		}
	}
	warnOfNamespaceBelow(rq, s, path)
	hidden := s.hidesMount(rq, path)
	if !hidden {
		path = secretPath(rq, op, path)
	}
	asked := &request.Context{
		Ctx: rq.Ctx, Node: rq.Node, Namespace: rq.Namespace, State: rq.State,
		Action: request.Action{Op: op, Path: path},
		Input: request.Input{
			HTTP: rq.Input.HTTP, Path: path, Data: rq.Fields.Object("parameters"),
			WrapTTL: min(rq.Fields.Seconds("wrap_ttl"), rq.Node.MaxTTL),
		},
	}
	rt, variables := e.staticRoute(path)
	asked.Input.HTTP = mux.SetURLVars(rq.Input.HTTP, variables)
	switch {
	case rt == nil:
		// Anybody can find a route that needs no token by trying it.
		if rt = mountview.FindRoute(asked); hidden && (rt == nil || rt.Entrance.HasCaller()) {
			rt, asked.Mount, asked.Path, asked.Auth.CaseInsensitiveFrom = nil, nil, path, 0
		}
	case rt.Canonicalize != nil:
		asked.CanonicalizeSystemPath()
	}
	return asked, rt
}

// staticRoute returns the route of a path outside the mounted engines, or nil, and the variables of
// the path.
func (e *explainer) staticRoute(path string) (*request.Route, map[string]string) {
	if strings.HasPrefix(path+"/", policycheck.Route+"/") {
		return &request.Route{Entrance: request.Check}, nil
	}
	return e.routes.Find(path)
}
