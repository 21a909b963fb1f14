package arch

import (
	"fmt"
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// Limits that need all files of a package. Test files do not count.
const (
	maxPackageFiles = 25
	maxFields       = 12
	maxMethods      = 40
)

// wideStructs are exempt from maxFields, because a fixed format or API defines their fields.
var wideStructs = map[string]string{
	"fsm/token.Record":         "the stored form of a token",
	"fsm/role.Role":            "the stored form of a token role",
	"fsm/lease.Lease":          "the stored form of a lease",
	"httpapi.Config":           "the released Go API",
	"httpapi/idempotency.Memo": "the stored form of a response",
	"cluster/nodeinfo.Info":    "a message between nodes of different releases",
	"engine.Login":             "Vault's token parameters and the identity of a login",
	"httpapi/wire.Auth":        "a response of Vault's API",
	"httpapi/wire.TokenData":   "a response of Vault's API",
	"engine/audit.Auth":        "Vault's audit format",
	"engine/audit.Request":     "Vault's audit format",
}

// typeSize holds the members that a type declares itself.
type typeSize struct {
	fields, methods int
	embedded        []string
}

// typeSizes maps "folder.Type" to the members of the type.
type typeSizes map[string]typeSize

func measureTypes(files []*file) typeSizes {
	sizes := typeSizes{}
	for _, f := range files {
		if f.isTest() {
			continue
		}
		for _, fn := range f.functions() {
			if fn.Recv != nil {
				name := f.dir() + "." + typeName(fn.Recv.List[0].Type)
				size := sizes[name]
				size.methods++
				sizes[name] = size
			}
		}
		for name, typ := range f.types() {
			if st, ok := typ.(*ast.StructType); ok {
				sizes.addFields(f.dir(), name, st)
			}
		}
	}
	return sizes
}

func (s typeSizes) addFields(dir, name string, st *ast.StructType) {
	size := typeSize{methods: s[dir+"."+name].methods} // build tags can declare a type twice
	for _, field := range st.Fields.List {
		size.fields += len(field.Names)
		if len(field.Names) == 0 {
			size.embedded = append(size.embedded, dir+"."+typeName(field.Type))
		}
	}
	s[dir+"."+name] = size
}

// total counts the members of a type and of its embedded structs. An embedded interface or a type
// of another package counts as one field.
func (s typeSizes) total(name string) (fields, methods int) {
	fields, methods = s[name].fields, s[name].methods
	for _, inner := range s[name].embedded {
		f, m := s.total(inner)
		fields, methods = fields+max(f, 1), methods+m
	}
	return fields, methods
}

// typeName strips pointers and type arguments. It returns "" for a type of another package.
func typeName(typ ast.Expr) string {
	switch t := typ.(type) {
	case *ast.StarExpr:
		return typeName(t.X)
	case *ast.IndexExpr:
		return typeName(t.X)
	case *ast.IndexListExpr:
		return typeName(t.X)
	case *ast.Ident:
		return t.Name
	}
	return ""
}

// oversized reports the packages and types that exceed a limit.
func oversized(files []*file) []string {
	var found []string
	report := func(name string, n int, unit string, limit int) {
		if n > limit {
			found = append(found, fmt.Sprintf("%s has %d %s, at most %d", name, n, unit, limit))
		}
	}
	perPackage := map[string]int{}
	for _, f := range files {
		if !f.isTest() {
			perPackage[f.dir()]++
		}
	}
	for dir, n := range perPackage {
		report(dir, n, "files", maxPackageFiles)
	}
	sizes := measureTypes(files)
	for name := range sizes {
		fields, methods := sizes.total(name)
		if wideStructs[name] == "" {
			report(name, fields, "fields", maxFields)
		}
		report(name, methods, "methods", maxMethods)
	}
	slices.Sort(found)
	return found
}

func TestPackageAndTypeSizes(t *testing.T) {
	for _, finding := range oversized(load(t)) {
		t.Error(finding)
	}
	sizes := measureTypes(load(t))
	for name := range wideStructs {
		if fields, _ := sizes.total(name); fields <= maxFields {
			t.Errorf("%s has %d fields: remove it from wideStructs", name, fields)
		}
	}
}

func TestPackageAndTypeSizesCanFail(t *testing.T) {
	inner := snippet{"a/inner.go", "type inner struct { a, b, c, d, e, f, g, h, i, j, k, l int }\n" +
		strings.Repeat("func (*inner) _() {}\n", maxMethods)}
	for _, c := range []struct {
		name     string
		snippets []snippet
		want     string
	}{
		{"named field", []snippet{inner, {"a/t.go", "type T struct { in inner; x int }"}}, ""},
		{"embedded fields", []snippet{inner, {"a/t.go", "type T struct { inner; x int }"}}, "a.T has 13 fields, at most 12"},
		{"embedded methods", []snippet{inner, {"a/t.go", "type T struct { *inner }\nfunc (T) m() {}"}}, "a.T has 41 methods, at most 40"},
		{"files", slices.Repeat([]snippet{{"a/a.go", ""}}, 26), "a has 26 files, at most 25"},
		{"test files", slices.Repeat([]snippet{{"a/a_test.go", ""}}, 26), ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			var files []*file
			for _, s := range c.snippets {
				files = append(files, s.file(t))
			}
			if got := strings.Join(oversized(files), "; "); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
