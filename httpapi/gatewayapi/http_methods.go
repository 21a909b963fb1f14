package gatewayapi

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/internal/policycheck"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

var methodCapabilities = map[string]string{
	"GET": "read", "HEAD": "read", "OPTIONS": "read", "POST": "create", "PUT": "update", "PATCH": "patch",
	"DELETE": "delete",
}

var extraMethodPattern = lazyregexp.New(`^[A-Z][A-Z-]{0,31}:(create|read|update|patch|delete|list)$`)

// validateExtraMethods checks the entries of extra_methods.
func validateExtraMethods(entries []string) error {
	var methods []string
	for _, entry := range entries {
		method, _, _ := strings.Cut(entry, ":")
		switch {
		case !extraMethodPattern.MatchString(entry):
			return fmt.Errorf("extra_methods %.64q: want a method in upper case and create, read, update, patch, "+
				"delete or list, such as PROPFIND:read", entry)
		case methodCapabilities[method] != "":
			return fmt.Errorf("extra_methods: %s always needs %s", method, methodCapabilities[method])
		case method == http.MethodConnect:
			return fmt.Errorf("extra_methods: %s opens a tunnel whose requests Grove cannot check", method)
		case slices.Contains(methods, method):
			return fmt.Errorf("extra_methods: %s has two entries", method)
		}
		methods = append(methods, method)
	}
	return nil
}

// capability returns the capability that a method needs.
func (g *gateway) capability(method string) (string, error) {
	if capability, ok := methodCapabilities[method]; ok {
		return capability, nil
	}
	for _, entry := range g.ExtraMethods {
		if name, capability, _ := strings.Cut(entry, ":"); name == method {
			return capability, nil
		}
	}
	return "", forbidden("the method must be GET, HEAD, OPTIONS, POST, PUT, PATCH, " +
		"DELETE or one of the gateway's extra_methods")
}

// methodParameters are the query parameters with which web frameworks let a client replace the
// method, in lower case. PHP reads a dot as an underscore.
var methodParameters = []string{"_method", ".method", "x-http-method-override"}

// methodsOf returns the method of a request, followed by those in its methodParameters.
func methodsOf(method, query string) []string {
	methods := []string{method}
	for parameter := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' || r == ';' }) {
		name, value, _ := strings.Cut(parameter, "=")
		name, _ = url.QueryUnescape(name) // a malformed name is another name
		name, _, _ = strings.Cut(strings.TrimSpace(name), "[")
		if value == "" || !slices.Contains(methodParameters, strings.ToLower(name)) {
			continue
		}
		if value = strings.ToUpper(value); !slices.Contains(methods, value) {
			methods = append(methods, value)
		}
	}
	return methods
}

// methodQuestions returns the questions for one method on a target. COPY and MOVE (RFC 4918) also
// read their target and write to the one in the header Destination, as PUT does.
func (g *gateway) methodQuestions(method string, t target, h http.Header) ([]question, error) {
	capability, err := g.capability(method)
	if err != nil {
		return nil, err
	}
	q, err := g.question(capability, t)
	if err != nil || method != "COPY" && method != "MOVE" {
		return []question{q}, err
	}
	text, err := singleHeader(h, "Destination", policycheck.MaxPath)
	if err != nil {
		return nil, err
	}
	destination, ok := parseTarget(text)
	if !ok || !g.sameHost(t, destination) {
		return nil, forbidden("the header Destination must have a path or a URL on the host of the request")
	}
	destination.host = t.host
	write, err := g.question(methodCapabilities[http.MethodPut], destination)
	read := q
	read.Capability = methodCapabilities[http.MethodGet]
	return []question{q, read, write}, err
}

// isPreflight reports whether a request is a CORS preflight, to which browsers add no credentials.
// It must not open a WebSocket. Most gateways hide Upgrade from Grove, but not Sec-WebSocket-Key.
func isPreflight(method string, h http.Header) bool {
	return method == http.MethodOptions && h.Get("Origin") != "" && h.Get("Access-Control-Request-Method") != "" &&
		h.Get("Upgrade") == "" && h.Get("Sec-WebSocket-Key") == ""
}
