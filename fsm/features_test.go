package fsm_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/fsmtest"
)

// A command that no feature lists compiles, but no node can decode it.
func TestEveryCommandIsRegistered(t *testing.T) {
	kindMethod := regexp.MustCompile(`(?m)^func \((?:\w+ )?\*?(\w+)\) Kind\(\) (?:core\.)?Kind\b`)
	declared := map[string]bool{}
	err := filepath.WalkDir("internal", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.Contains(path, "fsmtest") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, match := range kindMethod.FindAllSubmatch(source, -1) {
			declared[fmt.Sprintf("*%s.%s", filepath.Base(filepath.Dir(path)), match[1])] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range fsmtest.Kinds() {
		name := fmt.Sprintf("%T", fsmtest.Registry.NewCommand(kind))
		if !declared[name] {
			t.Errorf("%s is registered, but the test has not found its method Kind", name)
		}
		delete(declared, name)
	}
	for name := range declared {
		t.Errorf("%s is not among the commands of a listed feature", name)
	}
}
