package arch

import (
	"go/ast"
	"go/build"
	"go/importer"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

// importerOf reads the compiled type information of some packages, and of all that they import.
func importerOf(t *testing.T, packages ...string) types.Importer {
	t.Helper()
	cmd := exec.Command("go", append([]string{"list", "-export", "-deps", "-f={{.ImportPath}} {{.Export}}"}, packages...)...)
	cmd.Dir, cmd.Stderr = root, t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	exports := map[string]string{}
	for line := range strings.SplitSeq(string(out), "\n") {
		name, export, _ := strings.Cut(line, " ")
		exports[name] = export
	}
	return importer.ForCompiler(fset, "gc", func(name string) (io.ReadCloser, error) { return os.Open(exports[name]) })
}

func coreImporter(t *testing.T) types.Importer { return importerOf(t, "./fsm/...", "./snapshot") }

// builtPackages returns the selected files by their folders. It omits the files for other systems, which
// declare the same names.
func builtPackages(t *testing.T, selects func(*file) bool) map[string][]*file {
	t.Helper()
	packages := map[string][]*file{}
	for _, f := range load(t) {
		if !selects(f) {
			continue
		}
		built, err := build.Default.MatchFile(path.Join(root, f.dir()), path.Base(f.path))
		if err != nil {
			t.Fatal(err)
		}
		if built {
			packages[f.dir()] = append(packages[f.dir()], f)
		}
	}
	return packages
}

// checkTypes returns the types in the files of one package.
func checkTypes(t *testing.T, imports types.Importer, files []*file) *types.Info {
	t.Helper()
	info := &types.Info{
		Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{},
	}
	var asts []*ast.File
	for _, f := range files {
		asts = append(asts, f.ast)
	}
	if _, err := (&types.Config{Importer: imports}).Check(module+"/"+files[0].dir(), fset, asts, info); err != nil {
		t.Fatalf("checking types: %v", err)
	}
	return info
}

// typedFunc is the declaration of a function with its types.
type typedFunc struct {
	*types.Func
	decl *ast.FuncDecl
	file *file
	info *types.Info
}

// typedFunctions returns the functions in the files of one package, by their full names.
func typedFunctions(t *testing.T, imports types.Importer, files []*file) map[string]*typedFunc {
	t.Helper()
	info, functions := checkTypes(t, imports, files), map[string]*typedFunc{}
	for _, f := range files {
		for _, d := range f.ast.Decls {
			if d, ok := d.(*ast.FuncDecl); ok {
				fn := &typedFunc{info.Defs[d.Name].(*types.Func), d, f, info}
				functions[fn.FullName()] = fn
			}
		}
	}
	return functions
}

// callee returns the function of a call in fn, nil if it has no name. The operands start with the receiver.
func (fn *typedFunc) callee(call *ast.CallExpr) (callee *types.Func, operands []ast.Expr) {
	named := call.Fun
	if generic, ok := named.(*ast.IndexExpr); ok {
		named = generic.X
	}
	switch fun := named.(type) {
	case *ast.Ident:
		callee, _ = fn.info.Uses[fun].(*types.Func)
	case *ast.SelectorExpr:
		if callee, _ = fn.info.Uses[fun.Sel].(*types.Func); callee != nil && callee.Signature().Recv() != nil {
			operands = append(operands, fun.X)
		}
	}
	return callee, append(operands, call.Args...)
}

func isPointer(t types.Type) bool {
	_, ok := t.(*types.Pointer)
	return ok
}

func withoutPointer(t types.Type) types.Type {
	if p, ok := t.(*types.Pointer); ok {
		t = p.Elem()
	}
	return types.Unalias(t)
}

// fieldsOf returns the fields of a struct, or of a pointer to one.
func fieldsOf(t types.Type) []*types.Var {
	if s, ok := withoutPointer(t).Underlying().(*types.Struct); ok {
		return slices.Collect(s.Fields())
	}
	return nil
}

// qualifiedName returns the import path and the name of a named type or of a pointer to one, or "".
func qualifiedName(t types.Type) string {
	if named, ok := withoutPointer(t).(*types.Named); ok && named.Obj().Pkg() != nil {
		return named.Obj().Pkg().Path() + "." + named.Obj().Name()
	}
	return ""
}
