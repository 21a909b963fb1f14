// Package explainapi serves sys/grove/explain, which tells whether a request would be authorized,
// and by which rules.
//
// Contract: the package evaluates no rule itself. A path of the API is decided by the ACL of the
// pipeline, and an external path by the code of sys/grove/authorize. The answer reveals only
// policies that the caller may read, and tokens that the caller may look up.
package explainapi

import (
	"net/http"
	"net/url"
	"strings"
	"sync"

	"github.com/gorilla/mux"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/gatewayapi"
	"github.com/tokengrove/grove/httpapi/mounts"
	"github.com/tokengrove/grove/httpapi/oauthapi"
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
	"create": acl.Create, "read": acl.Read, "update": acl.Update, "patch": acl.Patch, "delete": acl.Delete, "list": acl.List,
}

// explainer knows the other routes of the API.
type explainer struct {
	routes   []request.Route
	patterns func() []*mux.Route // of routes; compiled on first use
}

// Route returns the route of this package. others are the remaining routes, in matching order.
func Route(others []request.Route) request.Route {
	e := &explainer{routes: others, patterns: sync.OnceValue(func() (all []*mux.Route) {
		router := mux.NewRouter()
		for i := range others {
			all = append(all, router.Path("/"+others[i].Path))
		}
		return all
	})}
	return request.Route{Path: Path, Ops: request.Ops{acl.Update: request.Query(fields, e.explain)}}
}

func (e *explainer) explain(rq *request.Context) (*wire.Response, error) {
	if unknown := rq.Outcome.IgnoredFields; len(unknown) > 0 {
		return nil, apierror.BadRequest("unknown field %.64q: want path, capability, parameters, wrap_ttl, entity_id, and policies, accessor or token", unknown[0])
	}
	if err := gatewayapi.CheckQuestion(rq.Fields.Text("capability"), rq.Fields.Text("path")); err != nil {
		return nil, err
	}
	s, err := findSubject(rq)
	if err != nil {
		return nil, err
	}
	return &wire.Response{Data: e.decide(rq, s), MountType: "system"}, nil
}

func (e *explainer) decide(rq *request.Context, s *subject) *Answer {
	capability := rq.Fields.Text("capability")
	asked, rt := e.route(rq)
	q := &question{rq: rq, asked: asked, route: rt, capability: capability, subject: s}
	x := s.policies.Explain(asked.Auth.CaseInsensitiveFrom, asked.ACLRequest())
	a := &Answer{Allowed: x.Allowed, Reason: x.Reason, Path: asked.Path, Policies: s.policies.Names, Rules: x.Rules}
	rq.Outcome.Warnings = append(rq.Outcome.Warnings, x.Warnings...)
	if capability == "sudo" && x.Sudo && !x.Root {
		a.Allowed, a.Reason = true, acl.Granted
	}
	switch {
	case rt != nil && (rt.Unauthenticated || rt.Login && asked.Mount != nil || rt.Path == oauthapi.TokenPath):
		a.Allowed, a.Reason, a.Rules = true, Public, a.Rules[:0]
	case s.Status.Locked() && !rt.Exempts(asked.Op, &s.Status):
		a.Allowed, a.Reason, a.RefusedBy = false, Locked, q.lockRefusal()
	case rt != nil && rt.Path == "sys/grove/token-preview":
		creation := asked.ACLRequest()
		creation.Path = "auth/token/create"
		x = s.policies.Explain(0, creation)
		a.Allowed, a.Reason, a.Rules = x.Allowed, x.Reason, x.Rules
		rq.Warn("a preview needs the right to create the token: this answer is for auth/token/create without a role")
	case rt != nil && rt.ChecksOwnRights:
		a.Allowed, a.Reason, a.Rules = true, Public, a.Rules[:0]
		if strings.HasPrefix(rt.Path, "sys/grove/kv/") {
			rq.Warn("this route needs no policy of its own, but rights on each secret that it touches: its dry run names a missing one")
		}
	case rt != nil && rt.Sudo && a.Allowed && !x.Sudo:
		a.Allowed, a.Reason = false, MissingSudo
	case q.isExternal():
		a.applyGateway(q.gatewayGrants(s.Record.Policies, token.Limits{}), x.Conditional())
	}
	if q.public = a.Reason == Public; a.Allowed {
		if a.RefusedBy = q.firstObstacle(); a.RefusedBy != nil {
			a.Allowed, a.Reason = false, a.RefusedBy.Kind
		}
	}
	if asked.Op == acl.Create && rt != nil && rt.Exists == nil && a.Reason != Public {
		rq.Warn("every write to this path needs update, and none needs create")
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
func (e *explainer) route(rq *request.Context) (*request.Context, *request.Route) {
	op, path := operations[rq.Fields.Text("capability")], rq.Fields.Text("path")
	switch {
	case op == acl.List:
		path = strings.TrimSuffix(path, "/") + "/"
	case (op == acl.Update || op == acl.Patch) && e.staticRoute(path).TakesPrefix():
		path = strings.TrimSuffix(path, "/")
	}
	asked := &request.Context{Ctx: rq.Ctx, Node: rq.Node, Op: op, Path: path, Input: request.Input{
		HTTP: rq.Input.HTTP, Path: path, Data: rq.Fields.Object("parameters"),
		WrapTTL: min(rq.Fields.Seconds("wrap_ttl"), rq.Node.MaxTTL),
	}}
	rt := e.staticRoute(path)
	switch {
	case rt == nil:
		rt = mounts.FindRoute(asked)
	case rt.Canonicalize != nil:
		asked.CanonicalizeSystemPath()
	}
	return asked, rt
}

// staticRoute returns the route of a path outside the mounted engines, or nil.
func (e *explainer) staticRoute(path string) *request.Route {
	if strings.HasPrefix(path+"/", gatewayapi.Path+"/") {
		return &request.Route{Unauthenticated: true}
	}
	r := &http.Request{URL: &url.URL{Path: "/" + path}}
	for i, pattern := range e.patterns() {
		if pattern.Match(r, new(mux.RouteMatch)) {
			return &e.routes[i]
		}
	}
	return nil
}
