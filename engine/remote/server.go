package remote

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
)

const (
	maxResponseSize = 2 << 20 // bytes
	maxRedirects    = 3
)

// Server is a client for one external server. It is safe for concurrent use.
type Server struct {
	name     string // for error texts
	outside  *Outside
	base, ca string
	http     *http.Client
}

func newServer(o *Outside, name, base, ca string) (*Server, error) {
	c, err := o.NewClient(ca, Bounds{MaxBody: maxResponseSize, Redirect: sameServer})
	return &Server{name: name, outside: o, base: base, ca: ca, http: c}, err
}

var errRedirect = errors.New("redirected to another server")

func sameServer(to *http.Request, via []*http.Request) error {
	from := via[0].URL
	if to.URL.Scheme != from.Scheme || to.URL.Host != from.Host || len(via) > maxRedirects {
		return errRedirect
	}
	return nil
}

// Call is one request. It must be idempotent, because it may be sent twice.
type Call struct {
	Method, Path string // Path is relative to the base URL
	Query        url.Values
	Bearer       string // optional
	Accept       string // defaults to JSON
	Body         any    // optional; sent as JSON
}

// Answer is a response with any status code.
type Answer struct {
	Status int
	Header http.Header
	name   string
	body   []byte
}

// Do sends a request and reads the response. Transport failures are engine.Unreachable errors.
func (s *Server) Do(ctx context.Context, c Call) (*Answer, error) {
	rq, err := s.request(ctx, c)
	if err != nil {
		return nil, err
	}
	rs, err := s.http.Do(rq)
	if err != nil {
		return nil, Failure(s.name, err)
	}
	defer rs.Body.Close()
	body, err := io.ReadAll(rs.Body)
	if err != nil {
		return nil, Failure(s.name, err)
	}
	return &Answer{Status: rs.StatusCode, Header: rs.Header, name: s.name, body: body}, nil
}

func (s *Server) request(ctx context.Context, c Call) (*http.Request, error) {
	var body io.Reader
	if c.Body != nil {
		b, err := json.Marshal(c.Body)
		if err != nil {
			return nil, fmt.Errorf("encoding a request to %s: %w", s.name, err)
		}
		body = bytes.NewReader(b)
	}
	to := s.base + c.Path
	if len(c.Query) > 0 {
		to += "?" + c.Query.Encode()
	}
	rq, err := http.NewRequestWithContext(ctx, c.Method, to, body)
	if err != nil {
		return nil, fmt.Errorf("creating a request to %s: %w", s.name, err)
	}
	// A nil header is not sent, but lets net/http retry if the server has just closed an idle
	// connection.
	rq.Header["Idempotency-Key"] = nil
	rq.Header.Set("User-Agent", "grove")
	rq.Header.Set("Accept", cmp.Or(c.Accept, "application/json"))
	if c.Body != nil {
		rq.Header.Set("Content-Type", "application/json")
	}
	if c.Bearer != "" {
		rq.Header.Set("Authorization", "Bearer "+c.Bearer)
	}
	return rq, nil
}

// OK reports whether the status is 2xx.
func (a *Answer) OK() bool { return a.Status >= 200 && a.Status < 300 }

// Contains reports whether the body contains phrase, ignoring case.
func (a *Answer) Contains(phrase string) bool {
	return bytes.Contains(bytes.ToLower(a.body), bytes.ToLower([]byte(phrase)))
}

// Decode parses the JSON body into v. It fails if the status is not 2xx.
func (a *Answer) Decode(v any) error {
	if !a.OK() {
		return unreachable("%s answers with status %d", a.name, a.Status)
	}
	if err := json.Unmarshal(a.body, v); err != nil {
		return unreachable("%s does not answer with the expected JSON", a.name)
	}
	return nil
}

// ParseBase validates the base URL of an API and returns it without a trailing slash. The scheme
// defaults to HTTPS.
func ParseBase(text string) (string, error) {
	text = strings.TrimSpace(text)
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Hostname() == "":
		return "", errors.New("want https://host[:port][/path]")
	case u.Scheme != "https" && u.Scheme != "http":
		return "", fmt.Errorf("want https:// or http://, not %s://", u.Scheme)
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return "", errors.New("want https://host[:port][/path], without user, query and fragment")
	}
	return strings.TrimRight(text, "/"), nil
}
