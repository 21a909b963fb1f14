package webhook

import (
	"net"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/tokengrove/grove/engine"
)

// target is a URL that may be called.
type target struct {
	url *url.URL
	// public restricts the call to public addresses, because the URL is not explicitly allowed.
	public bool
}

// parseURL parses an http or https URL. It rejects forms that servers may interpret differently.
func parseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Host == "" || u.Opaque != "" || (u.Scheme != "http" && u.Scheme != "https"):
		return nil, engine.Invalid("invalid URL: want an http or https URL with a host")
	case u.User != nil:
		return nil, engine.Invalid("a URL must not have a user or password in it")
	case u.Fragment != "" || strings.ContainsAny(u.Path, "\\\x00") ||
		(u.Path != "" && strings.TrimSuffix(path.Clean(u.Path), "/") != strings.TrimSuffix(u.Path, "/")):
		return nil, engine.Invalid("%s: the URL must not have a fragment, "+
			"or path segments that are empty, \".\" or \"..\"", origin(u))
	}
	return u, nil
}

// origin returns the scheme and host of u. Errors show only these, since they are logged and the
// path or query may contain a secret.
func origin(u *url.URL) string { return u.Scheme + "://" + u.Host }

// hostOf normalizes the host of u for comparison: lower case, without the scheme's default port.
func hostOf(u *url.URL) string {
	defaultPort := map[string]string{"http": "80", "https": "443"}[u.Scheme]
	return joinHost(u.Hostname(), u.Port(), defaultPort)
}

func joinHost(name, port, defaultPort string) string {
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	if port == "" || port == defaultPort {
		return name
	}
	return net.JoinHostPort(name, port)
}

// allowed returns the target for a URL, or an error if the configuration does not allow it.
func (c *config) allowed(text string) (target, error) {
	u, err := parseURL(text)
	if err != nil {
		return target{}, err
	}
	for _, a := range c.AllowedURLs {
		if p, err := parseURL(a); err == nil && p.Scheme == u.Scheme && hostOf(p) == hostOf(u) &&
			hasPathPrefix(u.Path, p.Path) {
			return target{url: u}, nil
		}
	}
	if u.Scheme == "https" {
		for _, h := range c.AllowedHosts {
			name, port, err := net.SplitHostPort(h)
			if err != nil {
				name, port = strings.Trim(h, "[]"), ""
			}
			if joinHost(name, port, "443") == hostOf(u) {
				return target{url: u}, nil
			}
		}
		if len(c.AllowedURLs) == 0 && len(c.AllowedHosts) == 0 {
			return target{url: u, public: true}, nil
		}
	}
	return target{}, engine.Invalid("this URL of %s may not be called: it must be at or below one of allowed_urls, "+
		"or use https and one of allowed_hosts; if neither is set, it must use https and a public address", origin(u))
}

// hasPathPrefix reports whether p equals prefix or is below it, comparing whole segments.
func hasPathPrefix(p, prefix string) bool {
	prefix = strings.TrimSuffix(prefix, "/")
	return p == prefix || strings.HasPrefix(p, prefix+"/")
}

// onlyPublic is a net.Dialer.Control function that refuses non-public addresses. It runs after name
// resolution, so DNS cannot bypass it.
func onlyPublic(_, address string, _ syscall.RawConn) error {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return engine.Invalid("%q is not a valid address", address)
	}
	if !isPublic(at.Addr().Unmap()) {
		return engine.Invalid("%s is not a public address: name the host in allowed_hosts or allowed_urls", at.Addr())
	}
	return nil
}

// reserved lists special-purpose and address translation ranges that net/netip treats as public.
var reserved = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("100.64.0.0/10"), netip.MustParsePrefix("192.0.0.0/24"),
	netip.MustParsePrefix("198.18.0.0/15"),
	netip.MustParsePrefix("240.0.0.0/4"), netip.MustParsePrefix("64:ff9b::/96"),
	netip.MustParsePrefix("64:ff9b:1::/48"), netip.MustParsePrefix("2002::/16"), netip.MustParsePrefix("2001::/32"),
}

func isPublic(a netip.Addr) bool {
	isReserved := slices.ContainsFunc(reserved, func(p netip.Prefix) bool { return p.Contains(a) })
	return a.IsGlobalUnicast() && !a.IsPrivate() && !isReserved
}
