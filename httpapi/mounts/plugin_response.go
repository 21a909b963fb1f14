package mounts

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/engine/pluginhost"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	errLeaseNotGiven = apierror.BadRequest("the plugin's secret was revoked at once, because no token can hold its lease: " +
		"this kind of request issues none, or the token, the path or the mount's process has ended meanwhile")
	errMisplacedLogin = apierror.New(http.StatusInternalServerError,
		"the plugin has returned a login, which only a read or a write at an unauthenticated path of a login method may do")
)

// pluginResponse converts an answer other than a login.
func pluginResponse(rq *request.Context, a *pluginhost.Answer) (*wire.Response, error) {
	rs := a.Response
	if rq.Idempotency == nil { // a repeat knows only the index of the intent
		rq.Outcome.Index = max(rq.Outcome.Index, a.Index)
	}
	applyPluginResponse(rq, rs)
	switch {
	case a.Refusal != nil:
		return nil, enginecall.PluginError(a.Refusal)
	case a.Lease != nil && a.Lease.Revoked:
		return nil, errLeaseNotGiven
	case rs == nil && rq.Op == acl.Read, rq.Op == acl.List && rs.IsEmptyList():
		return nil, apierror.ErrNotFound
	case rs == nil:
		return nil, nil
	case rs.Auth != nil:
		return nil, errMisplacedLogin
	case rs.Redirect != "":
		raw := &engine.Raw{ContentType: "text/plain", Headers: map[string]string{"Location": rs.Redirect}}
		return &wire.Response{Status: http.StatusTemporaryRedirect, Raw: raw}, nil
	case rs.Raw != nil:
		return rawResponse(rs.Raw), nil
	}
	out := &wire.Response{MountType: rq.Mount.Entry.ShownType()}
	if len(rs.Data) > 0 {
		out.Data = wire.Encoded(rs.Data)
	}
	if l := a.Lease; l != nil {
		ttl := fitIntoCaller(rq, l.TTL)
		if out.Lease = (wire.Lease{ID: l.ID, Renewable: l.Renewable, TTL: ttl}); l.Asked > ttl {
			rq.Warn("TTL of %q exceeded the effective max_ttl of %q; TTL value is capped accordingly", l.Asked, ttl)
		}
	}
	return out, nil
}

func rawResponse(r *plugin.Raw) *wire.Response {
	raw := &engine.Raw{ContentType: cmp.Or(r.ContentType, "text/plain"), Body: r.Body, Headers: map[string]string{}}
	for name, values := range r.Headers {
		raw.Headers[name] = strings.Join(values, ", ")
	}
	return &wire.Response{Status: r.Status, Raw: raw}
}

// framingHeaders belong to the server, whatever a mount allows.
var framingHeaders = []string{"Connection", "Content-Length", "Transfer-Encoding"}

// applyPluginResponse passes on the warnings, the allowed headers and a demand for wrapping. rs may be nil.
func applyPluginResponse(rq *request.Context, rs *plugin.Response) {
	if rs == nil {
		return
	}
	rq.Warnings = append(rq.Warnings, rs.Warnings...)
	if rs.WrapTTL > 0 {
		rq.Input.WrapTTL = request.MinNonZero(rq.Input.WrapTTL, rs.WrapTTL, rq.Node.MaxTTL)
	}
	allowed := rq.Mount.Entry.Tuning.AllowedHeaders
	for name, values := range rs.Headers {
		name = http.CanonicalHeaderKey(name)
		if slices.ContainsFunc(allowed, func(a string) bool { return strings.EqualFold(a, name) }) &&
			!slices.Contains(framingHeaders, name) {
			rq.Input.Writer.Header()[name] = values
		}
	}
}
