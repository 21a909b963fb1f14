package sysapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	capabilityFields         = engine.Fields{"token": engine.Text, "path": engine.Strings, "paths": engine.Strings}
	capabilityAccessorFields = engine.Fields{"accessor": engine.Text, "path": engine.Strings, "paths": engine.Strings}
)

// capabilities responds with 400 to a missing token, where Vault responds with 500.
func capabilities(rq *request.Context) (*wire.Response, error) {
	id := token.ID(rq.Fields.Text("token"))
	var rec token.Record
	var ok bool
	var err error
	home := rq.Tokens().NamespaceOfToken(id)
	if !rq.State.Namespaces.Reaches(rq.Caller.Namespace(), home.ID) {
		home = rq.Namespace // in which the token is unknown
	}
	rq.Inside(home, func() { rec, ok, err = rq.Tokens().FindByID(id) })
	switch {
	case err != nil:
		return nil, err
	case len(requestedPaths(rq)) == 0:
		return nil, errNoPaths
	case id == "":
		return nil, apierror.New(http.StatusBadRequest, apierror.Multi("missing token"))
	case !ok:
		return nil, apierror.New(http.StatusBadRequest, apierror.Multi("invalid token"))
	}
	return capabilitiesOf(rq, &rec)
}

func capabilitiesSelf(rq *request.Context) (*wire.Response, error) {
	return capabilitiesOf(rq, &rq.Caller)
}

func capabilitiesAccessor(rq *request.Context) (*wire.Response, error) {
	rec, err := rq.Tokens().FindAccessor()
	if below, found := rq.Tokens().FindListed(); err != nil && found {
		rec, err = below, nil
	}
	if err != nil {
		return nil, err
	}
	return capabilitiesOf(rq, &rec)
}

var errNoPaths = apierror.New(http.StatusBadRequest, "paths must be supplied")

// requestedPaths returns the field "paths", or else the deprecated "path".
func requestedPaths(rq *request.Context) []string {
	if paths := rq.Fields.Strings("paths"); len(paths) > 0 {
		return paths
	}
	return rq.Fields.Strings("path")
}

func capabilitiesOf(rq *request.Context, rec *token.Record) (*wire.Response, error) {
	paths := requestedPaths(rq)
	switch {
	case len(paths) == 0:
		return nil, errNoPaths
	case slices.Contains(paths, ""):
		return nil, apierror.New(http.StatusBadRequest, apierror.Multi("missing path"))
	}
	if err := rq.Tokens().AwaitMemoryFor(rec); err != nil {
		return nil, err
	}
	data := map[string]any{}
	for _, p := range paths {
		if err := rq.Pacer().Pace(); err != nil {
			return nil, err
		}
		var cs []string
		n, rest := rq.State.Namespaces.Descend(rq.Namespace, p)
		if rest == "" { // the path of a namespace itself is no path inside it
			n, rest = rq.Namespace, p
		}
		rq.Inside(n, func() {
			path, anyCase := mountview.PolicyPath(rq, rest)
			cs = rq.Scope().TokenACL(rec, anyCase).Capabilities(path)
			warnOfLimits(rq, rec, path, anyCase, cs)
		})
		data[p] = cs
		if len(paths) == 1 {
			data["capabilities"] = cs
		}
	}
	return wire.LegacySystem(data), nil
}

// maxLimitWarnings bounds the warnings of one request about capabilities.
const maxLimitWarnings = 20

// warnOfLimits warns if the limits of rec leave it fewer capabilities than its policies grant.
func warnOfLimits(rq *request.Context, rec *token.Record, path string, anyCase int, left []string) {
	if rec.Limits == "" || len(rq.Warnings) >= maxLimitWarnings {
		return
	}
	withoutLimits := *rec
	withoutLimits.Limits = ""
	if granted := rq.Scope().TokenACL(&withoutLimits, anyCase).Capabilities(path); !slices.Equal(granted, left) {
		rq.Warn("the token's policies grant %s on %.200q, but its inline rules or its ancestors limit it",
			strings.Join(granted, ", "), path)
	}
}

// resultantACL reports whether the caller is root, and otherwise lists its rules. UIs use it.
func resultantACL(rq *request.Context) (*wire.Response, error) {
	data := map[string]any{"root": rq.Auth.Decision.Root}
	if !rq.Auth.Decision.Root {
		data["exact_paths"], data["glob_paths"] = rq.Scope().TokenACL(&rq.Caller, 0).Resultant()
	}
	return wire.LegacySystem(data), nil
}
