package planted

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
)

// listedPackage is an entry of `go list -json`.
type listedPackage struct {
	ImportPath, Export, Dir string
	GoFiles                 []string
	DepOnly                 bool
}

// TypeCheck returns the compile errors of the edited packages. It checks each against the unedited others,
// which the build cache has. A build with the overlay would compile the whole product again.
func (o *Overlay) TypeCheck() error {
	packages, err := o.listPackages()
	if err != nil {
		return err
	}
	files := token.NewFileSet()
	config := types.Config{Importer: importer.ForCompiler(files, "gc", func(name string) (io.ReadCloser, error) {
		return os.Open(packages[name].Export)
	})}
	var errs []error
	for _, p := range packages {
		if !p.DepOnly {
			errs = append(errs, o.typeCheckPackage(&config, files, p))
		}
	}
	return errors.Join(errs...)
}

// listPackages returns the edited packages and their dependencies, by import path.
func (o *Overlay) listPackages() (map[string]listedPackage, error) {
	args := []string{"list", "-deps", "-export", "-json=ImportPath,Export,Dir,GoFiles,DepOnly"}
	for name := range o.sources {
		args = append(args, "./"+path.Dir(name))
	}
	cmd := exec.Command("go", args...)
	cmd.Dir, cmd.Env, cmd.Stderr = o.root, append(os.Environ(), "CGO_ENABLED=0"), os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	packages := map[string]listedPackage{}
	for list := json.NewDecoder(bytes.NewReader(out)); list.More(); {
		var p listedPackage
		if err := list.Decode(&p); err != nil {
			return nil, err
		}
		packages[p.ImportPath] = p
	}
	return packages, nil
}

func (o *Overlay) typeCheckPackage(config *types.Config, files *token.FileSet, p listedPackage) error {
	var parsed []*ast.File
	for _, name := range slices.Concat(p.GoFiles, []string{switchFile}) {
		name = filepath.Join(p.Dir, name)
		relative, err := filepath.Rel(o.root, name)
		text := []byte(o.sources[filepath.ToSlash(relative)])
		if err == nil && len(text) == 0 {
			text, err = os.ReadFile(name)
		}
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(files, name, text, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		parsed = append(parsed, file)
	}
	_, err := config.Check(p.ImportPath, files, parsed, nil)
	return err
}
