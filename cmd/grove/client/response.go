package client

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/client"
)

// Response is an API response that has been read completely.
type Response struct {
	status     int
	Fields     map[string]any // decoded Body; numbers are json.Number
	Body       []byte
	noEffect   bool          // the response is a 503 of Grove itself
	retryAfter time.Duration // delay before retrying a 503
	token      string        // of the request
	// Revoked is the number of tokens that the request revoked directly, excluding descendants. It
	// is "" if the server reports none.
	Revoked string
	// Advice holds the warnings that came in a header, and are not part of Body.
	Advice []string
}

// APIError is an error response. Its message has the format of Vault's CLI.
type APIError struct {
	method, url string
	Status      int
	Messages    []string
	// NoEffect reports a 503 of Grove itself, after which the request may be sent again.
	NoEffect bool

	token string // of the request
}

// HadToken reports whether the failed request was sent with a token.
func (e *APIError) HadToken() bool { return e.token != "" }

// URL returns the URL of the failed request.
func (e *APIError) URL() string { return e.url }

// Error implements error.
func (e *APIError) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "Error making API request.\n\nURL: %s %s\nCode: %d. Errors:\n", e.method, e.url, e.Status)
	for _, t := range e.Messages {
		fmt.Fprintf(&b, "\n* %s", continuedLine.ReplaceAllString(t, "\n  $1"))
	}
	return b.String()
}

// Request returns the method of the failed request, which is LIST for any list, and its path below /v1/.
func (e *APIError) Request() (method, path string) {
	u, err := url.Parse(e.url)
	if err != nil {
		return e.method, ""
	}
	if _, path, _ = strings.Cut(u.Path, "/v1/"); u.Query().Get("list") == "true" {
		return "LIST", path
	}
	return e.method, path
}

// decode fills Fields and reports whether the body is empty or a JSON object.
func (a *Response) decode() bool {
	d := json.NewDecoder(bytes.NewReader(a.Body))
	d.UseNumber()
	return len(bytes.TrimSpace(a.Body)) == 0 || d.Decode(&a.Fields) == nil
}

func (a *Response) apiError(method, target string) *APIError {
	e := &APIError{method: method, url: target, Status: a.status, NoEffect: a.noEffect, token: a.token}
	list, ok := a.Fields["errors"].([]any)
	if !ok { // the 404 for a wrong path in a KV mount has its reason among the warnings
		list, ok = a.Fields["warnings"].([]any)
	}
	for _, t := range list {
		e.Messages = append(e.Messages, fmt.Sprint(t))
	}
	if text := strings.TrimSpace(string(a.Body)); !ok && text != "" {
		e.Messages = []string{text}
	}
	return e
}

// IsEmpty reports whether the response has no content other than warnings.
func (a *Response) IsEmpty() bool {
	_, enveloped := a.Fields["request_id"]
	return len(a.Fields) == 0 ||
		enveloped && a.Fields["data"] == nil && a.Fields["auth"] == nil && a.Fields["wrap_info"] == nil
}

// Data returns the object "data", or nil.
func (a *Response) Data() map[string]any {
	data, _ := a.Fields["data"].(map[string]any)
	return data
}

// DecodeData decodes the object "data" into the value that v points to.
func (a *Response) DecodeData(v any) error {
	if err := json.Unmarshal(a.Body, &struct{ Data any }{v}); err != nil {
		return fmt.Errorf("decoding the response: %w", err)
	}
	return nil
}

func retryAfter(h http.Header) time.Duration {
	n, err := strconv.Atoi(h.Get("Retry-After"))
	if err != nil || n < 0 {
		return time.Second
	}
	return min(time.Duration(n)*time.Second, maxRetryAfter)
}

// WrapInfo returns the object "wrap_info", or nil if the response is not wrapped.
func (a *Response) WrapInfo() map[string]any {
	info, _ := a.Fields["wrap_info"].(map[string]any)
	return info
}

// leavesOutcomeOpen reports whether the response is an error of a proxy that a user could take for
// proof that nothing happened: any 503, or a 502 or 504 for a write.
func (a *Response) leavesOutcomeOpen(method string) bool {
	switch a.status {
	case http.StatusServiceUnavailable:
		return !a.noEffect
	case http.StatusBadGateway, http.StatusGatewayTimeout:
		return method != http.MethodGet
	}
	return false
}

const proxyErrorHint = "This answer seems to come from a proxy, so whether the request was applied is unknown. " +
	"Check that before you repeat it; -idempotency-key makes the repetition of a single request safe."

// ReadBody reads the body of a response, or the input for that of a request. It refuses more than
// MaxResponseBytes, and never returns a part without an error.
func ReadBody(r io.Reader) ([]byte, error) { return readUpTo(r, MaxResponseBytes) }

func readUpTo(r io.Reader, limit int64) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(r, limit+1))
	if int64(len(body)) > limit {
		return nil, fmt.Errorf("it has more than %d MiB, which is the limit of the command line", limit>>20)
	}
	return body, err
}

// readResponse reads and closes the body. For an error status it returns both the response and an
// error that names method and target.
func readResponse(resp *http.Response, method, target string) (*Response, error) {
	defer resp.Body.Close()
	a := &Response{
		status: resp.StatusCode, retryAfter: retryAfter(resp.Header), Revoked: resp.Header.Get("X-Grove-Revoked"),
	}
	if resp.Request != nil {
		a.token = resp.Request.Header.Get("X-Vault-Token")
	}
	a.Advice = resp.Header.Values("X-Grove-Warning")
	var err error
	if a.Body, err = ReadBody(resp.Body); err != nil {
		return nil, process.Exit(2, fmt.Errorf("reading the response: %w", err))
	}
	isJSON, isCSV := a.decode(), strings.HasPrefix(resp.Header.Get("Content-Type"), "text/csv")
	a.noEffect = client.IsGroveUnavailable(resp, a.Body)
	switch {
	case a.leavesOutcomeOpen(method) && resp.Header.Get("X-Grove-Outcome") == "": // Grove's own text says that
		return a, process.Exit(2, fmt.Errorf("%w\n\n%s", a.apiError(method, target), proxyErrorHint))
	case a.status >= 400:
		return a, process.Exit(2, a.apiError(method, target))
	case !isJSON && !isCSV:
		return nil, process.Exit(2,
			fmt.Errorf("%s %s: the response is not a JSON object: is this a Grove server?", method, target))
	}
	return a, nil
}

// continuedLine matches the start of a line in a message, unless it is an item of a list. Such a line
// is indented, so that a name with a line break cannot pass for other output.
var continuedLine = regexp.MustCompile(`\n([^\n\t*])`)
