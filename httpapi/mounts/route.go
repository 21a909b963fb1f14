// Package mounts serves the paths of mounted auth methods and secrets engines. It routes a request
// to its engine, runs the engine on a snapshot of the mount's storage, and proposes the resulting
// writes, login or lease. Package sysapi manages the mount table.
package mounts

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// BuiltinVersionSuffix ends the version of every engine, since all are built into the server.
const BuiltinVersionSuffix = "+builtin.grove"

// Compile builds the routes of all engine types. version is that of the server.
func Compile(methods map[string]engine.Method, secrets map[string]engine.LeaseEngine, version string, r *metric.Registry) request.Engines {
	base, _, _ := strings.Cut(version, "+")
	e := request.Engines{
		Methods: map[string]*request.EngineType{}, Secrets: map[string]*request.EngineType{},
		Version: "v" + base + BuiltinVersionSuffix,
	}
	for name, m := range methods {
		e.Methods[name] = &request.EngineType{Method: m, Description: engine.Describe(m), Paths: compilePaths(m.Paths()), Timer: r.RouteTimer(name)}
	}
	for name, s := range secrets {
		e.Secrets[name] = &request.EngineType{Secrets: s, Description: engine.Describe(s), Paths: compilePaths(s.Paths()), Timer: r.RouteTimer(name)}
	}
	return e
}

// AddLeaseless adds secrets engines without leases to e. A lease engine of the same type stays.
func AddLeaseless(e *request.Engines, engines map[string]engine.SecretsEngine, r *metric.Registry) {
	for name, s := range engines {
		if e.Secrets[name] == nil {
			e.Secrets[name] = &request.EngineType{Description: engine.Describe(s), Paths: compilePaths(s.Paths()), Timer: r.RouteTimer(name)}
		}
	}
}

func compilePaths(declared []engine.Path) (paths []request.EnginePath) {
	for i := range declared {
		pattern, names := compilePattern(&declared[i])
		paths = append(paths, request.EnginePath{
			Pattern: pattern, VarNames: names, Route: routeOf(&declared[i]), Canonicalize: engineCanonicalizer(&declared[i]),
			Schema: declared[i].Schema,
		})
	}
	return paths
}

var pathVariable = regexp.MustCompile(`\\\{(\w+)(\\\.\\\.\\\.)?\\\}`)

// compilePattern turns "users/{name}" into a regular expression and returns the variable names. A
// listable path also matches with a trailing slash.
func compilePattern(p *engine.Path) (*regexp.Regexp, []string) {
	var names []string
	text := pathVariable.ReplaceAllStringFunc(regexp.QuoteMeta(p.Pattern), func(v string) string {
		m := pathVariable.FindStringSubmatch(v)
		names = append(names, m[1])
		if m[2] != "" {
			return `(.+)`
		}
		return `(\w(?:[\w.-]*\w)?)`
	})
	if _, ok := p.Ops[engine.List]; ok {
		text += "/?"
	}
	return regexp.MustCompile("^" + text + "$"), names
}

// routeOf converts an engine's path declaration to a route.
func routeOf(p *engine.Path) *request.Route {
	rt := &request.Route{Path: p.Pattern, Sudo: p.Sudo, Login: p.Login, Ops: request.Ops{}}
	if p.Exists != nil {
		rt.Exists = func(rq *request.Context, _ *fsm.Machine) bool { return p.Exists(engineRequest(rq)) }
	}
	for op, h := range p.Ops {
		o := request.Operation{Fields: p.Kinds(), Run: func(rq *request.Context) (*wire.Response, error) { return runEngine(rq, h) }}
		switch op {
		case engine.Write:
			o.Write = true
			rt.Ops[acl.Update] = o
		case engine.Patch:
			o.Write = true
			rt.Ops[acl.Patch] = o
		case engine.Delete:
			o.Write = true
			rt.Ops[acl.Delete] = o
		case engine.List:
			rt.Ops[acl.List] = o
		default:
			o.Write = p.Lends
			rt.Ops[acl.Read] = o
		}
	}
	return rt
}

// FindRoute looks up the mount and route of a request on the local replica, and sets rq.Mount and
// rq.Path. It returns nil if there is no route, which may be because the replica lags. Each attempt
// calls it again.
func FindRoute(rq *request.Context) *request.Route {
	rq.Mount, rq.Path, rq.Auth.CaseInsensitiveFrom = nil, rq.Input.Path, 0
	if strings.HasPrefix(rq.Path, request.TokenMount) || strings.HasPrefix(rq.Path, "sys/") || HasDotDot(rq.Path) {
		return nil
	}
	s := &request.Mount{}
	found := false
	rq.Node.Store.View(func(m *fsm.Machine) {
		rq.ReadClock(m)
		if s.Entry, found = m.MountTable().Containing(rq.Path); found {
			s.Storage, s.Epoch = m.MountTable().Storage(s.Entry.UUID), m.Epoch()
			s.Restore.At, s.Restore.Foreign = m.Restored()
		}
	})
	if !found {
		return nil
	}
	rq.Mount, s.Engine = s, rq.Node.Engines.Of(&s.Entry)
	if s.Engine == nil {
		return nil
	}
	return matchPath(rq)
}

// matchPath finds the route within rq.Mount, captures its variables and canonicalizes rq.Path.
func matchPath(rq *request.Context) *request.Route {
	s := rq.Mount
	rest := rq.Path[len(s.Entry.Path):]
	if s.Engine.Match != nil {
		return s.Engine.Match(rest)
	}
	for i := range s.Engine.Paths {
		p := &s.Engine.Paths[i]
		if m := p.Pattern.FindStringSubmatchIndex(rest); m != nil {
			s.Vars = make(map[string]string, len(p.VarNames))
			for j, name := range p.VarNames {
				s.Vars[name] = rest[m[2*j+2]:m[2*j+3]]
			}
			rq.CanonicalizePath(p.Canonicalize, len(s.Entry.Path), m)
			if _, lists := p.Route.Ops[acl.List]; lists && rq.Op == acl.Read {
				rq.Path = strings.TrimSuffix(rq.Path, "/") // policies see the slash only in a list
			}
			return p.Route
		}
	}
	return nil
}

// NoRouteError returns the error for an authorized request whose path has no route.
func NoRouteError(rq *request.Context) error {
	if rq.Path == "" {
		return apierror.ErrNotFound
	}
	if rq.Mount != nil || strings.HasPrefix(rq.Path, request.TokenMount) || strings.HasPrefix(rq.Path, "sys/") {
		return apierror.ErrUnsupportedPath
	}
	return apierror.New(404, fmt.Sprintf("no handler for route %q. route entry not found.", rq.Path))
}

// engineCanonicalizer adapts the Name function of an engine's path.
func engineCanonicalizer(p *engine.Path) request.Canonicalizer {
	if p.Name == nil {
		return nil
	}
	return func(rq *request.Context, text string) (string, int) {
		call := engineRequest(rq)
		if p.Name(call, "A") == p.Name(call, "a") {
			return p.Name(call, text), 0
		}
		return p.Name(call, text), request.CaseSensitive
	}
}

// HasDotDot reports whether a path has a ".." segment. No route serves such a path. It can only
// arrive escaped, because the router redirects the plain form.
func HasDotDot(path string) bool {
	return strings.Contains(path, "..") && slices.Contains(strings.Split(path, "/"), "..")
}
