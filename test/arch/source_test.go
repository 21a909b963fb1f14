package arch

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
)

// module is the import path that go.mod declares.
const module = "github.com/tokengrove/grove"

// file is one parsed Go file. Its path is relative to the root, with slashes.
type file struct {
	path  string
	ast   *ast.File
	text  []byte
	nodes []ast.Node // all nodes of ast, in preorder
}

// fset holds the positions of all parsed files.
var fset = token.NewFileSet()

// parse makes a file of Go source.
func parse(name string, text []byte) (*file, error) {
	parsed, err := parser.ParseFile(fset, name, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	return &file{path: name, ast: parsed, text: text, nodes: slices.Collect(ast.Preorder(parsed))}, nil
}

// dir is the package folder: "fsm/token".
func (f *file) dir() string { return path.Dir(f.path) }

// isTest reports whether only `go test` compiles the file.
func (f *file) isTest() bool { return strings.HasSuffix(f.path, "_test.go") }

// inMachine reports whether the file is compiled into the state machine.
func (f *file) inMachine() bool { return f.in("fsm") && !f.in(fsmTestLayer) && !f.isTest() }

// isDeterministic reports whether the file is part of the state machine or of its snapshots.
func (f *file) isDeterministic() bool { return f.inMachine() || f.in("snapshot") && !f.isTest() }

// in reports whether the file is in one of the folders or below it.
func (f *file) in(folders ...string) bool {
	for _, d := range folders {
		if strings.HasPrefix(f.path, d+"/") {
			return true
		}
	}
	return false
}

func (f *file) line(n ast.Node) int { return fset.Position(n.Pos()).Line }

// at formats a finding at n.
func (f *file) at(n ast.Node, format string, args ...any) string {
	return fmt.Sprintf("%s:%d: %s", f.path, f.line(n), fmt.Sprintf(format, args...))
}

// root is the folder of go.mod.
const root = "../.."

// texts reads every file of the repository, by path, except git data and build output.
var texts = sync.OnceValues(func() (map[string][]byte, error) {
	all, repository := map[string][]byte{}, os.DirFS(root)
	err := fs.WalkDir(repository, ".", func(rel string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (rel == ".git" || rel == "dist"):
			return fs.SkipDir
		// in a worktree .git is a file
		case !d.Type().IsRegular() || rel == ".git" || rel == "go.sum" || ignored(rel):
			return nil
		}
		all[rel], err = fs.ReadFile(repository, rel)
		return err
	})
	return all, err
})

// ignored reports whether .gitignore keeps the file out of version control.
func ignored(name string) bool {
	ext := path.Ext(name)
	return name == "grove" || ext == ".test" || ext == ".out" || ext == ".prof"
}

// sources parses every Go file of the repository, in the order of paths.
var sources = sync.OnceValues(func() ([]*file, error) {
	all, err := texts()
	if err != nil {
		return nil, err
	}
	var files []*file
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if path.Ext(name) != ".go" {
			continue
		}
		f, err := parse(name, all[name])
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	return files, nil
})

func load(t *testing.T) []*file {
	t.Helper()
	files, err := sources()
	if err != nil {
		t.Fatal(err)
	}
	if len(files) < 20 {
		t.Fatalf("%d Go files found: the walk is broken", len(files))
	}
	return files
}

// containsAny is a cheap filter in front of a regular expression, which is slow under
// the race detector.
func containsAny(text string, parts ...string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
}
