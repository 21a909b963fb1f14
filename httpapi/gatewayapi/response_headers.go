package gatewayapi

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// HeaderPrefix starts the names of the headers that describe an admitted token.
const HeaderPrefix = "X-Grove-"

// decision is the data of a response. A GET receives only Allowed.
type decision struct {
	Allowed bool       `json:"allowed"`
	Results []question `json:"results,omitempty"`
	Index   uint64     `json:"index,omitempty"`
	Token   *tokenData `json:"token,omitempty"`
}

type tokenData struct {
	Accessor    token.Accessor    `json:"accessor"`
	DisplayName string            `json:"display_name"`
	Policies    []string          `json:"policies"`
	Meta        map[string]string `json:"meta"`
	Type        string            `json:"type"`
	Limited     bool              `json:"limited"`
	UsesLeft    uint32            `json:"num_uses"`
	ExpireTime  *time.Time        `json:"expire_time"`
	BoundCIDRs  []string          `json:"bound_cidrs"`
	Budget      *wire.Budget      `json:"budget,omitempty"`
	Limits      *wire.Limits      `json:"limits,omitempty"`
	Namespace   string            `json:"namespace_path,omitempty"`
	fsm.Owner
	wire.Constraints
}

// briefDecision is the whole body for a part of a combined request that asks for a short form.
type briefDecision struct {
	Allowed bool        `json:"allowed"`
	Token   *briefToken `json:"token,omitempty"`
}

// briefToken has some fields of tokenData.
type briefToken struct {
	Accessor    token.Accessor    `json:"accessor"`
	DisplayName string            `json:"display_name"`
	Meta        map[string]string `json:"meta,omitempty"`
	EntityID    string            `json:"entity_id,omitempty"`
	Namespace   string            `json:"namespace_path,omitempty"`
}

// Response returns the result of a check that has not failed. A gateway receives no body: nginx
// does not read one, and would close the connection.
func (c *Check) Response() *wire.Response {
	if c.FromGateway() {
		c.rq.Outcome.Index, c.rq.State.Staleness = 0, -1 // a gateway receives only its configured X-Grove-* headers
		return &wire.Response{RenderedBody: []byte{}}
	}
	if part := c.rq.Input.Part; part != nil && part.Brief() != "" {
		return &wire.Response{PlainBody: c.briefDecision(part.Brief())}
	}
	d := &decision{Allowed: c.rq.Auth.Decision.Allowed}
	if c.rq.Op == acl.Update {
		rec := c.rq.Tokens().VouchedWithPolicies(&c.rq.Caller, c.rq.Input.Token)
		d.Results, d.Index, d.Token = c.questions, c.index, &tokenData{
			Accessor: rec.Accessor, DisplayName: rec.DisplayName, Policies: wire.OrEmpty(rec.Policies), Meta: rec.Meta,
			Type: rec.Type.String(), Limited: rec.UseLimited(), UsesLeft: rec.UsesLeft,
			BoundCIDRs: wire.OrEmpty(rec.BoundCIDRs), Namespace: c.rq.Namespace.Path,
			Owner: c.rq.Node.VouchedOwner(&rec), Limits: c.rq.Node.ShownLimits(&rec),
			Budget: wire.NewBudget(c.rq.Auth.Status.Budgets), Constraints: wire.NewConstraints(rec.Constraints),
		}
		d.Token.ExpireTime = wire.TimeOrNull(c.rq.Clock().Calendar(), rec.Deadline)
	}
	return wire.System(d)
}

func (c *Check) briefDecision(form request.Brief) *briefDecision {
	d := &briefDecision{Allowed: c.rq.Auth.Decision.Allowed}
	if form == request.BriefCaller {
		rec := c.rq.Tokens().Vouched(&c.rq.Caller, c.rq.Input.Token)
		d.Token = &briefToken{rec.Accessor, rec.DisplayName, rec.Meta, c.rq.Node.VouchedOwner(&rec).ID, c.rq.Namespace.Path}
	}
	return d
}

// SetHeaders describes the token of a successful check, or sets the challenge of a 401 (RFC 6750).
// Empty values are set too, so that a gateway overwrites forged headers.
func (c *Check) SetHeaders(h http.Header, err error) {
	if c.FromGateway() && (err == nil || apierror.From(err).Status == http.StatusTooManyRequests) {
		c.setBudgetHeaders(h)
	}
	switch {
	case err == nil && c.rq.Op == acl.Read:
		headers := defaultHeaders
		if c.gateway != nil {
			headers = c.gateway.headers
		}
		rec := c.rq.Tokens().VouchedWithPolicies(&c.rq.Caller, c.rq.Input.Token)
		var owner fsm.Owner
		if slices.ContainsFunc(headers, func(h responseHeader) bool { return isOwnerField(h.field) }) {
			owner = c.rq.Node.VouchedOwner(&rec)
		}
		for _, header := range headers {
			h[header.name] = []string{header.value(&rec, &owner, c.rq.Namespace.Path)}
		}
		boundHeaders(h, headers)
	case err != nil && apierror.From(err).Status == http.StatusUnauthorized:
		setChallenge(h, err)
	}
}

// responseHeader is an entry of response_headers with the name of its header.
type responseHeader struct{ field, name string }

func isOwnerField(field string) bool {
	return field == "entity_id" || field == "owner" || field == "groups"
}

// isList reports whether the value is a list of names that operators choose.
func (h responseHeader) isList() bool { return h.field == "policies" || h.field == "groups" }

var defaultHeaders = []responseHeader{newResponseHeader("display_name"), newResponseHeader("accessor")}

func newResponseHeader(field string) responseHeader {
	return responseHeader{
		field, http.CanonicalHeaderKey(HeaderPrefix + strings.NewReplacer("_", "-", ".", "-").Replace(field)),
	}
}

func (h responseHeader) value(rec *token.Record, owner *fsm.Owner, namespacePath string) string {
	switch h.field {
	case namespaceField:
		return namespacePath
	case "display_name":
		return percentEncode(rec.DisplayName)
	case "accessor":
		return percentEncode(string(rec.Accessor))
	case "policies":
		return encodeList(rec.Policies)
	case "entity_id":
		return percentEncode(owner.ID)
	case "owner":
		return percentEncode(owner.Name)
	case "groups":
		return encodeList(owner.Groups)
	}
	return percentEncode(rec.Meta[strings.TrimPrefix(h.field, "meta.")])
}

func encodeList(names []string) string {
	encoded := make([]string, len(names))
	for i, name := range names {
		encoded[i] = percentEncode(name)
	}
	return strings.Join(encoded, ",")
}

// percentEncode encodes all but the unreserved characters of RFC 3986.
func percentEncode(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }
