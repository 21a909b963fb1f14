package gatewayapi

import (
	"cmp"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/policycheck"
	"github.com/tokengrove/grove/httpapi/request"
)

// The ext_authz listener passes the attributes of Envoy's message in these headers. An HTTP client
// cannot send such names.
const (
	EnvoyMethod    = ":method"
	EnvoyHost      = ":authority"
	EnvoyURI       = ":path"
	EnvoyRequestID = ":id"
	EnvoySource    = ":source"
	// EnvoyCertificate has the certificate of the client's connection to Envoy.
	EnvoyCertificate = ":certificate"
	// EnvoyRefusal has the reason why the listener could not read the message.
	EnvoyRefusal = ":refusal"
)

// forbidden returns a 403. Gateways treat any other status than 200, 401, 403 and 429 as an outage.
func forbidden(format string, args ...any) error {
	return apierror.New(http.StatusForbidden, fmt.Sprintf(format, args...))
}

// applyGateway loads the gateway that the request names, and reads a gateway's headers.
func (c *Check) applyGateway() (err error) {
	if c.gatewayName == "" && !c.FromGateway() {
		return nil
	}
	r := c.rq.Input.HTTP
	switch c.gateway, err = c.gateways.get(c.rq.Scope(), c.gatewayName); {
	case err != nil:
		return err
	case r.Header[EnvoyRefusal] != nil:
		return forbidden("%s", r.Header.Get(EnvoyRefusal))
	case c.gateway == nil:
		return forbidden("gateway %.64q is not configured at sys/grove/gateways", c.gatewayName)
	}
	if c.FromGateway() {
		err = c.readHeaders(r)
	}
	switch {
	case !c.gateway.trusts(r):
		c.client = netip.Addr{} // anybody could have forged it
		return forbidden("the check does not come from the gateway's trusted_addresses")
	case c.FromGateway() && (c.gateway.Preset == presetEnvoy) != (r.Header[EnvoyMethod] != nil):
		// Envoy passes on the client's headers, which another preset would trust.
		c.client = netip.Addr{}
		return forbidden("the preset envoy and the ext_authz listener work only with each other")
	case c.audience != "" && c.gateway.Audience != "" && c.audience != c.gateway.Audience:
		return forbidden("the check and its gateway name different audiences: omit one")
	}
	return err
}

// readHeaders takes the questions, the options and the token from the configured headers. It goes
// on after an error, so that the audit record of a refusal names the token and the client.
func (c *Check) readHeaders(r *http.Request) error {
	g, h := c.gateway, r.Header
	var questionErr, idErr, clientErr, tokenErr error
	_, query, _ := strings.Cut(h.Get(g.URIHeader), "?")
	c.questions, questionErr = g.questions(h)
	c.requestID, idErr = g.requestID(h)
	c.client, clientErr = g.clientAddress(h)
	c.certificate = g.clientCertificate(h)
	c.rq.Input.Token, tokenErr = g.findToken(r, query)
	c.preflight = g.AllowPreflight && len(c.questions) == 1 && isPreflight(h.Get(g.MethodHeader), h)
	c.charge = g.Charge && !c.preflight
	return cmp.Or(questionErr, checkGroveHeaders(r), idErr, clientErr, tokenErr)
}

func singleHeader(h http.Header, name string, maxBytes int) (string, error) {
	if values := h[name]; len(values) == 1 && len(values[0]) <= maxBytes {
		return values[0], nil
	}
	return "", forbidden("the gateway must send the header %s exactly once, with at most %d bytes", name, maxBytes)
}

// questions maps the original request to capabilities on policy paths.
func (g *gateway) questions(h http.Header) (all []question, err error) {
	method, err := singleHeader(h, g.MethodHeader, maxName)
	if err != nil {
		return nil, err
	}
	t, err := g.readTarget(h)
	if err != nil {
		return nil, err
	}
	for _, method := range methodsOf(method, t.query) {
		questions, err := g.methodQuestions(method, t, h)
		if err != nil {
			return nil, err
		}
		all = append(all, questions...)
	}
	if err := g.checkOverrides(h, t); err != nil {
		return nil, err
	}
	return all, nil
}

func (g *gateway) requestID(h http.Header) (string, error) {
	if g.RequestIDHeader == "" {
		return "", nil
	}
	return singleHeader(h, g.RequestIDHeader, maxRequestID)
}

// clientAddress returns the address of the gateway's client, or the zero value if it is unknown.
func (g *gateway) clientAddress(h http.Header) (netip.Addr, error) {
	if g.ClientAddressHeader == "" {
		return netip.Addr{}, nil
	}
	list, err := singleHeader(h, g.ClientAddressHeader, policycheck.MaxPath)
	// The gateway appends its peer. Earlier entries come from the client.
	return parseAddress(strings.TrimSpace(list[strings.LastIndexByte(list, ',')+1:])), err
}

// describeRequest returns the method and the undecoded path of the original request, which may be
// invalid. It omits the query, which may contain a token.
func (g *gateway) describeRequest(h http.Header) string {
	path, _, _ := strings.Cut(h.Get(g.URIHeader), "?")
	return strings.ToValidUTF8(fmt.Sprintf("%.*s %.*s", maxName, h.Get(g.MethodHeader), maxAuditedPath, path), "\uFFFD")
}

// findToken returns the token of the original request, "" if there is none. It refuses different
// tokens, because the server behind the gateway might use the one that was not checked.
func (g *gateway) findToken(r *http.Request, query string) (id token.ID, err error) {
	for _, source := range g.TokenFrom {
		for _, value := range tokensAt(source, r, query) {
			if value == "" {
				continue
			}
			if id != "" && id != token.ID(value) {
				return "", errTwoTokens
			}
			id = token.ID(value)
		}
	}
	return id, nil
}

func tokensAt(source string, r *http.Request, query string) (values []string) {
	switch kind, name, _ := strings.Cut(source, ":"); kind {
	case "header":
		return r.Header.Values(name)
	case "query":
		parameters, _ := url.ParseQuery(query) // a malformed parameter is not a token
		return parameters[name]
	case "cookie":
		for _, cookie := range r.CookiesNamed(name) {
			values = append(values, cookie.Value)
		}
	case "bearer":
		for _, header := range r.Header["Authorization"] {
			if value, ok := request.BearerToken(header); ok {
				values = append(values, value)
			}
		}
	}
	return values
}
