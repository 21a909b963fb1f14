package gatewayapi

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/tokengrove/grove/httpapi/internal/policycheck"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// urlHeader is the header in which ingress-nginx sends the original request as an absolute URL.
const urlHeader = "X-Original-Url"

var hostPattern = lazyregexp.New(`^([\w-]+(?:\.[\w-]+)*|\[[[:xdigit:]:.]+\])\.?(?::\d+)?$`)

// target is the resource that a request names. Path and query are not decoded.
type target struct {
	host        string // "" if it is unknown
	path, query string
}

// parseTarget splits a path with its query, or an absolute URL. It does not use net/url: a gateway
// joins the client's Host header and the path, so the host ends only at a slash. With "Host: a?",
// a URL parser would take the path for a query.
func parseTarget(text string) (t target, ok bool) {
	if !strings.HasPrefix(text, "/") {
		scheme, rest, _ := strings.Cut(text, "://")
		slash := strings.IndexByte(rest, '/')
		if slash < 0 || scheme != "http" && scheme != "https" || !hostPattern.MatchString(rest[:slash]) {
			return t, false
		}
		t.host, text = rest[:slash], rest[slash:]
	}
	t.path, t.query, _ = strings.Cut(text, "?")
	return t, true
}

// readTarget returns the target of the original request.
func (g *gateway) readTarget(h http.Header) (t target, err error) {
	if h[g.URIHeader] == nil && h[urlHeader] != nil && g.Preset == presetNginx {
		return t, forbidden("the gateway sends %s instead of %s: it needs the preset %s",
			urlHeader, g.URIHeader, presetIngressNginx)
	}
	uri, err := singleHeader(h, g.URIHeader, policycheck.MaxPath)
	if err != nil {
		return t, err
	}
	t, ok := parseTarget(uri)
	switch {
	case g.URIHeader == urlHeader && !ok:
		return t, forbidden("the header %s must have a URL with a valid host and a path", urlHeader)
	case g.URIHeader != urlHeader && !strings.HasPrefix(uri, "/"):
		return t, forbidden("the path must start with a slash and be percent-encoded")
	case t.host != "":
		return t, nil
	case strings.Contains(g.PathPrefix, hostVariable):
		t.host, err = singleHeader(h, g.HostHeader, maxText)
	case strings.ContainsAny(h.Get(g.HostHeader), `/\?#@`):
		// Some frameworks parse the URL that they have joined from the host and the path.
		err = errInvalidHost
	}
	return t, err
}

var errInvalidHost = forbidden("the host must be a DNS name or an IP address")

// prefix returns the path prefix, with the host in lower case and without its port.
func (g *gateway) prefix(host string) (string, error) {
	if !strings.Contains(g.PathPrefix, hostVariable) {
		return g.PathPrefix, nil
	}
	match := hostPattern.FindStringSubmatch(host)
	if match == nil || len(host) > maxText {
		return "", errInvalidHost
	}
	return strings.ReplaceAll(g.PathPrefix, hostVariable, strings.ToLower(match[1])), nil
}

// sameHost reports whether policies see no difference between the host of t and that of other, a
// target that may have none.
func (g *gateway) sameHost(t, other target) bool {
	if other.host == "" {
		return true
	}
	prefix, _ := g.prefix(t.host) // an invalid host has no prefix
	otherPrefix, err := g.prefix(other.host)
	return err == nil && prefix == otherPrefix
}

// sameTarget reports whether text, the value of a header, names t.
func (g *gateway) sameTarget(t target, text string) bool {
	other, ok := parseTarget(text)
	if !ok || other.query != t.query || !g.sameHost(t, other) ||
		strings.Count(other.path, "/") != strings.Count(t.path, "/") {
		return false
	}
	// Gateways differ in the characters that they encode.
	path, err := url.PathUnescape(t.path)
	otherPath, otherErr := url.PathUnescape(other.path)
	return err == nil && otherErr == nil && path == otherPath
}

// question maps a capability on a target to a question about a policy path.
func (g *gateway) question(capability string, t target) (q question, err error) {
	prefix, err := g.prefix(t.host)
	if err != nil {
		return q, err
	}
	if q.Path, q.aliases, err = policyPaths(prefix, t.path, g.AllowEncodedSlash); err != nil {
		return q, forbidden("the path %v", err)
	}
	q.Capability = capability
	return q, nil
}
