package idtoken

import (
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// contentSchemes are the schemes whose URIs a browser runs or shows itself, and sends to no application.
var contentSchemes = []string{"javascript", "vbscript", "data", "blob", "file", "about"}

// checkRedirectURI refuses a URI to which no code may be sent (RFC 6749, 3.1.2, and RFC 9700, 2.6).
func checkRedirectURI(uri string) error {
	u, err := url.Parse(uri)
	var want string
	switch {
	case err != nil || !u.IsAbs() || invalidClientID(uri) || strings.ContainsAny(uri, ` \`):
		want = "an absolute URI of printable ASCII characters, without spaces and backslashes"
	case strings.Contains(uri, "#"):
		want = "a URI without a fragment"
	case slices.Contains(contentSchemes, u.Scheme):
		want = "https, or the scheme of a native application"
	case IsUnencrypted(u):
		want = "https, because only a loopback address may use http"
	case u.Scheme == "https" && u.Hostname() == "":
		want = "a URI with a host"
	case u.User != nil:
		want = "a URI without a user name"
	default:
		return nil
	}
	return engine.Invalid("redirect URI %.256q: want %s", uri, want)
}

// AllowsRedirect reports whether the client has registered exactly that URI. The port of a loopback
// address may differ, because a native application listens on a free one (RFC 8252, 7.3).
func (c *Client) AllowsRedirect(uri string) bool {
	asked := withoutLoopbackPort(uri)
	return slices.ContainsFunc(c.RedirectURIs, func(registered string) bool {
		return withoutLoopbackPort(registered) == asked
	})
}

// withoutLoopbackPort removes the port of a loopback address, and leaves every other byte as it is.
func withoutLoopbackPort(uri string) string {
	u, err := url.Parse(uri)
	if err != nil || !isLoopback(u) {
		return uri
	}
	origin := u.Scheme + "://" + u.Host
	rest, isPlain := strings.CutPrefix(uri, origin)
	if _, err := strconv.ParseUint(u.Port(), 10, 16); err != nil || !isPlain || u.User != nil {
		return uri
	}
	return strings.TrimSuffix(origin, ":"+u.Port()) + rest
}

// IsUnencrypted reports whether requests to u cross a network without TLS.
func IsUnencrypted(u *url.URL) bool { return u.Scheme == "http" && !isLoopback(u) }

func isLoopback(u *url.URL) bool {
	address, err := netip.ParseAddr(u.Hostname())
	return u.Hostname() == "localhost" || (err == nil && address.IsLoopback())
}
