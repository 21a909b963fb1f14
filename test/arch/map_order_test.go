package arch

import (
	"go/ast"
	"go/types"
	"strings"
	"testing"
)

// mapRanges returns the ranges over maps, in files of one package, that give no reason.
func mapRanges(t *testing.T, files []*file, imports types.Importer) []string {
	t.Helper()
	info := checkTypes(t, imports, files)
	var found []string
	for _, f := range files {
		excused := f.reasons("order")
		for _, n := range f.nodes {
			r, ok := n.(*ast.RangeStmt)
			if !ok {
				continue
			}
			if _, ok := info.TypeOf(r.X).Underlying().(*types.Map); ok && !excused[f.line(r)] {
				found = append(found, f.at(r, "range over a map: sort its keys, or say \"// order: …\" why none is needed"))
			}
		}
	}
	return found
}

// reasons returns the lines that a comment such as "// order: …" covers: its own and the next.
func (f *file) reasons(rule string) map[int]bool {
	lines := map[int]bool{}
	for _, group := range f.ast.Comments {
		for _, c := range group.List {
			if reason, ok := strings.CutPrefix(c.Text, "// "+rule+": "); ok && len(reason) > 3 {
				lines[f.line(c)] = true
				lines[f.line(c)+1] = true
			}
		}
	}
	return lines
}

// TestMapOrder checks the packages in which the order of a map must not reach state, a result or
// bytes. A range over a map there says in a comment "// order: why" it does not.
func TestMapOrder(t *testing.T) {
	packages, imports := builtPackages(t, (*file).isDeterministic), coreImporter(t)
	for _, files := range packages {
		for _, finding := range mapRanges(t, files, imports) {
			t.Error(finding)
		}
	}
	if len(packages) < 4 {
		t.Errorf("%d packages checked: the list is broken", len(packages))
	}
}

func TestMapOrderCanFail(t *testing.T) {
	const start = "type set map[int]bool\nfunc f(m set) int {\n"
	for name, c := range map[string]struct {
		body string
		want int
	}{
		"map":            {"for k := range m {\nreturn k\n}\nreturn 0", 1},
		"no reason":      {"for k := range m { // order:\nreturn k\n}\nreturn 0", 1},
		"reason behind":  {"for k := range m { // order: any will do\nreturn k\n}\nreturn 0", 0},
		"reason above":   {"// order: any will do\nfor k := range m {\nreturn k\n}\nreturn 0", 0},
		"reason too far": {"// order: any will do\n\n\nfor k := range m {\nreturn k\n}\nreturn 0", 1},
		"slice":          {"for k := range []int{1} {\nreturn k\n}\nreturn 0", 0},
	} {
		t.Run(name, func(t *testing.T) {
			f := snippet{"fsm/a.go", start + c.body + "\n}"}.file(t)
			if found := mapRanges(t, []*file{f}, nil); len(found) != c.want {
				t.Errorf("%d findings %v, want %d", len(found), found, c.want)
			}
		})
	}
}
