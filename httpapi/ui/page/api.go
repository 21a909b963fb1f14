package page

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Call is a request to the API.
type Call struct {
	Method string
	Path   APIPath
	Query  url.Values
	Body   any // sent as JSON unless it is nil
	Header http.Header

	uncounted bool // see limit.Uncounted
}

// Response is an answer of the API.
type Response struct {
	Status int         `json:"-"`
	Header http.Header `json:"-"`
	Body   []byte      `json:"-"`

	Data     json.RawMessage `json:"data"`
	Auth     json.RawMessage `json:"auth"`
	Warnings []string        `json:"warnings"`

	waitsSince time.Time // zero unless the call has waited for another system
}

// Decode stores the response's data in out, which may be nil. Untyped numbers become json.Number.
func (rs *Response) Decode(out any) error {
	if out == nil || len(rs.Data) == 0 {
		return nil
	}
	d := json.NewDecoder(bytes.NewReader(rs.Data))
	d.UseNumber()
	return d.Decode(out)
}

// Advice returns the warnings in the header of the response.
func (rs *Response) Advice() []string { return rs.Header[wire.WarningHeader] }

// Read stores the data at a path in out.
func (c *Context) Read(path APIPath, query url.Values, out any) error {
	_, err := c.Fetch(Call{Method: http.MethodGet, Path: path, Query: query}, out)
	return err
}

// List returns the keys below a path. The API's 404 for an empty list is no error.
func (c *Context) List(path APIPath) ([]string, error) {
	var list struct{ Keys []string }
	err := c.ReadList(path, nil, &list)
	return list.Keys, err
}

// ReadList stores the data of a list in out, which stays unchanged if the list is empty.
func (c *Context) ReadList(path APIPath, query url.Values, out any) error {
	_, err := c.Fetch(Call{Method: "LIST", Path: path, Query: query}, out)
	return Ignore(err, http.StatusNotFound)
}

// Write posts body to a path and stores the data of the response in out. Without out, it is Change.
func (c *Context) Write(path APIPath, body, out any) error {
	if out == nil {
		_, err := c.Change(Call{Method: http.MethodPost, Path: path, Body: body})
		return err
	}
	_, err := c.Fetch(Call{Method: http.MethodPost, Path: path, Body: body}, out)
	return err
}

// Delete deletes the object at a path.
func (c *Context) Delete(path APIPath) error {
	_, err := c.Change(Call{Method: http.MethodDelete, Path: path})
	return err
}

// Change is Call for a request that changes something. RedirectWithFlash shows its warnings.
func (c *Context) Change(call Call) (*Response, error) {
	rs, err := c.Call(call)
	if err == nil {
		c.warnings = slices.Concat(c.warnings, rs.Warnings, rs.Advice())
	}
	return rs, err
}

// Fetch sends a request, stores the data of the response in out, and returns its warnings.
func (c *Context) Fetch(call Call, out any) (warnings []string, err error) {
	rs, err := c.Call(call)
	if err != nil {
		return nil, err
	}
	return rs.Warnings, rs.Decode(out)
}

// Call sends a request as the user. A status other than 2xx gives an *Error.
func (c *Context) Call(call Call) (*Response, error) {
	rs, err := c.roundTrip(call)
	switch {
	case err != nil:
		return nil, err
	case rs.Status >= http.StatusMultipleChoices:
		return rs, responseError(call, rs)
	case len(rs.Body) == 0 || rs.Header.Get("Content-Type") != "application/json":
		return rs, nil
	}
	return rs, json.Unmarshal(rs.Body, rs)
}

func (c *Context) roundTrip(call Call) (*Response, error) {
	r, err := c.apiRequest(call)
	if err != nil {
		return nil, err
	}
	rs := &Response{Status: http.StatusOK, Header: http.Header{}}
	c.site.api.ServeHTTP(recorder{rs, c}, r)
	if !rs.waitsSince.IsZero() {
		c.waited += time.Since(rs.waitsSince)
	}
	c.undo.read(rs.Header)
	return rs, nil
}

// apiRequest builds a request that has the user's token, address and TLS state.
func (c *Context) apiRequest(call Call) (r *http.Request, err error) {
	var body []byte
	if call.Body != nil {
		body, err = json.Marshal(call.Body)
	}
	if err := cmp.Or(call.Path.err, err); err != nil {
		return nil, err
	}
	target := url.URL{Path: "/v1/" + call.Path.text, RawQuery: call.Query.Encode()}
	ctx := c.Request.Context()
	if call.uncounted {
		ctx = limit.Uncounted(ctx)
	}
	if r, err = http.NewRequestWithContext(ctx, call.Method, target.String(), bytes.NewReader(body)); err != nil {
		return nil, err
	}
	r.Host, r.RemoteAddr, r.TLS = c.Request.Host, c.Request.RemoteAddr, c.Request.TLS
	for name, values := range c.Request.Header {
		if describesClient(name) {
			r.Header[name] = values
		}
	}
	if request.ListenerOf(ctx).StaleReads { // operators act on what pages show
		r.Header.Set("X-Grove-Consistency", "linearizable")
	}
	if c.Namespace != "" && !call.ignoresNamespace() {
		r.Header.Set("X-Vault-Namespace", c.Namespace)
	}
	maps.Copy(r.Header, call.Header)
	if c.Session.Token != "" {
		r.Header.Set("X-Vault-Token", c.Session.Token)
	}
	return r, nil
}

// describesClient reports whether a header is of use to audit devices and has no effect on a call.
func describesClient(header string) bool {
	return header == "User-Agent" || header == "X-Request-Id" || header == "X-Correlation-Id" ||
		strings.HasPrefix(header, "X-Forwarded-")
}

// recorder is an http.ResponseWriter that fills a Response.
type recorder struct {
	rs   *Response
	page *Context
}

// BeginLongCall implements request.PageWriter. A page that waits for a directory keeps no other page waiting.
func (r recorder) BeginLongCall(d time.Duration) {
	r.rs.waitsSince = time.Now()
	r.page.releaseSlot()
	r.page.AllowTime(d)
}

func (r recorder) Header() http.Header    { return r.rs.Header }
func (r recorder) WriteHeader(status int) { r.rs.Status = status }

func (r recorder) Write(b []byte) (int, error) {
	r.rs.Body = append(r.rs.Body, b...)
	return len(b), nil
}
