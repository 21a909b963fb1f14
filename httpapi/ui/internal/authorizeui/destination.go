package authorizeui

import (
	"html/template"
	"net"
	"net/url"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// destination describes a redirect URI to the person.
type destination struct {
	Name string // the host, with any scheme but https
	// IsLocal is set for a program on the person's computer. Any such program can name a loopback port or a scheme.
	IsLocal bool
}

func (r *request) destination() destination {
	uri, err := url.Parse(r.parameters.Get("redirect_uri"))
	if err != nil {
		return destination{Name: r.parameters.Get("redirect_uri")}
	}
	isLoopback := uri.Hostname() == "localhost" || net.ParseIP(uri.Hostname()).IsLoopback()
	switch {
	case uri.Scheme == "https":
		return destination{Name: uri.Host, IsLocal: isLoopback}
	case uri.Scheme == "http":
		return destination{Name: "http://" + uri.Host, IsLocal: isLoopback}
	case uri.Host == "":
		return destination{Name: uri.Scheme + ":", IsLocal: true}
	}
	return destination{Name: uri.Scheme + "://" + uri.Host, IsLocal: true}
}

// responseURL returns the redirect URI with an answer, or "" if the browser must not go there. A verified URI
// is safe in a link, because no client can register a scheme such as javascript.
func (r *request) responseURL(a answer) template.URL {
	if !a.isVerified() {
		return ""
	}
	target := r.parameters.Get("redirect_uri")
	separator := "?"
	if strings.Contains(target, "?") {
		separator = "&"
	}
	response := page.Parameters("code", a.Code, "error", a.Error, "error_description", a.Description,
		"state", r.parameters.Get("state"), "iss", a.Issuer)
	return template.URL(target + separator + response.Encode())
}
