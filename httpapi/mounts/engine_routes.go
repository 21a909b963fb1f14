// Package mounts serves the paths of mounted auth methods and secrets engines. It routes a request
// to its engine, runs the engine on a snapshot of the mount's storage, and proposes the resulting
// writes, login or lease. Package sysapi manages the mount table.
//
// # Decisions
//
// A login checks its client certificate again after it has stored the token (login_token.go). This
// closes the race with a revocation, without parsing certificates in Apply.
//
// A login that waits for MFA is encrypted into its mfa_request_id (pending_login.go). Any node can
// therefore complete it, and no client can fill a table.
package mounts

import (
	"regexp"
	"strings"
	"sync"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Compile builds the routes of all engine types. version is that of the server.
func Compile(
	methods map[string]engine.Method, secrets map[string]engine.LeaseEngine, version string, r *metric.Registry,
) request.Engines {
	base, _, _ := strings.Cut(version, "+")
	e := request.Engines{
		Methods: map[string]*request.EngineType{}, Secrets: map[string]*request.EngineType{},
		Version: "v" + base + request.BuiltinVersionSuffix,
	}
	for name, m := range methods {
		e.Methods[name] = compileType(m, r.RouteTimer(name))
		e.Methods[name].Method = m
	}
	for name, s := range secrets {
		e.Secrets[name] = compileType(s, r.RouteTimer(name))
		e.Secrets[name].Secrets = s
	}
	return e
}

// AddLeaseless adds secrets engines without leases to e. A lease engine of the same type stays.
func AddLeaseless(e *request.Engines, engines map[string]engine.SecretsEngine, r *metric.Registry) {
	for name, s := range engines {
		if e.Secrets[name] == nil {
			e.Secrets[name] = compileType(s, r.RouteTimer(name))
		}
	}
}

func compileType(e interface{ Paths() []engine.Path }, timer *metric.RouteTimer) *request.EngineType {
	return &request.EngineType{
		MountType: engine.MountTypeOf(e), Description: engine.Describe(e), Paths: compilePaths(e.Paths()), Timer: timer,
		Engine: e,
	}
}

func compilePaths(declared []engine.Path) (paths []request.EnginePath) {
	for i := range declared {
		paths = append(paths, request.EnginePath{
			Match: matcherOf(&declared[i]), Route: routeOf(&declared[i]),
			Canonicalize: engineCanonicalizer(&declared[i]),
			Schema:       declared[i].Schema,
		})
	}
	return paths
}

// matcherOf returns the EnginePath.Match of p. A request tries the paths of its engine in turn, and
// a prefix refuses it faster than a regexp. Most paths are never used, so they are compiled on demand.
func matcherOf(p *engine.Path) func(path string) ([]string, []int) {
	literal, _, _ := strings.Cut(p.Pattern, "{")
	compile := sync.OnceValues(func() (*regexp.Regexp, []string) { return compilePattern(p) })
	return func(path string) ([]string, []int) {
		if !strings.HasPrefix(path, literal) {
			return nil, nil
		}
		pattern, variables := compile()
		return variables, pattern.FindStringSubmatchIndex(path)
	}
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
		if p.NamesWithAt {
			return `(\w(?:[\w.@-]*\w)?)`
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
	rt := &request.Route{
		Path: p.Pattern, Scoped: true, Ops: request.Ops{}, BodyType: p.BodyType, LongTexts: p.LongTexts,
	}
	switch {
	case p.Login:
		rt.Entrance = request.Login
	case p.Sudo:
		rt.Entrance = request.BySudo
	case p.Public:
		rt.Entrance = request.Public
	}
	rt.EndsCredentials = p.EndsCredentials && rt.Entrance.HasCaller()
	if p.Exists != nil {
		rt.Exists = func(rq *request.Context, _ fsm.ScopeView) bool { return p.Exists(enginecall.Request(rq)) }
	}
	for op, h := range p.Ops {
		o := request.Operation{Fields: p.Kinds(), Run: func(rq *request.Context) (*wire.Response, error) {
			if rt.Enters(request.Public) {
				return runPublic(rq, h)
			}
			if err := guardCredentials(rq, p, op); err != nil {
				return nil, err
			}
			return runEngine(rq, p, h)
		}}
		switch op {
		case engine.Write:
			o.Local = p.Computes && p.StaleReads && rt.Entrance.HasCaller()
			if o.Write, o.BarrierFirst = true, p.Computes; p.Schema != nil {
				o.Defaults = request.SchemaDefaults(p.Schema)
			}
			if p.Indirect != nil {
				o.Indirect = func(rq *request.Context) []map[string]any {
					call := enginecall.Request(rq)
					call.Client.Identity = enginecall.Identity(rq) // a default can have a template
					return p.Indirect(call)
				}
			}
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
			o.Write, o.BarrierFirst = p.Lends || p.Computes, p.Computes
			rt.Ops[acl.Read] = o
		}
	}
	return rt
}

// engineCanonicalizer adapts the Name function of an engine's path.
func engineCanonicalizer(p *engine.Path) request.Canonicalizer {
	if p.Name == nil {
		return nil
	}
	return func(rq *request.Context, text string) (string, int) {
		call := enginecall.Request(rq)
		if p.Name(call, "A") == p.Name(call, "a") {
			return p.Name(call, text), 0
		}
		return p.Name(call, text), request.CaseSensitive
	}
}
