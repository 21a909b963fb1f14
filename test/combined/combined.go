// Package combined sends a request as the part of a combined request, and turns the response back. A test
// of single requests thereby tests sys/grove/requests, too.
package combined

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/httpapi/client"
)

// Path is the route of combined requests.
const Path = "/v1/sys/grove/requests"

// SharedHeader marks the response to one of several parts. This package sets it, not the server.
const SharedHeader = "X-Test-Shared"

// maxBody leaves the tests of large bodies to single requests.
const maxBody = 32 << 10

// Takes reports whether r can be a part.
func Takes(r *http.Request) bool {
	return client.CombinedMethod(strings.TrimPrefix(r.URL.Path, "/v1/")) == r.Method && r.URL.RawQuery == "" &&
		r.ContentLength <= maxBody && r.Header["Authorization"] == nil &&
		!strings.Contains(r.Header.Get("Content-Type"), "form")
}

// Part is one operation of a combined request.
type Part struct {
	Path  string          `json:"path"`
	Token string          `json:"token"`
	Key   string          `json:"idempotency_key,omitempty"`
	Brief string          `json:"brief,omitempty"`
	Body  json.RawMessage `json:"body,omitempty"`
}

// Handler passes each request that Takes accepts to Next as a part.
type Handler struct {
	Next       http.Handler
	Brief      string // the short answer that the part asks for; "": the full one
	Neighbours []Part // stand before and after the part; their responses are dropped
}

// ServeHTTP implements http.Handler.
func (h Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !Takes(r) {
		h.Next.ServeHTTP(w, r)
		return
	}
	part, err := partOf(r)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	part.Brief = h.Brief
	responses, err := exchange(r.Context(), local{h.Next}, r, slices.Concat(h.Neighbours, []Part{part}, h.Neighbours))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	rs := responses[len(h.Neighbours)]
	maps.Copy(w.Header(), rs.Header)
	w.WriteHeader(rs.StatusCode)
	io.Copy(w, rs.Body)
}

type local struct{ http.Handler }

func (l local) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	l.ServeHTTP(w, r)
	return w.Result(), nil
}

func partOf(r *http.Request) (part Part, err error) {
	part.Path = strings.TrimPrefix(r.URL.Path, "/v1/")
	part.Token, part.Key = r.Header.Get("X-Vault-Token"), r.Header.Get("Idempotency-Key")
	if r.Body != nil && r.Method != http.MethodGet {
		part.Body, err = io.ReadAll(r.Body)
	}
	return part, err
}

// exchange sends parts once, with the addresses and headers of r, and returns a response for each.
// The token of r stays in the header, where it must give the parts no rights.
func exchange(ctx context.Context, next http.RoundTripper, r *http.Request, parts []Part) ([]*http.Response, error) {
	text, err := json.Marshal(map[string][]Part{"requests": parts})
	if err != nil {
		return nil, err
	}
	whole := r.Clone(ctx)
	whole.Method, whole.URL.Path, whole.URL.RawPath = http.MethodPost, Path, ""
	whole.Body, whole.GetBody, whole.ContentLength = io.NopCloser(bytes.NewReader(text)), nil, int64(len(text))
	whole.Header.Del("Idempotency-Key")
	rs, err := next.RoundTrip(whole)
	if err != nil {
		return nil, err
	}
	defer rs.Body.Close()
	return splitResponse(rs, len(parts))
}

type partResponse struct {
	Status  int
	Index   uint64
	Headers http.Header
	Body    json.RawMessage
}

// splitResponse returns the responses to n parts. A refusal of the whole request holds for each.
func splitResponse(rs *http.Response, n int) (responses []*http.Response, err error) {
	text, err := io.ReadAll(rs.Body)
	if err != nil {
		return nil, err
	}
	var whole struct{ Responses []partResponse }
	if rs.StatusCode != http.StatusOK {
		whole.Responses = slices.Repeat([]partResponse{{Status: rs.StatusCode, Body: bytes.TrimSpace(text)}}, n)
	} else if err := json.Unmarshal(text, &whole); err != nil {
		return nil, err
	}
	if len(whole.Responses) != n {
		return nil, fmt.Errorf("got %d responses to %d parts", len(whole.Responses), n)
	}
	for _, part := range whole.Responses {
		header, body := rs.Header.Clone(), string(part.Body)
		if maps.Copy(header, part.Headers); part.Index != 0 {
			index := []string{strconv.FormatUint(part.Index, 10)}
			header["X-Vault-Index"], header["X-Grove-Index"] = index, index
		}
		if body != "" {
			body += "\n"
		}
		header.Del("Content-Length")
		if n > 1 && rs.StatusCode == http.StatusOK {
			header.Set(SharedHeader, "true")
		}
		responses = append(responses, &http.Response{
			StatusCode: part.Status, Header: header,
			Body: io.NopCloser(strings.NewReader(body)), ContentLength: int64(len(body)),
		})
	}
	return responses, nil
}
