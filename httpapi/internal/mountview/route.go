// Package mountview answers questions about the mount table for a request: which route serves a
// path, how policies see that path, and which mounts the caller may know of.
//
// Contract: every answer comes from the local replica, which may lag. The package runs no handler.
package mountview

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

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
	rq.Scope().View(func(v fsm.ScopeView) {
		rq.ReadClock(v)
		if s.Entry, found = v.MountTable().Containing(rq.Path); found {
			s.Storage, s.Epoch = v.MountTable().Storage(s.Entry.UUID), v.Epoch()
			s.Restore = engine.RestoreOf(v)
			s.InheritedMaxTTL = v.InheritedMaxTTL()
			if s.Entry.Type == mount.PluginType {
				s.PluginPaths = v.PluginOwner(s.Entry.UUID).Paths
			}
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
	} else if s.Engine.Route != nil {
		return s.Engine.Route(rq)
	}
	for i := range s.Engine.Paths {
		p := &s.Engine.Paths[i]
		if variables, m := p.Match(rest); m != nil {
			s.Vars = make(map[string]string, len(variables))
			for j, name := range variables {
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

// PublicVariable returns the last variable of a path that a mount serves without a token, or "".
func PublicVariable(s request.ScopeReader, path string) string {
	var entry mount.Mount
	var found bool
	s.View(func(v fsm.ScopeView) { entry, found = v.MountTable().Containing(path) })
	if !found {
		return ""
	}
	e := s.Engines.Of(&entry)
	if e == nil || e.Match != nil { // such an engine has no patterns, and no public routes
		return ""
	}
	rest := path[len(entry.Path):]
	for i := range e.Paths {
		p := &e.Paths[i]
		if _, m := p.Match(rest); len(m) > 2 && p.Route.Enters(request.Public) {
			return rest[m[len(m)-2]:m[len(m)-1]]
		}
	}
	return ""
}

// NoRouteError returns the error for an authorized request whose path has no route.
func NoRouteError(rq *request.Context) error {
	if rq.Path == "" {
		return apierror.ErrNotFound
	}
	if err := unservedError(rq); err != nil {
		return err
	}
	if rq.Mount != nil || strings.HasPrefix(rq.Path, request.TokenMount) || strings.HasPrefix(rq.Path, "sys/") ||
		strings.HasPrefix(rq.Path, "identity/") {
		return apierror.ErrUnsupportedPath
	}
	return apierror.New(404, fmt.Sprintf("no handler for route %q. route entry not found.", rq.Path))
}

// HasDotDot reports whether a path has a ".." segment. No route serves such a path. It can only
// arrive escaped, because the router redirects the plain form.
func HasDotDot(path string) bool {
	return strings.Contains(path, "..") && slices.Contains(strings.Split(path, "/"), "..")
}

// PolicyPath returns a path of the API as policies see it, and its first case-insensitive segment.
// The path need not be that of rq.
func PolicyPath(rq *request.Context, path string) (canonical string, anyCase int) {
	path = strings.TrimLeft(path, "/") // the ACL also ignores leading slashes
	inner, path := rq.State.Namespaces.Descend(rq.Namespace, path)
	prefix := inner.Path[len(rq.Namespace.Path):]
	other := &request.Context{
		Ctx: rq.Ctx, Node: rq.Node, Namespace: inner, Input: request.Input{HTTP: rq.Input.HTTP, Path: path},
		Action: request.Action{Path: path},
	}
	if strings.HasPrefix(path, "sys/") || strings.HasPrefix(path, "identity/") {
		other.CanonicalizeSystemPath()
	} else {
		FindRoute(other)
	}
	if anyCase = other.Auth.CaseInsensitiveFrom; anyCase > 0 {
		anyCase += strings.Count(prefix, "/")
	}
	return prefix + other.Path, anyCase
}
