package apitest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Response is a recorded response with assertion methods.
type Response struct {
	*testing.T
	What   string
	Status int
	Header http.Header
	Raw    string
	Body   Obj
}

// Want ends the test unless the response has this status.
func (a *Response) Want(status int) *Response {
	a.Helper()
	if a.Status != status {
		a.Fatalf("%s: status %d %s, want %d", a.What, a.Status, a.Raw, status)
	}
	return a
}

// Refused checks status and the one error text, which must hold the given part.
func (a *Response) Refused(status int, part string) *Response {
	a.Helper()
	errs, _ := a.Body["errors"].([]any)
	got := ""
	if len(errs) > 0 {
		got = fmt.Sprint(errs[0])
	}
	if a.Status != status || len(errs) > 1 || !strings.Contains(got, part) || (part == "" && got != "") {
		a.Errorf("%s: %d %q, want %d with %q", a.What, a.Status, a.Raw, status, part)
	}
	return a
}

// At finds a value by its path with dots.
func (a *Response) At(path string) any {
	var v any = a.Body
	for _, k := range strings.Split(path, ".") {
		m, _ := v.(Obj)
		v = m[k]
	}
	return v
}

// Text returns the string at a path with dots.
func (a *Response) Text(path string) string {
	a.Helper()
	s, ok := a.At(path).(string)
	if !ok {
		a.Fatalf("%s: %s is %v, want a string", a.What, path, a.At(path))
	}
	return s
}

// Is checks that the value at path equals want when both are encoded as JSON.
func (a *Response) Is(path string, want any) *Response {
	a.Helper()
	b, err := json.Marshal(want)
	if err != nil {
		a.Fatal(err)
	}
	var norm any
	if err := json.Unmarshal(b, &norm); err != nil {
		a.Fatal(err)
	}
	if got := a.At(path); !reflect.DeepEqual(got, norm) {
		a.Errorf("%s: %s is %v, want %v", a.What, path, got, want)
	}
	return a
}

// Warns checks the warnings in the body.
func (a *Response) Warns(texts ...string) *Response {
	a.Helper()
	if len(texts) == 0 {
		return a.Is("warnings", nil)
	}
	return a.Is("warnings", texts)
}

// HasStandardHeaders checks the headers that every JSON response carries.
func (a *Response) HasStandardHeaders() *Response {
	a.Helper()
	for h, want := range map[string]string{
		"Cache-Control": "no-store", "Content-Type": "application/json",
		"Strict-Transport-Security": "max-age=31536000; includeSubDomains",
	} {
		if got := a.Header.Get(h); got != want {
			a.Errorf("%s: header %s is %q, want %q", a.What, h, got, want)
		}
	}
	return a
}

// Hash is the stored form of an ID.
func (s *Server) Hash(id string) (h string) {
	s.Store.View(func(m *fsm.Machine) { h = m.ClusterIdentity().Salt.Hash(token.ID(id)).String() })
	return h
}

// Advises checks that the warnings in the header have all parts. Without parts, there must be none.
func (a *Response) Advises(parts ...string) *Response {
	a.Helper()
	got := strings.Join(a.Header[wire.WarningHeader], "\n")
	if len(parts) == 0 && got != "" {
		a.Errorf("%s: the warning %q, want none", a.What, got)
	}
	for _, part := range parts {
		if !strings.Contains(got, part) {
			a.Errorf("%s: the warning %q, want one with %q", a.What, got, part)
		}
	}
	return a
}
