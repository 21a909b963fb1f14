package operator

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// listing has the files and folders below a directory, by their relative paths.
type listing map[string]fs.FileInfo

func (r *run) list(dir string) listing {
	all := listing{}
	r.must(filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // a running node has deleted it
			return nil
		}
		if path != dir && err == nil {
			all[strings.TrimPrefix(path, dir+"/")] = info
		}
		return err
	}))
	return all
}

func (l listing) paths() []string { return slices.Sorted(maps.Keys(l)) }

// changes returns the paths that were made, deleted, replaced or written to since an earlier listing.
func (l listing) changes(earlier listing) (changed []string) {
	for path, old := range earlier {
		if now := l[path]; now == nil || !os.SameFile(old, now) || !now.ModTime().Equal(old.ModTime()) {
			changed = append(changed, path)
		}
	}
	for path := range l {
		if earlier[path] == nil {
			changed = append(changed, path)
		}
	}
	slices.Sort(changed)
	return changed
}

// isWithin reports whether path is the folder or lies below it.
func isWithin(path, folder string) bool { return strings.HasPrefix(path+"/", folder+"/") }

// dispensable matches the paths that a node may delete at its start: unfinished files, and those that it has set aside.
var dispensable = regexp.MustCompile(`\.(tmp|spare|rewrit)|^set-aside`)

// ownFiles returns the paths that a stopped node has made and needs.
func (r *run) ownFiles(m *machine) []string {
	return slices.DeleteFunc(r.list(m.Data()).paths(), func(path string) bool {
		return dispensable.MatchString(path) ||
			slices.ContainsFunc(m.foreignFiles, func(foreign string) bool { return isWithin(foreign, path) })
	})
}

// foreignContent is the content of every foreign file.
const foreignContent = "Grove has not made this file.\n"

// checkForeignFiles checks that the members have left all foreign files as they were.
func (r *run) checkForeignFiles() {
	for _, m := range r.living() {
		for _, path := range m.foreignFiles {
			content, err := os.ReadFile(filepath.Join(m.Data(), path))
			if err == nil && string(content) != foreignContent {
				err = fmt.Errorf("%s has other content", path)
			}
			if err != nil {
				r.failf("%s has destroyed a file that it has not made: %v", m, err)
			}
		}
	}
}
