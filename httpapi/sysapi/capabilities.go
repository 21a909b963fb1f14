package sysapi

import (
	"cmp"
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
	if id == rq.Input.Token {
		return capabilitiesSelf(rq)
	}
	var t *request.InspectedToken
	var err error
	home := rq.Tokens().NamespaceOfToken(id)
	if !rq.State.Namespaces.Reaches(rq.Caller.Namespace(), home.ID) {
		home = rq.Namespace // in which the token is unknown
	}
	rq.Inside(home, func() { t, err = rq.Tokens().Inspect(id, "") })
	switch {
	case err != nil:
		return nil, err
	case len(requestedPaths(rq)) == 0:
		return nil, errNoPaths
	case id == "":
		return nil, apierror.New(http.StatusBadRequest, apierror.Multi("missing token"))
	case t == nil:
		return nil, apierror.New(http.StatusBadRequest, apierror.Multi("invalid token"))
	}
	return capabilitiesOfOther(rq, t)
}

// capabilitiesSelf needs no gates: the caller has passed them, perhaps with its last use.
func capabilitiesSelf(rq *request.Context) (*wire.Response, error) {
	return capabilitiesOf(rq, &rq.Caller)
}

func capabilitiesAccessor(rq *request.Context) (*wire.Response, error) {
	rec, err := rq.Tokens().FindAccessor()
	if below, found := rq.Tokens().FindListed(); err != nil && found {
		rec, err = below, nil
	}
	switch {
	case err != nil:
		return nil, err
	case rec.Hash == rq.Caller.Hash:
		return capabilitiesSelf(rq)
	}
	var t *request.InspectedToken
	if home := rq.State.Namespaces.Get(rec.Namespace()); home != nil {
		rq.Inside(home, func() { t, err = rq.Tokens().Inspect("", rec.Accessor) })
	}
	if t == nil {
		return nil, cmp.Or(err, error(apierror.ErrInvalidAccessor))
	}
	return capabilitiesOfOther(rq, t)
}

// capabilitiesOfOther grants nothing to a token that the gates would refuse. The address and the
// certificate of its holder are unknown. The warning omits the reason of a lock, because the caller
// may lack the right to look the token up.
func capabilitiesOfOther(rq *request.Context, t *request.InspectedToken) (*wire.Response, error) {
	a := t.Admission(rq, request.WrappingGate, request.AddressGate, request.BindingGate, request.PolicyGate)
	a.Cost = 1
	gate, err := a.Pass()
	switch {
	case err == nil:
		return capabilitiesOf(rq, &t.Record)
	case !apierror.IsRefusal(err):
		return nil, err
	}
	rq.Warn("the token has no capabilities, because the gate %q refuses its requests: "+
		"sys/grove/explain names the cause", gate)
	return capabilitiesOf(rq, nil)
}

var errNoPaths = apierror.New(http.StatusBadRequest, "paths must be supplied")

// requestedPaths returns the field "paths", or else the deprecated "path".
func requestedPaths(rq *request.Context) []string {
	if paths := rq.Fields.Strings("paths"); len(paths) > 0 {
		return paths
	}
	return rq.Fields.Strings("path")
}

// capabilitiesOf answers for the requested paths. rec is nil for a token that may do nothing.
func capabilitiesOf(rq *request.Context, rec *token.Record) (*wire.Response, error) {
	paths := requestedPaths(rq)
	switch {
	case len(paths) == 0:
		return nil, errNoPaths
	case slices.Contains(paths, ""):
		return nil, apierror.New(http.StatusBadRequest, apierror.Multi("missing path"))
	}
	if rec != nil {
		if err := rq.Tokens().AwaitMemoryFor(rec); err != nil {
			return nil, err
		}
	}
	data := map[string]any{}
	for _, p := range paths {
		if err := rq.Pacer().Pace(); err != nil {
			return nil, err
		}
		cs := []string{"deny"}
		if rec != nil {
			cs = capabilitiesOn(rq, rec, p)
		}
		data[p] = cs
		if len(paths) == 1 {
			data["capabilities"] = cs
		}
	}
	return wire.LegacySystem(data), nil
}

// capabilitiesOn evaluates the policies of rec for a path, which may lead into a namespace.
func capabilitiesOn(rq *request.Context, rec *token.Record, p string) (cs []string) {
	n, rest := rq.State.Namespaces.Descend(rq.Namespace, p)
	if rest == "" { // the path of a namespace itself is no path inside it
		n, rest = rq.Namespace, p
	}
	rq.Inside(n, func() {
		path, anyCase := mountview.PolicyPath(rq, rest)
		cs = rq.Scope().TokenACL(rec, anyCase).Capabilities(path)
		warnOfLimits(rq, rec, path, anyCase, cs)
	})
	return cs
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
