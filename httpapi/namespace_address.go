package httpapi

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/combinedapi"
	"github.com/tokengrove/grove/httpapi/request"
)

const (
	namespaceHeader  = "X-Vault-Namespace"
	maxNamespacePath = namespace.MaxDepth * (namespace.MaxName + 1)
)

// addressKey is the context key of the namespace that resolveNamespace has found.
type addressKey struct{}

// addressedNamespace returns the namespace that the header and the path of r name.
func addressedNamespace(r *http.Request) *namespace.Namespace {
	if n, ok := r.Context().Value(addressKey{}).(*namespace.Namespace); ok {
		return n
	}
	return namespace.RootNamespace()
}

// resolveNamespace finds the namespace that the header and then the first segments of the path
// name. It runs once, before routing. The returned request has that namespace in its context, and a
// path that is relative to it.
func (ro *router) resolveNamespace(r *http.Request) (*http.Request, error) {
	path, isAPI := strings.CutPrefix(r.URL.Path, "/v1/")
	pathMayNameNamespace := isAPI && !strings.HasPrefix(path, "auth/") && !strings.HasPrefix(path, "sys/")
	named, err := namespaceInHeader(r.Header)
	switch {
	case err == nil && named == "" && !pathMayNameNamespace:
		return r, nil
	case path == combinedapi.Path, path == "sys/health", path == "sys/seal-status", path == "sys/leader",
		path == "sys/grove/cluster":
		// Each part of a combined request resolves the header itself. The other paths are status
		// routes, which a sealed node must answer too.
		return r, nil
	case err != nil:
		return nil, err
	}
	n, rest, found := ro.findAddress(named, path)
	if !found {
		if err := ro.catchUp(r); err != nil {
			return nil, err
		}
		n, rest, _ = ro.findAddress(named, path)
	}
	if n.ID == namespace.Root {
		return r, nil
	} else if rest == combinedapi.Path {
		return nil, apierror.BadRequest("a combined request names its namespace in the header %s", namespaceHeader)
	}
	r = r.WithContext(context.WithValue(r.Context(), addressKey{}, n))
	if rest != path {
		r.URL = new(*r.URL)
		r.URL.Path, r.URL.RawPath = "/v1/"+rest, ""
	}
	return r, nil
}

// findAddress returns the namespace of a request and the rest of its path. named is the path in the
// header. If the replica lacks the namespace, n is a request.UnknownNamespace. That is no error
// yet, because only the gates know whether the client may learn that the namespace does not exist.
func (ro *router) findAddress(named, path string) (n *namespace.Namespace, rest string, found bool) {
	table := ro.namespaces()
	below, revocation := cutTokenRevocation(path)
	if n = table.Find(namespace.RootNamespace(), named); n == nil {
		if below != "" {
			return request.UnknownNamespace(named + "/" + below), revocation, false
		}
		return request.UnknownNamespace(named), path, false
	}
	n, rest = table.Descend(n, path)
	if below, revocation = cutTokenRevocation(rest); below != "" && !ro.isMounted(n.ID.Key(rest)) {
		guessed := request.UnknownNamespace(n.Path + below)
		guessed.Parent = n.ID
		return guessed, revocation, false
	}
	return n, rest, true
}

// cutTokenRevocation splits a path such as red/auth/token/revoke-self into a start that could name
// a namespace, and one of request.TokenRevocations. For any other path below is "", because that
// path does not show whether its unknown start means a namespace or a mount.
func cutTokenRevocation(path string) (below, revocation string) {
	for _, revocation := range request.TokenRevocations {
		start, ok := strings.CutSuffix(path, revocation)
		if !ok {
			continue
		}
		below, ok := strings.CutSuffix(start, "/")
		isInvalid := func(name string) bool { return !namespace.ValidName(name) }
		if ok && len(below) <= maxNamespacePath && !slices.ContainsFunc(strings.Split(below, "/"), isInvalid) {
			return below, revocation
		}
	}
	return "", ""
}

func (ro *router) namespaces() (table namespace.Table) {
	ro.state.View(func(v fsm.ClusterView) { table = v.Namespaces() })
	return table
}

func (ro *router) isMounted(key string) (mounted bool) {
	ro.state.View(func(v fsm.ClusterView) { _, mounted = v.MountTable().Containing(key) })
	return mounted
}

// catchUp passes a read barrier, because a lagging replica may lack a namespace.
func (ro *router) catchUp(r *http.Request) error {
	if ro.health != nil {
		if err := ro.health.CheckHealth(r.Context()); err != nil {
			return err
		}
	}
	slots := ro.limits.publicPathSlots
	if err := slots.Acquire(r.Context(), r.RemoteAddr); err != nil {
		return err
	}
	defer slots.Release()
	return apierror.AsUnavailable(ro.state.Barrier(r.Context()))
}

// namespaceInHeader returns the path that the header names, which is "" for the root namespace.
func namespaceInHeader(h http.Header) (path string, err error) {
	for i, value := range h[namespaceHeader] {
		if value = strings.Trim(value, "/ "); value == string(namespace.Root) {
			value = ""
		}
		if len(value) > maxNamespacePath {
			return "", apierror.BadRequest("%s is longer than the path of any namespace", namespaceHeader)
		}
		if i > 0 && value != path {
			return "", apierror.BadRequest("%s is sent with different values, and nothing was done", namespaceHeader)
		}
		path = value
	}
	return path, nil
}

// checkReach refuses a route of the table outside of the namespaces that it serves. rt may be nil.
func checkReach(rq *request.Context, rt *request.Route) error {
	switch {
	case rt == nil || rt.Reach != request.RootOnly:
		return nil
	case rt.Enters(request.Check): // see checkNamedNamespace
	case rq.Input.HasUnknownAddress() && rq.Node.IsPrimary():
		return request.ErrNoNamespace
	case !rq.InRoot():
		return rq.RequireRoot("the path " + rq.Path[:min(len(rq.Path), 200)])
	}
	return nil
}

// checkNamedNamespace refuses a service's authorization check if its namespace header differs from
// inQuestion, the field "namespace" of the check. The header does not select the namespace of a
// check, because gateways pass on the headers of their clients.
func checkNamedNamespace(rq *request.Context, inQuestion string) error {
	named, err := namespaceInHeader(rq.Input.HTTP.Header)
	if err == nil && named != "" && named != strings.Trim(inQuestion, "/") {
		return apierror.BadRequest("a check names the namespace of its tokens in the field namespace: "+
			"set that, or send no %s", namespaceHeader)
	}
	return err
}
