package request

import (
	"net/http"
	"slices"
	"strings"

	"github.com/gorilla/mux"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
)

// Route declares the operations on one path and the checks that precede them.
type Route struct {
	Path string // gorilla/mux pattern below /v1/; its variables become fields
	Ops  Ops

	Entrance Entrance
	Workload Workload
	// Scoped declares that the route reads and writes only one scope of the state, the part that one
	// namespace administers. Its handlers cannot call Context.Cluster, and can propose only commands
	// for which fsm.IsScoped holds.
	Scoped bool
	// Reach is set for the routes of the table that serve other namespaces than the root namespace.
	Reach Reach
	// InAnyRole marks the routes that operate the cluster itself. A standby serves no others.
	InAnyRole bool

	// EndsCredentials, BodyType and LongTexts mean the same as in engine.Path.
	EndsCredentials bool
	BodyType        string
	LongTexts       []string

	// SingleFields are the fields that a form must not repeat. They may contain any bytes.
	SingleFields []string
	// QueryFields are the fields that a write also reads from the query.
	QueryFields []string
	// PlainFields are the fields of a request that audit devices record in clear.
	PlainFields []string
	// Canonicalize normalizes the path variables before the ACL check. It may be nil.
	Canonicalize Canonicalizer
	// Exists distinguishes create from update. It is nil where Vault has no existence check.
	Exists func(rq *Context, v fsm.ScopeView) bool
	// CheckExistence replaces Exists for a route that must ask another process whether the object
	// exists. It runs after the gates, and only for a caller with a token. If it returns a function,
	// the pipeline calls that function without a request slot, and then admits the request again.
	CheckExistence func(rq *Context) (ask func() error)
	// WaivesGrant reports whether the caller enters as at ByToken. It may be nil. It runs outside of a
	// view, and only if no policy grants the request.
	WaivesGrant func(rq *Context) bool
	// CallsPlugin makes a request give up its slot before the handler runs, so that a slow plugin delays only its
	// own mount.
	CallsPlugin bool
}

// Existence is what a plugin has said about the object of a write.
type Existence struct {
	Mount string // UUID; "" until a plugin has answered
	// Checked is false if the path makes no difference between create and update.
	Checked, Exists bool
}

// Scoped returns copies of the routes with Route.Scoped set.
func Scoped(routes []Route) []Route {
	routes = slices.Clone(routes)
	for i := range routes {
		routes[i].Scoped = true
	}
	return routes
}

// InAnyRole sets Route.InAnyRole in all routes, and returns them.
func InAnyRole(routes []Route) []Route {
	for i := range routes {
		routes[i].InAnyRole = true
	}
	return routes
}

// Parts of route patterns.
const (
	OptionalSlash = `{_:/?}`
	PrefixVar     = `{prefix:.+}`
	WellKnown     = ".well-known/" // starts a path that is also served without /v1/
)

// Ops holds the operations of a route.
type Ops = map[acl.Operation]Operation

// Head is the operation of a HEAD request. No policy grants it, so only routes without a token serve it.
const Head acl.Operation = 0

// Reads reports whether op is served from local state, without a command. rt may be nil.
func (rt *Route) Reads(op acl.Operation) bool {
	if rt == nil {
		return true
	}
	o, ok := rt.Ops[op]
	return !ok || !o.Write
}

// waivesGrant reports whether the caller needs no grant for the route. rt may be nil.
func (rt *Route) waivesGrant(rq *Context) bool {
	if rt != nil && rt.WaivesGrant != nil {
		return rt.WaivesGrant(rq)
	}
	return rt.Enters(ByToken)
}

// HasField reports whether an operation of the route takes that field. rt may be nil.
func (rt *Route) HasField(name string) bool {
	if rt == nil {
		return false
	}
	for _, op := range rt.Ops {
		if _, ok := op.Fields[name]; ok {
			return true
		}
	}
	return false
}

// TakesPrefix reports whether the path ends with PrefixVar, which may have a trailing slash.
func (rt *Route) TakesPrefix() bool { return rt != nil && strings.HasSuffix(rt.Path, PrefixVar) }

// ChargesFirst reports whether a use-limited token is charged before op runs.
func (rt *Route) ChargesFirst(op acl.Operation) bool {
	if rt == nil {
		return false
	}
	o, ok := rt.Ops[op]
	isRead := ok && !o.Write
	return isRead && !o.ChargeAfterRun && !o.Free
}

// Resolve finds the operation for rq, decodes rq.Fields, and gives rq the scope that the route declares.
func (rt *Route) Resolve(rq *Context) (Operation, error) {
	rq.ofCluster = !rt.Scoped || (rt.Reach == AllFromRoot && rq.InRoot())
	op, ok := rt.Ops[rq.Op]
	switch {
	case ok:
	case rq.Op == acl.Create:
		op, ok = rt.Ops[acl.Update]
	case rt.Entrance.IsOpen() && rq.Input.HTTP.Method == http.MethodGet:
		op, ok = rt.Ops[acl.Read] // these routes ignore list=true
	}
	switch {
	case !ok && rt.Entrance.IsOpen():
		return op, apierror.New(http.StatusMethodNotAllowed)
	case !ok:
		return op, apierror.ErrUnsupportedOperation
	}
	var err error
	rq.Fields, rq.IgnoredFields, rq.OverriddenFields, err = field.Decode(op.Fields, rq.Input.Data,
		rq.pathVariables())
	if err == nil && (op.Write || rq.Op == acl.Update) && !op.StoresBody {
		err = field.CheckIgnored(rt.AllFields(&op), rq.Input.Data, rq.IgnoredFields)
	}
	return op, err
}

// AllFields returns the fields of op, or nil if a plugin may have others.
func (rt *Route) AllFields(op *Operation) engine.Fields {
	if rt.CallsPlugin {
		return nil
	}
	return op.Fields
}

// PathVariable returns a variable of the path, or "". Unlike Fields, it never has a value of the body.
func (rq *Context) PathVariable(name string) string { return rq.pathVariables()[name] }

func (rq *Context) pathVariables() map[string]string {
	if rq.Mount != nil {
		return rq.Mount.Vars
	}
	return mux.Vars(rq.Input.HTTP)
}
