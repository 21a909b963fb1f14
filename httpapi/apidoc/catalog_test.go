package apidoc

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
)

const lockPage = `
routes:
  - route: POST locks/{name}
    summary: Locks.
    parameters:
      name: (example a) The name.
      ttl: (default 1h) The lifetime.
    data:
      count: (integer) The number.
`

func lockRoutes(fields engine.Fields) []request.Route {
	return []request.Route{{Path: "locks/{name:[^/]+}", Entrance: request.BySudo, Ops: request.Ops{acl.Update: {Fields: fields}}}}
}

func buildPage(routes []request.Route, engines request.Engines, page string) (*Catalog, error) {
	return build(Tables{Routes: routes, Engines: &engines}, fstest.MapFS{
		"pages/common.yaml": {Data: []byte("pages: [locks]")}, "pages/locks.yaml": {Data: []byte(page)},
	})
}

func TestProblemsNameEveryDifferenceFromTheTables(t *testing.T) {
	documented := lockRoutes(engine.Fields{"ttl": engine.Seconds})
	health := request.Route{Path: "health", Ops: request.Ops{acl.Read: {}}}
	for _, tt := range []struct {
		name     string
		routes   []request.Route
		from, to string // an edit of lockPage
		want     string
	}{
		{name: "none", routes: documented},
		{name: "new route", routes: append(documented, health), want: "GET health: the route has no entry"},
		{name: "removed route", want: "POST locks/{name} is not served"},
		{name: "new parameter", routes: lockRoutes(engine.Fields{"ttl": engine.Seconds, "why": engine.Text}), want: "the parameter why is not described"},
		{name: "removed parameter", routes: lockRoutes(nil), want: "the route has no parameter ttl"},
		{name: "other type", routes: documented, from: "default 1h", to: "type integer", want: `cannot have the attribute "type integer"`},
		{name: "no example", routes: documented, from: "(example a) ", want: "the variable name has no example"},
		{name: "unknown type", routes: documented, from: "(integer)", to: "(list of lock)", want: `unknown type "list of lock"`},
		{name: "no type", routes: documented, from: "(integer) ", want: "the field count needs the form"},
		{name: "wrong access", routes: documented, from: "Locks.", to: "Locks.\n    access: token", want: "contradicts the route table"},
		{name: "unused text", routes: documented, from: "routes:", to: "parameters: {why: A reason.}\nroutes:", want: "no route has the parameter why"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, err := buildPage(tt.routes, request.Engines{}, strings.Replace(lockPage, tt.from, tt.to, 1))
			if err != nil {
				t.Fatal(err)
			}
			if got := strings.Join(c.Problems, "\n"); len(c.Problems) > 1 || !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
				t.Errorf("got the problems %q, want one with %q", c.Problems, tt.want)
			}
		})
	}
}

func TestMisspelledKeyIsAnError(t *testing.T) {
	if _, err := buildPage(nil, request.Engines{}, strings.Replace(lockPage, "summary", "sumary", 1)); err == nil {
		t.Error("got no error, want one about the key")
	}
}

// TestEngineWithoutAPage covers the engines of a program that embeds the API.
func TestEngineWithoutAPage(t *testing.T) {
	login := &request.Route{Path: "login/{user...}", Entrance: request.Login, Ops: request.Ops{acl.Update: {Fields: engine.Fields{"pin": engine.Integer}}}}
	engines := request.Engines{Methods: map[string]*request.EngineType{"pin": {Paths: []request.EnginePath{{Route: login}}}}}
	c, err := buildPage(nil, engines, "title: None")
	if err != nil {
		t.Fatal(err)
	}
	help := c.FindHelp(c.PageOf("pin").At("auth/door/"), "auth/door/login/a/b")
	for _, want := range []string{"POST auth/door/login/{user}", "No token is needed", "pin (integer)"} {
		if !strings.Contains(help.Text, want) {
			t.Errorf("the help lacks %q:\n%s", want, help.Text)
		}
	}
	if len(c.Problems) == 0 {
		t.Error("got no problems, want the missing page")
	}
}

func TestParsePattern(t *testing.T) {
	for _, tt := range []struct {
		pattern, path string
		variables     []variable
	}{
		{"sys/policy" + request.OptionalSlash, "sys/policy", nil},
		{"sys/grove/notices/", "sys/grove/notices", nil},
		{"cubbyhole/{_:.*}", "cubbyhole/{path}", []variable{{"path", ".*"}}},
		{`a/{x}/{y:\w{1,3}}/b`, "a/{x}/{y}/b", []variable{{"x", "[^/]+"}, {"y", `\w{1,3}`}}},
		{"users/{name...}", "users/{name}", []variable{{"name", ".+"}}},
	} {
		if path, variables := parsePattern(tt.pattern); path != tt.path || !slices.Equal(variables, tt.variables) {
			t.Errorf("%s: got %s and %v, want %s and %v", tt.pattern, path, variables, tt.path, tt.variables)
		}
	}
}
