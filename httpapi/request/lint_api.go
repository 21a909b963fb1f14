package request

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
)

// lintAPI describes the routes and mounts of a scope to the linter, for one request.
type lintAPI struct {
	scope   ScopeReader
	visible func(mountPath string) bool
	routes  map[*EngineType][]acl.Route
}

// LintAPI returns the routes and mounts of the scope, for a caller that may work with policies.
func (s ScopeReader) LintAPI() acl.API {
	return &lintAPI{scope: s, routes: map[*EngineType][]acl.Route{}}
}

// OfferScopes yields the namespace of the request, and then all those below it.
func (rq *Context) OfferScopes(yield func(acl.OfferScope) bool) {
	for queue := []*namespace.Namespace{rq.Namespace}; len(queue) > 0; queue = queue[1:] {
		s := acl.OfferScope{Prefix: queue[0].Path[len(rq.Namespace.Path):], InRoot: queue[0].ID == namespace.Root}
		rq.Inside(queue[0], func() { s.API = rq.Scope().LintAPI() })
		if !yield(s) {
			return
		}
		rq.State.Namespaces.Children(queue[0].ID, func(child *namespace.Namespace) bool {
			queue = append(queue, child)
			return true
		})
	}
}

// VisibleLintAPI is LintAPI without the mounts in which the caller has no right, so that no warning
// reveals them.
func (s ScopeReader) VisibleLintAPI(caller *token.Record) acl.API {
	rights, seen := s.TokenACL(caller, 0), map[string]bool{}
	return &lintAPI{scope: s, routes: map[*EngineType][]acl.Route{}, visible: func(path string) bool {
		if _, ok := seen[path]; !ok {
			seen[path] = rights.GrantsBelow(path)
		}
		return seen[path]
	}}
}

func (a *lintAPI) Routes() []acl.Route { return a.scope.LintRoutes() }

func (a *lintAPI) MountOf(path string) acl.Mount {
	if i := slices.IndexFunc(mount.Reserved,
		func(prefix string) bool { return strings.HasPrefix(path, prefix) }); i >= 0 {
		return acl.Mount{Path: mount.Reserved[i]}
	}
	mt := a.scope.MountOf(path)
	return a.describe(&mt)
}

func (a *lintAPI) Mounts(prefix string) (all []acl.Mount) {
	var mounts []mount.Mount
	a.scope.View(func(v fsm.ScopeView) {
		v.MountTable().ByPath().From(prefix, func(path string, mt mount.Mount) bool {
			if strings.HasPrefix(path, prefix) {
				mounts = append(mounts, mt)
			}
			return strings.HasPrefix(path, prefix)
		})
	})
	for i := range mounts {
		if described := a.describe(&mounts[i]); described.Path != "" {
			all = append(all, described)
		}
	}
	return all
}

func (a *lintAPI) describe(mt *mount.Mount) acl.Mount {
	if mt.Path == "" {
		return acl.Mount{}
	}
	if a.visible != nil && !a.visible(mt.Path) {
		return acl.Mount{}
	}
	described, t := acl.Mount{Path: mt.Path}, a.scope.Engines.Of(mt)
	switch {
	case t == nil:
		return described
	case t.Match != nil && IsVersionedKV(mt):
		described.KVVersion = 2
	case t.Match != nil:
		described.KVVersion = 1
	}
	if a.routes[t] == nil {
		for _, p := range t.Paths {
			a.routes[t] = appendLintRoutes(a.routes[t], p.Route)
		}
	}
	described.Routes = a.routes[t]
	return described
}

// DescribeRoutes returns the value of Node.LintRoutes, which describes the routes at its first call.
func DescribeRoutes(routes []Route) func() []acl.Route {
	return sync.OnceValue(func() (all []acl.Route) {
		for i := range routes {
			all = appendLintRoutes(all, &routes[i])
		}
		return all
	})
}

// patternVariable matches a variable of a static route, or of an engine's path.
var patternVariable = regexp.MustCompile(`\{(\w+)((?:[^{}]|\{[^{}]*\})*)\}`)

// matchesSlash reports whether a variable with that expression can span several segments.
func matchesSlash(expression string) bool {
	matchesAll := expression == "..." || strings.Contains(expression, ".+") || strings.Contains(expression, ".*")
	return matchesAll || strings.Contains(strings.ReplaceAll(expression, "[^/]", ""), "/")
}

// appendLintRoutes describes rt, and for a list also its path with a final slash.
func appendLintRoutes(all []acl.Route, rt *Route) []acl.Route {
	described := acl.Route{
		Fields: map[acl.Operation]engine.Fields{}, IgnoresPolicies: !rt.Entrance.HasCaller() && !rt.Enters(Check),
		NeedsSudo: rt.Enters(BySudo), RootOnly: rt.Reach == RootOnly,
	}
	for op, o := range rt.Ops { // order: fills a map
		described.Fields[op] = o.Fields
	}
	pattern := patternVariable.ReplaceAllStringFunc(strings.TrimSuffix(rt.Path, OptionalSlash),
		func(variable string) string {
			m := patternVariable.FindStringSubmatch(variable)
			described.Variables = append(described.Variables, m[1])
			if matchesSlash(m[2]) {
				return "*"
			}
			return "+"
		})
	if before, _, spansSegments := strings.Cut(pattern, "*"); spansSegments {
		described.Pattern = before + "*"
		return append(all, described)
	}
	described.Pattern = pattern
	all = append(all, described)
	if _, lists := rt.Ops[acl.List]; lists && !strings.HasSuffix(pattern, "/") {
		described.Pattern += "/"
		all = append(all, described)
	}
	return all
}
