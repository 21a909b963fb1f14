package arch

import (
	"go/ast"
	"go/types"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// wholeState lists the types that give all of the state, or a way to change it outside of a request.
var wholeState = []string{
	module + "/fsm.Machine", module + "/fsm.Frozen", module + "/fsm.Rewind", module + "/httpapi/request.Store",
	module + "/" + coreLayer + ".Machine", module + "/" + coreLayer + ".Frozen",
}

// reach visits the types of all values that code can obtain from another value: through exported fields,
// elements, the results of functions and methods, and the arguments of callbacks.
type reach struct {
	// visit gets each named type or pointer to one, and the names that lead to it. It returns whether to go on.
	visit func(t types.Type, way string) bool
	seen  map[string]bool
}

func (r *reach) from(t types.Type, way string) {
	t = types.Unalias(t)
	if name := qualifiedName(t); name != "" {
		if r.seen[t.String()] {
			return
		}
		if r.seen[t.String()] = true; !r.visit(t, way) {
			return
		}
		r.fromMethods(types.NewPointer(withoutPointer(t)), way)
	}
	switch t := withoutPointer(t).Underlying().(type) {
	case *types.Struct:
		r.fromFields(t, way)
	case *types.Interface:
		r.fromMethods(t, way)
	case *types.Signature:
		r.fromCall(t, way)
	case *types.Map:
		r.from(t.Key(), way)
		r.from(t.Elem(), way)
	case interface{ Elem() types.Type }:
		r.from(t.Elem(), way)
	}
}

func (r *reach) fromFields(s *types.Struct, way string) {
	for field := range s.Fields() {
		switch inner, isStruct := withoutPointer(field.Type()).Underlying().(*types.Struct); {
		case field.Exported():
			r.from(field.Type(), way+"."+field.Name())
		case field.Embedded() && isStruct:
			r.fromFields(inner, way)
		}
	}
}

func (r *reach) fromMethods(t types.Type, way string) {
	for method := range types.NewMethodSet(t).Methods() {
		if method.Obj().Exported() {
			r.fromCall(method.Type().(*types.Signature), way+"."+method.Obj().Name())
		}
	}
}

// fromCall skips a function that takes the whole state, because only code that has it can call that.
func (r *reach) fromCall(call *types.Signature, way string) {
	for param := range call.Params().Variables() {
		if slices.Contains(wholeState, qualifiedName(param.Type())) {
			return
		}
	}
	r.fromAll(call.Results(), way)
	for param := range call.Params().Variables() {
		if callback, ok := param.Type().Underlying().(*types.Signature); ok {
			r.fromAll(callback.Params(), way)
		}
	}
}

func (r *reach) fromAll(values *types.Tuple, way string) {
	for v := range values.Variables() {
		r.from(v.Type(), way)
	}
}

// servesRoutes reports whether a file holds handlers or their helpers. Only the pipeline and package request,
// which makes the views, have the Store.
func (f *file) servesRoutes() bool {
	return f.in("httpapi") && !f.isTest() && f.dir() != "httpapi" && !f.in("httpapi/request", "httpapi/apitest")
}

// waysToWholeState returns how the names that files take from other packages of the module lead to the whole
// state. A package cannot get a value in any other way.
func waysToWholeState(t *testing.T, files []*file, imports types.Importer) (found []string) {
	t.Helper()
	r := reach{seen: map[string]bool{}, visit: func(t types.Type, way string) bool {
		name := qualifiedName(t)
		if slices.Contains(wholeState, name) {
			found = append(found, way+" leads to "+strings.TrimPrefix(name, module+"/")+
				": use Context.Scope or Context.Cluster, and add the query to fsm/internal/view")
			return false
		}
		return strings.HasPrefix(name, module+"/") || strings.HasPrefix(name, "iter.")
	}}
	for _, f := range files {
		packages := f.importedPackages(t, imports)
		for _, n := range f.nodes {
			if sel, ok := n.(*ast.SelectorExpr); ok && packages[typeName(sel.X)] != nil {
				if object := packages[typeName(sel.X)].Scope().Lookup(sel.Sel.Name); object != nil {
					r.from(object.Type(), f.at(n, "%s.%s", sel.X, sel.Sel))
				}
			}
		}
	}
	return found
}

// importedPackages returns the packages of the module that a file imports, by their names in that file.
func (f *file) importedPackages(t *testing.T, imports types.Importer) map[string]*types.Package {
	t.Helper()
	packages := map[string]*types.Package{}
	for _, spec := range f.ast.Imports {
		target, _ := strconv.Unquote(spec.Path.Value)
		if !strings.HasPrefix(target, module+"/") {
			continue
		}
		p, err := imports.Import(target)
		if err != nil {
			t.Fatalf("%s: %v", f.path, err)
		}
		if spec.Name != nil {
			packages[spec.Name.Name] = p
		} else {
			packages[p.Name()] = p
		}
	}
	return packages
}

func TestRouteFamiliesCannotReachTheMachine(t *testing.T) {
	imports := importerOf(t, "./httpapi", "./httpapi/ui", "./httpapi/extauthz", "./httpapi/sealedapi", "./httpapi/keyimport")
	files := slices.DeleteFunc(slices.Clone(load(t)), func(f *file) bool { return !f.servesRoutes() })
	if len(files) < 300 {
		t.Errorf("%d files checked: the list is broken", len(files))
	}
	for _, finding := range waysToWholeState(t, files, imports) {
		t.Error(finding)
	}

	const start = `import ("` + module + `/fsm"; "` + module + `/httpapi/request"; p2 "` + module + `/engine/audit")` + "\n"
	for source, want := range map[string]bool{
		`func f(m *fsm.Machine) {}`:      true,
		`var f = fsm.New`:                true,
		`var s request.Store`:            true,
		`var h request.History`:          true, // by the argument of a callback
		`var s p2.Replica`:               true,
		`func f(rq *request.Context) {}`: false,
		`func f(v fsm.ClusterView) {}`:   false,
		`var c fsm.Command`:              false, // Apply takes a machine, but gives none
	} {
		found := waysToWholeState(t, []*file{snippet{"httpapi/aapi/a.go", start + source}.file(t)}, imports)
		if len(found) > 0 != want {
			t.Errorf("%s: got %q, want a finding: %t", source, found, want)
		}
	}
}
