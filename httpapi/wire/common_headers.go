package wire

import (
	"net/http"
	"strings"
)

// CheckRoute is the path of authorization checks below /v1/.
const CheckRoute = "sys/grove/authorize"

// Header values of every response. They are shared and must not be modified.
var (
	noStore         = []string{"no-store"}
	jsonContentType = []string{"application/json"}
	hstsHeader      = []string{"max-age=31536000; includeSubDomains"}
)

// SetCommonHeaders sets the headers of every response to a request for a URL path. The router calls it first, and so
// must each handler that answers in place of the router. A body that is not JSON replaces the content type.
func SetCommonHeaders(h http.Header, path string) {
	h["Cache-Control"], h["Content-Type"] = noStore, jsonContentType
	// Gateways pass the headers of a denial to browsers, under the domain of the application.
	if !IsCheckPath(path) {
		h["Strict-Transport-Security"] = hstsHeader
	}
}

// IsCheckPath reports whether a URL path is that of CheckRoute or below it.
func IsCheckPath(path string) bool {
	rest, ok := strings.CutPrefix(path, "/v1/"+CheckRoute)
	return ok && (rest == "" || rest[0] == '/')
}
