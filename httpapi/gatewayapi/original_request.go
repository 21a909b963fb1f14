package gatewayapi

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"strings"
	"unicode"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// The ext_authz listener passes the attributes of Envoy's message in these headers. An HTTP client
// cannot send such names.
const (
	EnvoyMethod    = ":method"
	EnvoyHost      = ":authority"
	EnvoyURI       = ":path"
	EnvoyRequestID = ":id"
	EnvoySource    = ":source"
)

var methodCapabilities = map[string]string{
	"GET": "read", "HEAD": "read", "OPTIONS": "read", "POST": "create", "PUT": "update", "PATCH": "patch", "DELETE": "delete",
}

// methodOverrides are the headers with which web frameworks let a client replace the method.
var methodOverrides = []string{"X-Http-Method-Override", "X-Http-Method", "X-Method-Override"}

var hostPattern = regexp.MustCompile(`^([\w-]+(?:\.[\w-]+)*|\[[[:xdigit:]:]+\])\.?(?::\d+)?$`)

// forbidden returns a 403. Gateways treat any other status than 200, 401 and 403 as an outage.
func forbidden(format string, args ...any) error {
	return apierror.New(http.StatusForbidden, fmt.Sprintf(format, args...))
}

// applyGateway loads the gateway that the request names, and reads a gateway's headers.
func (c *Check) applyGateway() (err error) {
	if c.gatewayName == "" && !c.FromGateway() {
		return nil
	}
	r := c.rq.Input.HTTP
	switch c.gateway, err = c.gateways.get(c.rq.Node, c.gatewayName); {
	case err != nil:
		return err
	case c.gateway == nil:
		return forbidden("gateway %.64q is not configured at sys/grove/gateways", c.gatewayName)
	case !engine.AddressAllowed(c.gateway.TrustedAddresses, r.RemoteAddr):
		return forbidden("the check does not come from the gateway's trusted_addresses")
	case !c.FromGateway():
		return nil
	case (c.gateway.Preset == presetEnvoy) != (r.Header[EnvoyMethod] != nil):
		// Envoy passes on the client's headers, which another preset would trust.
		return forbidden("the preset envoy and the ext_authz listener work only with each other")
	}
	return c.readHeaders(r)
}

// readHeaders takes the question, the options and the token from the configured headers.
func (c *Check) readHeaders(r *http.Request) error {
	g := c.gateway
	q, query, err := g.question(r.Header)
	if err != nil {
		return err
	}
	c.questions, c.charge, c.requestID, c.client = []question{q}, g.Charge, "", netip.Addr{}
	if g.RequestIDHeader != "" {
		if c.requestID, err = singleHeader(r.Header, g.RequestIDHeader, maxRequestID); err != nil {
			return err
		}
	}
	if g.ClientAddressHeader != "" {
		list, err := singleHeader(r.Header, g.ClientAddressHeader, maxPath)
		if err != nil {
			return err
		}
		// The gateway appends its peer. Earlier entries come from the client.
		c.client = parseAddress(strings.TrimSpace(list[strings.LastIndexByte(list, ',')+1:]))
	}
	c.rq.Input.Token, err = g.findToken(r, query)
	return err
}

func singleHeader(h http.Header, name string, maxBytes int) (string, error) {
	if values := h[name]; len(values) == 1 && len(values[0]) <= maxBytes {
		return values[0], nil
	}
	return "", forbidden("the gateway must send the header %s exactly once, with at most %d bytes", name, maxBytes)
}

// question maps the original request to a capability and a policy path, and returns its query.
func (g *gateway) question(h http.Header) (q question, query string, err error) {
	if q.Capability, err = g.capability(h); err != nil {
		return q, "", err
	}
	prefix, err := g.prefix(h)
	if err != nil {
		return q, "", err
	}
	uri, err := singleHeader(h, g.URIHeader, maxPath)
	if err != nil {
		return q, "", err
	}
	escaped, query, _ := strings.Cut(uri, "?")
	if q.Path, err = policyPath(prefix, escaped); err != nil {
		return q, "", forbidden("the path %v", err)
	}
	return q, query, nil
}

func (g *gateway) capability(h http.Header) (string, error) {
	method, err := singleHeader(h, g.MethodHeader, maxName)
	if err != nil {
		return "", err
	}
	for _, name := range methodOverrides {
		if h[name] != nil && name != g.MethodHeader {
			return "", forbidden("the header %s is not allowed", name)
		}
	}
	if capability, ok := methodCapabilities[method]; ok {
		return capability, nil
	}
	return "", forbidden("the method must be GET, HEAD, OPTIONS, POST, PUT, PATCH or DELETE")
}

// prefix returns the path prefix, with the host in lower case and without its port.
func (g *gateway) prefix(h http.Header) (string, error) {
	if !strings.Contains(g.PathPrefix, hostVariable) {
		return g.PathPrefix, nil
	}
	host, err := singleHeader(h, g.HostHeader, maxText)
	if err != nil {
		return "", err
	}
	match := hostPattern.FindStringSubmatch(host)
	if match == nil {
		return "", forbidden("the host must be a DNS name or an IP address")
	}
	return strings.ReplaceAll(g.PathPrefix, hostVariable, strings.ToLower(match[1])), nil
}

// policyPath decodes the path of a URI and appends it to prefix. Servers differ in how they
// normalize a path, so an ambiguous one is refused and not normalized.
func policyPath(prefix, escaped string) (string, error) {
	path, err := url.PathUnescape(escaped)
	switch {
	case err != nil || !strings.HasPrefix(escaped, "/") || strings.Contains(escaped, " "):
		return "", errors.New("must start with a slash and be percent-encoded")
	case strings.Count(path, "/") != strings.Count(escaped, "/"):
		return "", errors.New("has an encoded slash")
	case strings.ContainsAny(path, `;\%?#`):
		return "", errors.New(`has one of the characters ; \ % ? #`)
	}
	for segment := range strings.SplitSeq(path, "/") {
		if strings.HasSuffix(segment, ".") || strings.TrimFunc(segment, unicode.IsSpace) != segment {
			return "", errors.New("has a segment that ends with a dot, or starts or ends with a space")
		}
	}
	path = prefix + path
	return path, checkPath(path)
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
			if scheme, value, _ := strings.Cut(header, " "); strings.EqualFold(scheme, "Bearer") {
				values = append(values, strings.TrimSpace(value))
			}
		}
	}
	return values
}
