package request

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/tokengrove/grove/httpapi/apierror"
)

// Canonicalizer returns the canonical form of a path variable. anyCase is the index of the
// variable's first case-insensitive segment, or CaseSensitive.
//
// Some names have several spellings: for userpass, users/Admin is the user admin. Policies and
// audit devices see the canonical path, so a deny rule for users/admin also covers users/Admin.
type Canonicalizer func(rq *Context, text string) (name string, anyCase int)

// CaseSensitive is returned by a Canonicalizer if case matters in all segments.
const CaseSensitive = -1

// CanonicalizePath sets rq.Path to Input.Path with its variables in canonical form. match is the
// result of regexp.FindStringSubmatchIndex on Input.Path[offset:].
func (rq *Context) CanonicalizePath(n Canonicalizer, offset int, match []int) {
	if n == nil || len(match) < 4 {
		return
	}
	var b strings.Builder
	end := 0
	for i := 2; i < len(match); i += 2 {
		from, to := offset+match[i], offset+match[i+1]
		name, anyCase := n(rq, rq.Input.Path[from:to])
		if i == 2 && anyCase != CaseSensitive {
			rq.Auth.CaseInsensitiveFrom = strings.Count(rq.Input.Path[:from], "/") + anyCase
		}
		b.WriteString(rq.Input.Path[end:from])
		b.WriteString(name)
		end = to
	}
	b.WriteString(rq.Input.Path[end:])
	rq.Path = b.String()
}

// CanonicalPath is the compiled pattern of a route that has a Canonicalizer.
type CanonicalPath struct {
	pattern       *regexp.Regexp
	canonicalizer Canonicalizer
}

var routeVariable = regexp.MustCompile(`\{\w+:([^{}]+)\}`)

// CompileCanonicalPaths compiles the routes that have a Canonicalizer, keeping their order.
func CompileCanonicalPaths(routes []Route) (all []CanonicalPath) {
	for i := range routes {
		if n := routes[i].Canonicalize; n != nil {
			all = append(all, CanonicalPath{
				regexp.MustCompile("^" + routeVariable.ReplaceAllString(routes[i].Path, "($1)") + "$"), n,
			})
		}
	}
	return all
}

// CanonicalizeSystemPath canonicalizes a path of the static route table.
func (rq *Context) CanonicalizeSystemPath() {
	for _, r := range rq.Node.CanonicalPaths {
		if m := r.pattern.FindStringSubmatchIndex(rq.Input.Path); m != nil {
			rq.CanonicalizePath(r.canonicalizer, 0, m)
			return
		}
	}
}

// CheckPathField refuses the path in a field of a request if no URL could name that path. The path
// may end in a slash.
func CheckPathField(field, path string) error {
	switch segments := strings.Split(strings.TrimSuffix(path, "/"), "/"); {
	case slices.Contains(segments, "") || slices.Contains(segments, ".") || slices.Contains(segments, ".."):
		return apierror.BadRequest("%s: %.200q has an empty segment, . or ..", field, path)
	case strings.ContainsFunc(path, func(r rune) bool { return !unicode.IsPrint(r) }):
		return apierror.BadRequest("%s: %.200q has a character that cannot be printed", field, path)
	}
	return nil
}
