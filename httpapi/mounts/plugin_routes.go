package mounts

import (
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/engine/pluginhost"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

// AddPlugins adds the two types that serve the mounts of external plugins. Without a host, those answer 503.
func AddPlugins(e *request.Engines, host *pluginhost.Host, r *metric.Registry) {
	timer := r.RouteTimer(mount.PluginType)
	e.PluginQueues = new(request.PluginQueues)
	e.PluginMethod = &request.EngineType{Timer: timer, Route: newPluginRoutes(true).find}
	e.PluginSecrets = &request.EngineType{Timer: timer, Route: newPluginRoutes(false).find}
	if host != nil {
		e.PluginHost = host
		e.PluginMethod.Method = queuedMethod{host.Method(), e.PluginQueues}
		e.PluginSecrets.Secrets = queuedLeases{host.LeaseEngine(), e.PluginQueues}
	}
}

// pluginRoutes holds the few routes that serve all paths of plugins. A plugin matches its paths itself.
type pluginRoutes struct {
	unauthenticated *request.Route
	withCaller      map[callerRoute]*request.Route
	// assumed are the special paths until a process has described itself. The owner checks them again.
	assumed fsm.PluginPaths
}

// callerRoute selects a route that needs a token. checked is that of request.Existence.
type callerRoute struct{ sudo, checked bool }

// loginPluginFields let the parameter rules of policies read these lists as every login method does.
var loginPluginFields = engine.Fields{"policies": engine.Strings, "token_policies": engine.Strings}

func newPluginRoutes(isLogin bool) *pluginRoutes {
	rs := &pluginRoutes{withCaller: map[callerRoute]*request.Route{}}
	var fields engine.Fields
	if rs.unauthenticated = pluginRoute(request.Public, nil, inTurn(request.StrangerLane, askPublicPath)); isLogin {
		rs.unauthenticated, fields = pluginRoute(request.Login, nil, loginAtPlugin), loginPluginFields
		rs.assumed.Unauthenticated = []string{"login", "login/*"}
	}
	for _, key := range []callerRoute{{false, false}, {false, true}, {true, false}, {true, true}} {
		rt := pluginRoute(request.ByPolicy, fields, inTurn(request.HolderLane, chargeAndAskPlugin))
		if rt.CheckExistence = checkExistence; key.sudo {
			rt.Entrance = request.BySudo
		}
		if key.checked {
			rt.Exists = func(rq *request.Context, _ fsm.ScopeView) bool { return rq.Outcome.Existence.Exists }
		}
		// A list makes no account and reveals no credential, so it needs no intent.
		rt.Ops[acl.List] = request.Operation{Run: inTurn(request.HolderLane, askPlugin), IgnoresStale: true}
		rs.withCaller[key] = rt
	}
	return rs
}

func pluginRoute(e request.Entrance, fields engine.Fields, h request.Handler) *request.Route {
	rt := &request.Route{Path: "{path...}", Entrance: e, Scoped: true, CallsPlugin: true, Ops: request.Ops{}}
	for _, op := range []acl.Operation{acl.Read, acl.List, acl.Update, acl.Patch, acl.Delete} {
		writes := e.HasCaller() || op != acl.Read && op != acl.List
		rt.Ops[op] = request.Operation{Fields: fields, Run: h, Write: writes}
	}
	if e == request.Public { // ACME clients ask for their nonces with HEAD
		rt.Ops[request.Head] = rt.Ops[acl.Read]
	}
	return rt
}

// find implements request.EngineType.Route.
func (rs *pluginRoutes) find(rq *request.Context) *request.Route {
	s, known := rq.Mount, &rs.assumed
	if s.PluginPaths != nil {
		known = s.PluginPaths
	}
	paths := plugin.SpecialPaths{Root: known.Sudo, Unauthenticated: known.Unauthenticated}
	path := rq.Path[len(s.Entry.Path):]
	sudo := paths.NeedsSudo(path)
	if paths.IsUnauthenticated(path) && !sudo {
		return rs.unauthenticated
	}
	e := &rq.Outcome.Existence
	return rs.withCaller[callerRoute{sudo, e.Checked && e.Mount == s.Entry.UUID}]
}

// checkExistence implements request.Route.CheckExistence. A caller that may write nothing there does not reach the
// plugin.
func checkExistence(rq *request.Context) (ask func() error) {
	s := rq.Mount
	if rq.Op != acl.Update && rq.Op != acl.Create || rq.Outcome.Existence.Mount == s.Entry.UUID {
		return nil
	}
	if !rq.Auth.Decision.Allowed && !slices.ContainsFunc(rq.Scope().TokenACL(&rq.Caller, 0).Capabilities(rq.Path),
		func(c string) bool { return c == "create" || c == "update" }) {
		return nil
	}
	return func() error {
		leave, err := enginecall.AwaitPluginTurn(rq, &s.Entry, request.HolderLane)
		if err != nil {
			return err
		}
		defer leave()
		c, err := newPluginCall(rq)
		if err != nil {
			return err
		}
		c.Purpose, c.Sudo = pluginhost.CheckExistence, true // the gates decide afterwards
		a, err := rq.Outbound().CallPlugin(c)
		if err != nil {
			return err
		} else if a.Refusal != nil {
			return enginecall.PluginError(a.Refusal)
		}
		rq.Outcome.Existence = request.Existence{Mount: s.Entry.UUID, Checked: a.Checked, Exists: a.Exists}
		return nil
	}
}
