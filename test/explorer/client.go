package explorer

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/request"
)

// call is an HTTP request.
type call struct {
	method  string // POST if empty
	path    string // below /v1/, unless it starts with a slash
	body    string
	token   string
	headers []string // names and values
	outside bool
	tls     *tls.ConnectionState
	local   bool // the listener has stale_reads
}

func get(path string) call { return call{method: "GET", path: path} }

func post(path string, body object) call { return call{path: path, body: jsonText(body)} }

func postForm(path string, form url.Values) call {
	return call{path: path, body: form.Encode(), headers: []string{"Content-Type", "application/x-www-form-urlencoded"}}
}

func (c call) with(headers ...string) call {
	c.headers = slices.Concat(c.headers, headers)
	return c
}

func (c call) as(token string) call {
	c.token = token
	return c
}

func (c call) from(outside bool) call {
	c.outside = outside
	return c
}

func address(outside bool) string {
	if outside {
		return outsideAddress
	}
	return insideAddress
}

func (c call) request(ctx context.Context) *http.Request {
	path, query, _ := strings.Cut(c.path, "?")
	if !strings.HasPrefix(path, "/") {
		path = "/v1/" + path
	}
	r := http.Request{
		Method: cmp.Or(c.method, "POST"), URL: &url.URL{Path: path, RawQuery: query}, Host: "grove.example",
		ProtoMajor: 2,
		Header:     http.Header{}, Body: io.NopCloser(strings.NewReader(c.body)), ContentLength: int64(len(c.body)),
		RemoteAddr: address(c.outside) + ":4711", TLS: c.tls,
	}
	if c.token != "" {
		r.Header["X-Vault-Token"] = []string{strings.Trim(c.token, " \t")} // as a server reads it
	}
	for pair := range slices.Chunk(c.headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	return r.WithContext(ctx)
}

// reply records a response. Its hooks let a step act while the handler keeps a request open.
type reply struct {
	status int
	header http.Header
	body   []byte

	onWait  func() // runs when the handler prepares the connection for a wait
	onWrite func() // runs after each write
}

func (r *reply) Header() http.Header    { return r.header }
func (r *reply) WriteHeader(status int) { r.status = cmp.Or(r.status, status) }
func (r *reply) Flush()                 {}

func (r *reply) Write(b []byte) (int, error) {
	r.WriteHeader(http.StatusOK)
	r.body = append(r.body, b...)
	if r.onWrite != nil {
		r.onWrite()
	}
	return len(b), nil
}

// SetReadDeadline is called through http.ResponseController.
func (r *reply) SetReadDeadline(time.Time) error {
	if r.onWait != nil {
		r.onWait()
	}
	return nil
}

func (r *reply) ok() bool { return r.status >= 200 && r.status < 300 }

func (r *reply) contains(text string) bool { return bytes.Contains(r.body, []byte(text)) }

// envelope has the fields of all responses that the steps read.
type envelope struct {
	Auth struct {
		ClientToken    string `json:"client_token"`
		Accessor       string
		MFARequirement struct {
			ID string `json:"mfa_request_id"`
		} `json:"mfa_requirement"`
	}
	WrapInfo struct {
		Token           string
		WrappedAccessor string `json:"wrapped_accessor"`
	} `json:"wrap_info"`
	Data struct {
		ID, Token, Accessor string
		Matched, Tokens     int
		Keys                []string

		Ciphertext, Certificate string
		SerialNumber            string `json:"serial_number"`
		RevocationTime          int64  `json:"revocation_time"`
	}
	AccessToken string `json:"access_token"`
	Code        string
	Consent     struct {
		Scope      string
		ExpireTime string `json:"expire_time"`
	}
}

func (r *reply) envelope() (e envelope) {
	_ = json.Unmarshal(r.body, &e) // a field that is missing or has another type stays empty
	return e
}

func serve(h http.Handler, c call) *reply {
	r := &reply{header: http.Header{}}
	h.ServeHTTP(r, c.request(request.Listener{StaleReads: c.local}.Context()))
	r.WriteHeader(http.StatusOK)
	return r
}
