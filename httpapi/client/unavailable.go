package client

import (
	"encoding/json"
	"net/http"
	"strings"
)

// IsGroveUnavailable reports whether an answer with the given body is a 503 of Grove itself, which
// guarantees that the request had no effect. A proxy also answers 503 if it loses the connection to
// a node that has applied the request.
//
// The test relies only on what every release sends, so it needs no knowledge of the server.
func IsGroveUnavailable(answer *http.Response, body []byte) bool {
	var fields map[string][]string
	return answer.StatusCode == http.StatusServiceUnavailable && answer.Header.Get("Retry-After") != "" &&
		strings.Contains(strings.Join(answer.Header.Values("Cache-Control"), ","), "no-store") &&
		json.Unmarshal(body, &fields) == nil && len(fields) == 1 && fields["errors"] != nil
}

// hadNoEffect reports whether the headers of an error give the same guarantee. A node that cannot audit
// sends them with Vault's 500.
func hadNoEffect(h http.Header) bool { return h.Get("X-Grove-No-Effect") == "true" }

// unavailableError marks the *Error of an answer that satisfies IsGroveUnavailable or hadNoEffect.
type unavailableError struct{ error }

func (e unavailableError) Unwrap() error { return e.error }
