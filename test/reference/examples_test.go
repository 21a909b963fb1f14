package reference

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apidoc"
	"github.com/tokengrove/grove/test/openapitest"
)

// lab runs the examples of one page.
type lab struct {
	*testing.T
	*node
	root   string
	caller string // the token of the examples, whose policy "example" changes with each
	// needsRoot sends the examples with the root token, as a standby demands.
	needsRoot bool
	// values supplies the texts in angle brackets, anew for each example.
	values map[string]func() string
	// standIns maps the addresses and files of the manual to those of this run.
	standIns map[string]string
	// before prepares the example of a route, and target sends it to another node.
	before map[string]func()
	target map[string]*node

	last     map[string]response // by route
	answered object              // the latest value of each field in the data of the responses
	requests uint32              // a digest of the examples so far
}

// runExamples runs the examples of all pages on one node. The page of the cluster has its own,
// because it starts with a node that is not initialized.
func runExamples(t *testing.T, c *apidoc.Catalog, responses recordedResponses) {
	shared := startNode(t, "grove1")
	root := shared.call(t, "", "POST sys/init", nil).at("root_token")
	for _, p := range c.Pages {
		if p.Mount != "" {
			shared.call(t, root, "POST "+mountRoute(p.Mount), object{"type": p.Types[0]})
		}
	}
	spec, err := openapitest.Load(shared.call(t, root, "GET sys/internal/specs/openapi", nil).body)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range c.Pages {
		if p.Mount != "" {
			shared.call(t, root, "DELETE "+mountRoute(p.Mount), nil)
		}
	}
	for _, p := range c.Pages {
		t.Run(p.Name, func(t *testing.T) {
			l := newLab(t, shared, root)
			if p.Mount != "" {
				l.mount(p.Mount, p.Types[0])
			}
			if prepare := fixtures[p.Name]; prepare != nil {
				prepare(l)
			}
			for _, e := range inRunningOrder(p) {
				l.check(e, l.run(e), spec, responses)
			}
		})
	}
}

func mountRoute(path string) string {
	if strings.HasPrefix(path, "auth/") {
		return "sys/" + strings.TrimSuffix(path, "/")
	}
	return "sys/mounts/" + strings.TrimSuffix(path, "/")
}

// inRunningOrder returns the operations of a page in their order, and then its deletions in reverse.
func inRunningOrder(p *apidoc.Page) []apidoc.Endpoint {
	isDeletion := func(e apidoc.Endpoint) bool { return e.Method == apidoc.Delete }
	deletions := slices.DeleteFunc(p.At(p.Mount), func(e apidoc.Endpoint) bool { return !isDeletion(e) })
	slices.Reverse(deletions)
	return append(slices.DeleteFunc(p.At(p.Mount), isDeletion), deletions...)
}

// asRoot sends a request with the root token that must succeed.
func (l *lab) asRoot(route string, body object, headers ...string) response {
	l.Helper()
	return l.call(l.T, l.root, route, body, headers...)
}

// undo sends a request with the root token at the end of the page.
func (l *lab) undo(route string, body object) {
	n, root := l.node, l.root
	l.Cleanup(func() { n.call(l.T, root, route, body) })
}

// mount enables a login method or lease engine until the end of the page.
func (l *lab) mount(path, mountType string) {
	l.Helper()
	l.asRoot("POST "+mountRoute(path), object{"type": mountType})
	l.undo("DELETE "+mountRoute(path), nil)
}

// authorize gives the caller exactly the documented permission for a path.
func (l *lab) authorize(e apidoc.Endpoint, path string) {
	l.Helper()
	p, rule := e.Permission, "# The route checks no policy."
	if p.Access == apidoc.ByPolicy || p.Access == apidoc.ClientByPolicy {
		capabilities := []string{p.Capability}
		if p.Creates {
			capabilities = append(capabilities, "create")
		}
		if p.Sudo {
			capabilities = append(capabilities, "sudo")
		}
		if e.Method == apidoc.List {
			path += "/"
		}
		rule = fmt.Sprintf(`path %q { capabilities = ["%s"] }`, path, strings.Join(capabilities, `", "`))
	}
	l.asRoot("POST sys/policies/acl/example", object{"policy": rule + "\n" + furtherRules[routeName(e)]})
	if l.caller == "" {
		l.asRoot("POST sys/policies/acl/web", object{"policy": `path "app/shop/orders/*" { capabilities = ["read"] }`})
		l.caller = l.asRoot("POST auth/token/create", object{"policies": []string{"example", "web"}, "ttl": "24h"}).at("auth", "client_token")
		l.undo("POST auth/token/revoke", object{"token": l.caller})
	}
}

