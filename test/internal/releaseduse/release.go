package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
)

// release holds the declarations of some packages and of all that they import.
type release struct {
	module   string
	promised []*types.Package
	packages map[string]*types.Package // by import path
}

// loadRelease reads the packages of the module in dir. It compiles nothing and skips function bodies.
func loadRelease(dir string, patterns ...string) (*release, error) {
	const fields = "-json=Dir,ImportPath,GoFiles,DepOnly,Module"
	list := exec.Command("go", append([]string{"list", "-C", dir, "-deps", fields}, patterns...)...)
	list.Env, list.Stderr = append(os.Environ(), "CGO_ENABLED=0"), os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("listing the packages in %s: %w", dir, err)
	}
	r := &release{packages: map[string]*types.Package{"unsafe": types.Unsafe}}
	positions := token.NewFileSet()
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); { // each package follows its imports
		var p struct {
			Dir, ImportPath string
			GoFiles         []string
			DepOnly         bool
			Module          struct{ Path string }
		}
		if err := d.Decode(&p); err != nil {
			return nil, err
		}
		if p.ImportPath == "unsafe" {
			continue
		}
		files := make([]*ast.File, len(p.GoFiles))
		for i, name := range p.GoFiles {
			files[i], err = parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				return nil, err
			}
		}
		checker := types.Config{Importer: r, IgnoreFuncBodies: true}
		if r.packages[p.ImportPath], err = checker.Check(p.ImportPath, positions, files, nil); err != nil {
			return nil, err
		}
		if !p.DepOnly {
			r.module, r.promised = p.Module.Path, append(r.promised, r.packages[p.ImportPath])
		}
	}
	return r, nil
}

// Import returns a loaded package. The standard library has its own copies of some libraries.
func (r *release) Import(path string) (*types.Package, error) {
	return cmp.Or(r.packages[path], r.packages["vendor/"+path]), nil
}

// exported returns the exported names of the promised packages.
func (r *release) exported() (objects []types.Object) {
	for _, p := range r.promised {
		for _, name := range p.Scope().Names() {
			if token.IsExported(name) {
				objects = append(objects, p.Scope().Lookup(name))
			}
		}
	}
	return objects
}
