package apidoc

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
)

// The methods of operations. PUT is a synonym of POST, and GET with list=true one of LIST.
const (
	Get    = "GET"
	List   = "LIST"
	Post   = "POST"
	Patch  = "PATCH"
	Delete = "DELETE"
	Head   = "HEAD"
)

var methods = map[acl.Operation]string{
	acl.Read: Get, acl.List: List, acl.Update: Post, acl.Patch: Patch, acl.Delete: Delete, request.Head: Head,
}

// declaration is an operation as its route table declares it.
type declaration struct {
	method    string
	path      string // with variables in the form {name}, and without a final slash
	variables []variable
	fields    engine.Fields
	route     *request.Route
	schema    *engine.Schema // may be nil
}

// variable is a variable of a path with the regular expression for its values.
type variable struct{ name, pattern string }

func builtinPaths(routes []request.Route) []request.EnginePath {
	paths := make([]request.EnginePath, len(routes))
	for i := range routes {
		paths[i].Route = &routes[i]
	}
	return paths
}

// declaredOperations returns the operations of the paths, keyed by method and path.
func declaredOperations(paths []request.EnginePath) map[string]declaration {
	declared := map[string]declaration{}
	for _, p := range paths {
		path, variables := parsePattern(p.Route.Path)
		for op, o := range p.Route.Ops {
			declared[methods[op]+" "+path] = declaration{methods[op], path, variables, o.Fields, p.Route, p.Schema}
		}
	}
	return declared
}

// patternVariable matches a variable in the pattern of a request.Route or an engine.Path.
var patternVariable = regexp.MustCompile(`\{(\w+)(?:(\.\.\.)|:((?:[^{}]|\{[^{}]*\})+))?\}`)

// parsePattern splits the pattern of a route into a path in the form of OpenAPI and its variables.
// An anonymous variable gets the name "path".
func parsePattern(pattern string) (path string, variables []variable) {
	path = patternVariable.ReplaceAllStringFunc(strings.TrimSuffix(pattern, request.OptionalSlash),
		func(text string) string {
			m := patternVariable.FindStringSubmatch(text)
			v := variable{m[1], cmp.Or(m[3], `[^/]+`)}
			if v.name == "_" {
				v.name = "path"
			}
			if m[2] != "" {
				v.pattern = `.+`
			}
			variables = append(variables, v)
			return "{" + v.name + "}"
		})
	return strings.TrimSuffix(path, "/"), variables
}

// compile returns the regular expression that matches the paths of d.
func (d *declaration) compile() *regexp.Regexp {
	text := regexp.QuoteMeta(d.path)
	for _, v := range d.variables {
		text = strings.Replace(text, regexp.QuoteMeta("{"+v.name+"}"), "(?:"+v.pattern+")", 1)
	}
	return regexp.MustCompile("^" + text + "$")
}

// sharesWithPost reports whether a field also belongs to the POST of the path. Route tables often
// give all operations of a path the fields of its write, which the others accept and ignore.
func (d *declaration) sharesWithPost(name string) bool {
	_, ok := d.route.Ops[acl.Update].Fields[name]
	return ok && d.method != Post && d.method != Patch
}