var placeholder = regexp.MustCompile(`<[a-zA-Z][\w .-]*>`)

// fill replaces the placeholders and stand-ins in a text by their values, which escape encodes.
func (l *lab) fill(text string, escape func(string) string) string {
	l.Helper()
	for documented, actual := range l.standIns {
		text = strings.ReplaceAll(text, documented, escape(actual))
	}
	return placeholder.ReplaceAllStringFunc(text, func(name string) string {
		if supply := l.values[name]; supply != nil {
			return escape(supply())
		}
		value, ok := l.answered[strings.Trim(name, "<>")].(string)
		if !ok {
			l.Fatalf("neither a fixture nor an earlier response supplies %s", name)
		}
		return escape(value)
	})
}

func verbatim(text string) string { return text }

func inJSON(text string) string {
	quoted, _ := json.Marshal(text)
	return string(quoted[1 : len(quoted)-1])
}

// run sends the example of an operation.
func (l *lab) run(e apidoc.Endpoint) response {
	l.Helper()
	l.requests = crc32.Update(l.requests, crc32.IEEETable, []byte(curl(e)))
	if prepare := l.before[routeName(e)]; prepare != nil {
		prepare()
	}
	path, header := l.fill(e.Mount+e.Example.Path, verbatim), http.Header{}
	if e.Permission.Access != apidoc.Public && !l.needsRoot {
		l.authorize(e, path)
	}
	if l.needsRoot {
		header.Set("X-Vault-Token", l.root)
	} else if sendsToken(e) {
		header.Set("X-Vault-Token", l.caller)
	}
	for _, h := range e.Example.Headers {
		header.Set(h.Name, l.fill(h.Text, verbatim))
	}
	var body string
	switch {
	case e.Body == apidoc.File:
		body = l.values["<file>"]()
	case e.Body == apidoc.Form:
		body = l.form(e.Example.Fields)
		header.Set("Content-Type", "application/x-www-form-urlencoded")
	case e.HasBody():
		body = l.fill(string(e.Example.Body()), inJSON)
	default:
		path += "?" + l.form(e.Example.Fields)
	}
	n := l.node
	if other := l.target[routeName(e)]; other != nil {
		n = other
	}
	r := n.send(l.T, e.Method, path, header, []byte(body))
	var envelope struct{ Data object }
	if json.Unmarshal(r.body, &envelope) == nil {
		maps.Copy(l.answered, envelope.Data)
	}
	l.last[routeName(e)] = r
	return r
}

func (l *lab) form(fields []apidoc.ExampleField) string {
	values := url.Values{}
	for _, f := range fields {
		values.Set(f.Name, l.fill(f.Text, verbatim))
	}
	return values.Encode()
}

var hostname = regexp.MustCompile(`"hostname":"[^"]*"`)

// check compares the response of an example with the documented status, the OpenAPI document and
// the recorded response.
func (l *lab) check(e apidoc.Endpoint, r response, spec *openapitest.Spec, responses recordedResponses) {
	l.Helper()
	for _, f := range e.Example.Fields {
		if e.Body != apidoc.AnyObject && !slices.ContainsFunc(e.Parameters, func(p apidoc.Parameter) bool { return p.Name == f.Name }) {
			l.Errorf("%s: the example has the unknown parameter %s", routeName(e), f.Name)
		}
	}
	if r.status != e.Response.Status {
		l.Errorf("%s: status %d, want %d: %.500s", routeName(e), r.status, e.Response.Status, r.body)
		return
	}
	if err := spec.Check(r.request, r.status, r.contentType, r.body); err != nil {
		l.Errorf("%s: %v\n%.1000s", routeName(e), err, r.body)
	}
	body := hostname.ReplaceAllString(string(r.body), `"hostname":"grove1"`)
	for documented, actual := range l.standIns {
		body = strings.ReplaceAll(body, inJSON(actual), documented)
	}
	got := record(r.status, r.contentType, body)
	got.Requests = fmt.Sprintf("%08x", l.requests)
	responses.compare(l.T, routeName(e), got)
}
