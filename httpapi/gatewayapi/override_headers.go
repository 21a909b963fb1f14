package gatewayapi

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// Web frameworks let a client replace the method or the path of its request with these headers.
var (
	methodOverrides = []string{"X-Http-Method-Override", "X-Http-Method", "X-Method-Override"}
	targetOverrides = []string{urlHeader, "X-Rewrite-Url"}
)

// refuseParameter in the URL of a check makes Grove refuse a request with an X-Grove-* header. It
// is for gateways that can remove only the headers whose names they know.
const refuseParameter = "refuse_grove_headers"

// checkOverrides refuses the headers that would make the application serve another request than the
// one for t.
func (g *gateway) checkOverrides(h http.Header, t target) error {
	isOtherTarget := func(value string) bool { return !g.sameTarget(t, value) }
	for name, values := range h {
		isName := func(override string) bool { return equalNames(name, override) }
		switch {
		case name == g.MethodHeader || name == g.URIHeader:
		case slices.ContainsFunc(methodOverrides, isName):
			return forbidden("the header %s is not allowed", name)
		case slices.ContainsFunc(targetOverrides, isName) && slices.ContainsFunc(values, isOtherTarget):
			return forbidden("the header %s names another resource than the request", name)
		}
	}
	return nil
}

// checkGroveHeaders implements refuseParameter.
func checkGroveHeaders(r *http.Request) error {
	if !strings.Contains(r.URL.RawQuery, refuseParameter) {
		return nil
	}
	if query, err := url.ParseQuery(r.URL.RawQuery); err == nil && !query.Has(refuseParameter) {
		return nil // after an error, query may have lost the parameter
	}
	for name := range r.Header {
		if IsGroveHeader(name) {
			return forbidden("the header %.64s is not allowed: only Grove sets %s* headers", name, HeaderPrefix)
		}
	}
	return nil
}

// IsGroveHeader reports whether an application could take a header for an X-Grove-* header.
func IsGroveHeader(name string) bool {
	return len(name) >= len(HeaderPrefix) && equalNames(name[:len(HeaderPrefix)], HeaderPrefix)
}

// equalNames compares two names as CGI and its successors do: they ignore case, and some replace
// every sign by an underscore.
func equalNames(a, b string) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range len(a) {
		if cgiByte(a[i]) != cgiByte(b[i]) {
			return false
		}
	}
	return true
}

func cgiByte(c byte) byte {
	switch {
	case 'a' <= c && c <= 'z':
		return c - 'a' + 'A'
	case 'A' <= c && c <= 'Z', '0' <= c && c <= '9':
		return c
	}
	return '_'
}
