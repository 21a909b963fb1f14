package client

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Permission is what a request needs besides the capability of its method.
type Permission struct {
	NoRule bool // the route checks no policy
	Sudo   bool
	// Further describes the rights on other paths that a route without a rule checks.
	Further string
}

// PermissionFunc describes the route of a request. path is below /v1/, and method is LIST for a list.
type PermissionFunc func(method, path string) (Permission, error)

var capabilitiesOf = map[string][]string{
	http.MethodGet: {"read"}, "LIST": {"list"}, http.MethodPatch: {"patch"}, http.MethodDelete: {"delete"},
	http.MethodPost: {"create", "update"}, http.MethodPut: {"create", "update"},
}

// policyPrinter prints the rule that a request needs instead of sending it.
type policyPrinter struct {
	out        io.Writer
	client     *Client
	permission PermissionFunc
	replaced   http.RoundTripper // would have sent the request
	prepares   bool              // requests are sent after their rule is printed
}

func (p *policyPrinter) preparatory() http.RoundTripper {
	sender := *p
	sender.prepares = true
	return &sender
}

// RoundTrip implements http.RoundTripper.
func (p *policyPrinter) RoundTrip(rq *http.Request) (*http.Response, error) {
	err := p.printRule(rq)
	if err == nil && p.prepares {
		return p.replaced.RoundTrip(rq)
	}
	if rq.Body != nil {
		rq.Body.Close()
	}
	return nil, cmp.Or(err, ErrPrinted)
}

func (p *policyPrinter) printRule(rq *http.Request) error {
	method, path, err := p.operationOf(rq)
	if err != nil {
		return err
	}
	needed, err := p.permission(method, path)
	switch {
	case err != nil || needed.NoRule && p.prepares:
		return err
	case needed.NoRule && needed.Further != "":
		_, err = fmt.Fprintf(p.out, "# %q has no rule of its own. %s\n", path, needed.Further)
		return err
	case needed.NoRule:
		_, err = fmt.Fprintf(p.out, "# %q needs no rule.\n", path)
		return err
	case strings.HasSuffix(path, "*") || strings.Contains("/"+path+"/", "/+/") || strings.Contains(path, "{{"):
		_, err = fmt.Fprintf(p.out, "# No rule matches only %q: a final *, a segment + and {{ have a meaning.\n", path)
		return err
	}
	capabilities := slices.Clone(capabilitiesOf[method])
	if needed.Sudo {
		capabilities = append(capabilities, "sudo")
	}
	_, err = fmt.Fprintf(p.out, "path %q {\n  capabilities = [\"%s\"]\n}\n", path, strings.Join(capabilities, `", "`))
	return err
}

// operationOf returns the method and the path by which policies judge a request.
func (p *policyPrinter) operationOf(rq *http.Request) (method, path string, err error) {
	base, err := url.Parse(p.client.Addr)
	if err != nil {
		return "", "", err
	}
	path = strings.TrimPrefix(rq.URL.Path, base.JoinPath("/").Path)
	path = strings.TrimPrefix(strings.TrimPrefix(path, "/"), "v1/")
	isOn := func(name string) bool {
		on, _ := strconv.ParseBool(rq.URL.Query().Get(name))
		return on
	}
	if rq.Method == "LIST" || rq.Method == http.MethodGet && (isOn("list") || isOn("scan")) {
		return "LIST", strings.TrimSuffix(path, "/") + "/", nil
	}
	return rq.Method, path, nil
}
