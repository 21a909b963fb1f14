package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"

	"github.com/tokengrove/grove/test/grovetest"
)

// bugVariable is the environment variable that names the active bug of a planted server. No bug is
// active if the variable is empty.
const bugVariable = "GROVE_PLANTED_BUG"

// switchSource is the file that the overlay adds to each edited package.
const switchSource = `package %s

import "os"

var plantedBug = os.Getenv(%q)
`

// plantedServer returns the path of a server that contains all planted bugs. It builds the server
// into dir unless the options name a binary.
func plantedServer(o options, dir string) (string, error) {
	if o.binary != "" {
		code, err := os.ReadFile(o.binary)
		if err == nil && !bytes.Contains(code, []byte(bugVariable)) {
			err = fmt.Errorf("-binary=%s has no planted bugs; -planted -out=DIR leaves such a server in DIR", o.binary)
		}
		return o.binary, err
	}
	file, err := writeOverlay(filepath.Join(dir, "overlay"), bugs)
	if err != nil {
		return "", err
	}
	return grovetest.Build(dir, "-overlay", file)
}

// writeOverlay writes the sources with the bugs to dir. It returns the file for `go build -overlay`,
// which compiles them instead of the originals.
func writeOverlay(dir string, bugs []bug) (string, error) {
	gomod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("looking for the root of the repository: %w", err)
	}
	root := filepath.Dir(strings.TrimSpace(string(gomod)))
	sources, err := plantedSources(root, bugs)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	replace := map[string]string{}
	for name, text := range sources {
		changed := filepath.Join(dir, strings.ReplaceAll(name, "/", "_"))
		if err := os.WriteFile(changed, []byte(text), 0o600); err != nil {
			return "", err
		}
		replace[filepath.Join(root, filepath.FromSlash(name))] = changed
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "overlay.json")
	return file, os.WriteFile(file, list, 0o600)
}

// plantedSources returns the edited files and the switch of each edited package, by their paths
// below root.
func plantedSources(root string, bugs []bug) (map[string]string, error) {
	sources := map[string]string{}
	for _, b := range bugs {
		for _, e := range b.edits {
			if sources[e.file] == "" {
				if err := addSource(sources, root, e.file); err != nil {
					return nil, fmt.Errorf("%s: %w", b.name, err)
				}
			}
			if n := strings.Count(sources[e.file], e.old); n != 1 {
				return nil, fmt.Errorf("%s: %s contains %d times, not once: %q", b.name, e.file, n, e.old)
			}
			guarded := strings.ReplaceAll(e.new, "PLANTED", fmt.Sprintf("(plantedBug == %q)", b.name))
			if guarded == e.new {
				return nil, fmt.Errorf("%s: the edit of %s does not test PLANTED, so it would affect all runs", b.name, e.file)
			}
			sources[e.file] = strings.Replace(sources[e.file], e.old, guarded, 1)
		}
	}
	return sources, nil
}

// addSource adds a file of the repository, and the switch of its package, to sources.
func addSource(sources map[string]string, root, name string) error {
	text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(name)))
	if err != nil {
		return err
	}
	parsed, err := parser.ParseFile(token.NewFileSet(), name, text, parser.PackageClauseOnly)
	if err != nil {
		return err
	}
	sources[name] = string(text)
	sources[path.Join(path.Dir(name), "planted_bug.go")] = fmt.Sprintf(switchSource, parsed.Name.Name, bugVariable)
	return nil
}
