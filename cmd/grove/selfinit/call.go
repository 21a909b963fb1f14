package selfinit

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/tokengrove/grove/cluster/task"
)

const (
	// patience is how long a request is repeated while the node answers 503.
	patience      = time.Minute
	retryInterval = 100 * time.Millisecond
)

// call is a request whose sources are evaluated.
type call struct {
	Operation    string         `json:"operation"`
	Path         string         `json:"path"`
	Data         map[string]any `json:"data"`
	Token        *string        `json:"token"`   // nil selects the root token, and "" none
	Headers      map[string]any `json:"headers"` // texts, or lists of texts
	AllowFailure bool           `json:"allow_failure"`
	When         any            `json:"when"`
}

// call evaluates the fields of a request. It also returns them as a JSON value, for the history.
func (e *evaluator) call(fields map[string]any) (*call, any, error) {
	record, err := replaceSources(fields, e.evaluate)
	if err != nil {
		return nil, nil, err
	}
	c := new(call)
	return c, record, convert(record, c)
}

// condition evaluates the option "when".
func (e *evaluator) condition(when any) (bool, error) {
	if when == nil {
		return true, nil
	}
	v, err := replaceSources(when, e.evaluate)
	if err == nil {
		v, err = asType(v, "bool")
	}
	if err != nil {
		return false, fmt.Errorf("when: %w", err)
	}
	return v == true, nil
}

// idempotencyKey returns a key that changes when an operator edits the request. The server stores
// it only in a form that is derived with the token.
func idempotencyKey(id requestID, failures int, request any) string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%s %d %#v", id, failures, request)))
}

// responseError is an answer with a status of 300 or more.
type responseError struct {
	status int
	text   string
}

func (e *responseError) Error() string { return e.text }

// statusOf returns the status of a responseError, and 0 for other errors.
func statusOf(err error) int {
	if re := new(responseError); errors.As(err, &re) {
		return re.status
	}
	return 0
}

// send passes c to the API in this process, and returns the decoded response. Policies, limits and
// audit devices apply as to a client on loopback. key is an idempotency key, or "".
func (si *Initializer) send(ctx context.Context, c *call, key string) (map[string]any, error) {
	for end := time.Now().Add(patience); ctx.Err() == nil; task.Sleep(ctx, retryInterval) {
		r, err := c.httpRequest(ctx, key)
		if err != nil {
			return nil, err
		}
		rs := &recorder{header: http.Header{}, status: http.StatusOK}
		si.api.ServeHTTP(rs, r)
		if rs.status != http.StatusServiceUnavailable || time.Now().After(end) { // a 503 had no effect
			return rs.result(c)
		}
	}
	return nil, ctx.Err()
}

func (c *call) httpRequest(ctx context.Context, key string) (*http.Request, error) {
	method, err := methodOf(c.Operation)
	if err != nil {
		return nil, err
	}
	target, body := url.URL{Path: "/v1/" + strings.TrimLeft(c.Path, "/")}, []byte(nil)
	if method != http.MethodPost && method != http.MethodPatch {
		target.RawQuery = url.Values(textLists(c.Data)).Encode()
	} else if body, err = json.Marshal(c.Data); err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, method, target.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.RemoteAddr = "127.0.0.1:0"
	if method == http.MethodPatch {
		r.Header.Set("Content-Type", "application/merge-patch+json")
	}
	if c.Token != nil && *c.Token != "" {
		r.Header.Set("X-Vault-Token", *c.Token)
	}
	if key != "" {
		r.Header.Set("Idempotency-Key", key)
	}
	for name, values := range textLists(c.Headers) { // order: fills a map
		r.Header[http.CanonicalHeaderKey(name)] = values
	}
	return r, nil
}

// textLists converts an object of values and lists to the form of a query or of headers.
func textLists(object map[string]any) map[string][]string {
	lists := map[string][]string{}
	for name, v := range object { // order: fills a map
		values, isList := v.([]any)
		if !isList {
			values = []any{v}
		}
		for _, v := range values {
			lists[name] = append(lists[name], fmt.Sprint(v))
		}
	}
	return lists
}

// recorder is the http.ResponseWriter of a call.
type recorder struct {
	bytes.Buffer
	header http.Header
	status int
}

func (r *recorder) Header() http.Header    { return r.header }
func (r *recorder) WriteHeader(status int) { r.status = status }

// result returns the response to c. It is nil if the body is empty or no JSON object.
func (r *recorder) result(c *call) (response map[string]any, err error) {
	_ = decodeJSON(r.Bytes(), &response)
	if r.status < http.StatusMultipleChoices {
		return response, nil
	}
	reasons := textLists(response)["errors"]
	text := strings.Join(strings.Fields(strings.Join(reasons, "; ")), " ")
	return nil, &responseError{
		r.status, fmt.Sprintf("%s %s: %d %s: %s", c.Operation, c.Path, r.status, http.StatusText(r.status), text),
	}
}
