// Package combined sends a request as the part of a combined request, and turns the response back. A test
// of single requests thereby tests sys/grove/requests, too.
package combined

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/httpapi/client"
)

// Path is the route of combined requests.
const Path = "/v1/sys/grove/requests"

// maxBody leaves the tests of large bodies to single requests.
const maxBody = 32 << 10

// Takes reports whether r can be a part.
func Takes(r *http.Request) bool {
	return client.CombinedMethod(strings.TrimPrefix(r.URL.Path, "/v1/")) == r.Method && r.URL.RawQuery == "" &&
		r.ContentLength <= maxBody && r.Header["Authorization"] == nil &&
		!strings.Contains(r.Header.Get("Content-Type"), "form")
}

// Transport sends the requests that Takes accepts as parts, if Choose agrees.
type Transport struct {
	Next   http.RoundTripper
	Choose func() bool // nil: all
}

// RoundTrip implements http.RoundTripper.
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !Takes(r) || t.Choose != nil && !t.Choose() {
		return t.Next.RoundTrip(r)
	}
	whole, err := wrap(r)
	if err != nil {
		return nil, err
	}
	rs, err := t.Next.RoundTrip(whole)
	if err != nil || rs.StatusCode != http.StatusOK {
		return rs, err
	}
	return rs, unwrap(rs)
}

// CloseIdleConnections serves http.Client.
func (t Transport) CloseIdleConnections() { (&http.Client{Transport: t.Next}).CloseIdleConnections() }

// Handler is Transport for a handler in the same process.
func Handler(next http.Handler, choose func() bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !Takes(r) || choose != nil && !choose() {
			next.ServeHTTP(w, r)
			return
		}
		rs, err := Transport{Next: local{next}}.RoundTrip(r)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		maps.Copy(w.Header(), rs.Header)
		w.WriteHeader(rs.StatusCode)
		io.Copy(w, rs.Body)
	})
}

type local struct{ http.Handler }

func (l local) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	l.ServeHTTP(w, r)
	return w.Result(), nil
}

func wrap(r *http.Request) (*http.Request, error) {
	part := struct {
		Path  string          `json:"path"`
		Token string          `json:"token"`
		Key   string          `json:"idempotency_key,omitempty"`
		Body  json.RawMessage `json:"body,omitempty"`
	}{Path: strings.TrimPrefix(r.URL.Path, "/v1/"), Token: r.Header.Get("X-Vault-Token"), Key: r.Header.Get("Idempotency-Key")}
	if r.Body != nil && r.Method != http.MethodGet {
		var err error
		if part.Body, err = io.ReadAll(r.Body); err != nil {
			return nil, err
		}
	}
	text, err := json.Marshal(part)
	if err != nil {
		return nil, err
	}
	text = fmt.Appendf(nil, `{"requests":[%s]}`, text)
	whole := r.Clone(r.Context())
	whole.Method, whole.URL.Path, whole.URL.RawPath = http.MethodPost, Path, ""
	whole.Body, whole.GetBody, whole.ContentLength = io.NopCloser(bytes.NewReader(text)), nil, int64(len(text))
	whole.Header.Del("Idempotency-Key")
	return whole, nil
}

func unwrap(rs *http.Response) error {
	defer rs.Body.Close()
	var whole struct {
		Responses []struct {
			Status  int
			Index   uint64
			Headers http.Header
			Body    json.RawMessage
		}
	}
	if err := json.NewDecoder(rs.Body).Decode(&whole); err != nil {
		return err
	}
	if len(whole.Responses) != 1 {
		return fmt.Errorf("got %d responses to one part", len(whole.Responses))
	}
	part := whole.Responses[0]
	if maps.Copy(rs.Header, part.Headers); part.Index != 0 {
		index := []string{strconv.FormatUint(part.Index, 10)}
		rs.Header["X-Vault-Index"], rs.Header["X-Grove-Index"] = index, index
	}
	if len(part.Body) > 0 {
		part.Body = append(part.Body, '\n')
	}
	rs.Header.Del("Content-Length")
	rs.StatusCode, rs.Body, rs.ContentLength = part.Status, io.NopCloser(bytes.NewReader(part.Body)), int64(len(part.Body))
	return nil
}
