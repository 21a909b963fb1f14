package namespaceapi

import (
	"strconv"

	"github.com/hashicorp/go-secure-stdlib/parseutil"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const limitsPath = "sys/grove/namespace-limits"

// limitRoutes returns the routes of limits. They write only those of a child, and no token can address the parent
// of its own namespace.
func limitRoutes() []request.Route {
	fields := engine.Fields{"memory_bytes": engine.Text, "mounts": engine.Text, "tokens": engine.Text, "rate": engine.Text}
	return []request.Route{
		{Path: limitsPath + request.OptionalSlash, Ops: request.Ops{
			acl.Read: request.Read(readOwnLimits), acl.List: request.Read(listLimits),
		}},
		{Path: limitsPath + pathVar, Canonicalize: withoutSlashes, Ops: request.Ops{
			acl.Read:   request.Read(request.With(requireChild, readLimits)),
			acl.Update: write(fields, request.With(requireChild, putLimits)),
			acl.Delete: write(nil, request.With(requireChild, resetLimits)),
		}},
	}
}

func requireChild(rq *request.Context) (*namespace.Namespace, error) {
	_, n, err := findChild(rq)
	if err == nil && n == nil {
		return nil, request.ErrNoNamespace
	}
	return n, err
}

func describeLimits(v fsm.ScopeView, n *namespace.Namespace) map[string]any {
	fields := func(l namespace.Limits) map[string]int64 {
		return map[string]int64{"memory_bytes": l.Memory, "mounts": l.Mounts, "tokens": l.Tokens, "rate": l.Rate}
	}
	limits, u := v.LimitsOf(n)
	return map[string]any{
		"path": n.Path, "limits": fields(limits), "configured": fields(n.Limits),
		"usage": map[string]int64{"memory_bytes": u.Memory, "mounts": u.Mounts, "tokens": u.Tokens},
	}
}

func readLimits(rq *request.Context, n *namespace.Namespace) (*wire.Response, error) {
	var data map[string]any
	rq.Scope().View(func(v fsm.ScopeView) { data = describeLimits(v, n) })
	return wire.System(data), nil
}

func readOwnLimits(rq *request.Context) (*wire.Response, error) {
	if rq.InRoot() {
		return nil, apierror.BadRequest("the root namespace has no limits: name a child, or read the memory budget " +
			"at sys/grove/memory")
	}
	return readLimits(rq, rq.State.Namespaces.Get(rq.Namespace.ID))
}

func listLimits(rq *request.Context) (*wire.Response, error) {
	return listChildren(rq, func(n *namespace.Namespace) (data map[string]any) {
		rq.Scope().View(func(v fsm.ScopeView) { data = describeLimits(v, n) })
		return data
	})
}

// putLimits changes the limits that the request names.
func putLimits(rq *request.Context, n *namespace.Namespace) (*wire.Response, error) {
	l, changed := n.Limits, false
	for _, f := range []struct {
		name  string
		value *int64
	}{{"memory_bytes", &l.Memory}, {"mounts", &l.Mounts}, {"tokens", &l.Tokens}, {"rate", &l.Rate}} {
		if _, sent := rq.Input.Data[f.name]; !sent {
			continue
		}
		value, err := parseLimit(f.name, rq.Fields.Text(f.name))
		if err != nil {
			return nil, err
		}
		*f.value, changed = value, true
	}
	if !changed {
		return nil, apierror.BadRequest("nothing to change: send memory_bytes, mounts, tokens or rate")
	}
	warnOfLimits(rq, n, l)
	return nil, rq.Commit(&fsm.LimitNamespace{Caller: rq.CommandCaller(), ID: n.ID, Limits: l, Replaces: n.Limits})
}

func resetLimits(rq *request.Context, n *namespace.Namespace) (*wire.Response, error) {
	return nil, rq.Commit(&fsm.LimitNamespace{Caller: rq.CommandCaller(), ID: n.ID, Replaces: n.Limits})
}

func parseLimit(name, text string) (int64, error) {
	if name == "memory_bytes" {
		n, err := parseutil.ParseCapacityString(text)
		if err != nil || text == "" || n != 0 && n < namespace.MinMemory || n > namespace.MaxLimit {
			return 0, apierror.BadRequest("%s is %.64q: send a size of at least 1MiB, such as 256MiB, or 0 for the default",
				name, text)
		}
		return int64(n), nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 || n > namespace.MaxLimit {
		return 0, apierror.BadRequest("%s is %.64q: send a whole number of at most 2^50, or 0 for the default", name, text)
	}
	return n, nil
}

// warnOfLimits names the new limits that the child has reached already, and those that its ancestors make void.
func warnOfLimits(rq *request.Context, n *namespace.Namespace, l namespace.Limits) {
	var above namespace.Limits
	var used namespace.Usage
	rq.Scope().View(func(v fsm.ScopeView) {
		above, _ = v.LimitsOf(v.Namespaces().Get(n.Parent))
		_, used = v.LimitsOf(n)
	})
	warn := func(name string, limit, before, above, used int64) {
		switch {
		case limit == 0 || limit == before:
		case above > 0 && limit > above:
			rq.Warn("%s: the limit of %d that %s has also holds for %s", name, above, rq.Namespace.Path, n.Path)
		case used >= limit:
			rq.Warn("%s: %s uses %d already, so it cannot add any", name, n.Path, used)
		}
	}
	warn("memory_bytes", l.Memory, n.Limits.Memory, above.Memory, used.Memory)
	warn("mounts", l.Mounts, n.Limits.Mounts, above.Mounts, used.Mounts)
	warn("tokens", l.Tokens, n.Limits.Tokens, above.Tokens, used.Tokens)
	warn("rate", l.Rate, n.Limits.Rate, above.Rate, 0)
}
