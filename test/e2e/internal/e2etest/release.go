package e2etest

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/sample"
)

// ReleaseFolder returns the folder with the files of an earlier release, whose manual then replaces that of the
// working tree. scripts/upgrade sets it, and names it by the release's commit. It is empty in all other runs.
func ReleaseFolder() string { return os.Getenv("GROVE_RELEASE_FILES") }

func manualRoot() string { return cmp.Or(ReleaseFolder(), repositoryRoot()) }

// ReadManual returns a file of the manual, such as "docs/search.md". It skips the test if the manual is that of
// an earlier release, which lacks the file.
func ReadManual(t *testing.T, name string) string {
	t.Helper()
	file := filepath.Join(manualRoot(), name)
	if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) && ReleaseFolder() != "" {
		t.Skipf("the release has no %s", name)
	}
	return cmdtest.ReadFile(t, file)
}

// SampleGuides returns all guides of the working tree, but only a third of an earlier release's if test/sample
// asks for a part. Guides whose commands have changed come first, because the others also run as today's guides.
func SampleGuides(names []string) []string {
	if ReleaseFolder() == "" {
		return names
	}
	var changed, others []string
	for _, name := range names {
		released := shellBlocks(ReleaseFolder(), name)
		if len(released) > 0 && !slices.Equal(released, shellBlocks(repositoryRoot(), name)) {
			changed = append(changed, name)
		} else {
			others = append(others, name)
		}
	}
	return slices.Concat(changed, others)[:sample.Size(len(names), 3)]
}

// LostGuide reports whether a page of the earlier release has commands, but the same page of the working tree has
// none. No test would run those commands.
func LostGuide(name string) bool {
	return len(shellBlocks(ReleaseFolder(), name)) > 0 && len(shellBlocks(repositoryRoot(), name)) == 0
}

func shellBlocks(root, name string) []string {
	text, _ := os.ReadFile(filepath.Join(root, name)) // a missing page has no blocks
	return shellBlock.FindAllString(string(text), -1)
}
