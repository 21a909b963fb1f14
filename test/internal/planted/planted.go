// Package planted compiles known bugs into the product, to show that a test finds them.
//
// Contract: the repository is never changed. The edited sources enter one build through the flag
// -overlay, and an environment variable activates one bug when the program starts.
package planted

import (
	"encoding/json"
	"fmt"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
)

// Variable is the environment variable that names the active bug. No bug is active if it is empty.
const Variable = "GROVE_PLANTED_BUG"

const switchFile = "planted_bug.go"

// switchSource is the file that the overlay adds to each edited package.
const switchSource = `package %s

import "os"

var plantedBug = os.Getenv(%q)
`

// Overlay holds edited sources.
type Overlay struct {
	root    string
	sources map[string]string // by their paths below root
}

// NewOverlay returns an empty overlay of the repository that has the working directory.
func NewOverlay() (*Overlay, error) {
	gomod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return nil, fmt.Errorf("looking for the root of the repository: %w", err)
	}
	return &Overlay{root: filepath.Dir(strings.TrimSpace(string(gomod))), sources: map[string]string{}}, nil
}

// Edit replaces text that occurs exactly once in a file of the repository. In the replacement,
// PLANTED is a condition that holds if the bug is active. Otherwise the replacement must behave like
// the old text, because one build contains the edits of all bugs.
func (o *Overlay) Edit(bug, file, old, replacement string) error {
	if o.sources[file] == "" {
		if err := o.addSource(file); err != nil {
			return fmt.Errorf("%s: %w", bug, err)
		}
	}
	if n := strings.Count(o.sources[file], old); n != 1 {
		return fmt.Errorf("%s: %s contains %d times, not once: %q", bug, file, n, old)
	}
	guarded := strings.ReplaceAll(replacement, "PLANTED", fmt.Sprintf("(plantedBug == %q)", bug))
	if guarded == replacement {
		return fmt.Errorf("%s: the edit of %s does not test PLANTED, so it would affect all runs", bug, file)
	}
	o.sources[file] = strings.Replace(o.sources[file], old, guarded, 1)
	return nil
}

// addSource adds a file of the repository, and the switch of its package.
func (o *Overlay) addSource(name string) error {
	text, err := os.ReadFile(filepath.Join(o.root, filepath.FromSlash(name)))
	if err != nil {
		return err
	}
	parsed, err := parser.ParseFile(token.NewFileSet(), name, text, parser.PackageClauseOnly)
	if err != nil {
		return err
	}
	o.sources[name] = string(text)
	o.sources[path.Join(path.Dir(name), switchFile)] = fmt.Sprintf(switchSource, parsed.Name.Name, Variable)
	return nil
}

// Write writes the sources to dir, and returns the file for the flag -overlay.
func (o *Overlay) Write(dir string) (string, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	replace := map[string]string{}
	for name, text := range o.sources {
		changed := filepath.Join(dir, strings.ReplaceAll(name, "/", "_"))
		if err := os.WriteFile(changed, []byte(text), 0o600); err != nil {
			return "", err
		}
		replace[filepath.Join(o.root, filepath.FromSlash(name))] = changed
	}
	list, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "overlay.json")
	return file, os.WriteFile(file, list, 0o600)
}
