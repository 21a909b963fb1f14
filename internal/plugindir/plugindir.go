// Package plugindir tells whether a path leads into the plugin directory. A token that may choose the path of an
// audit device or a backup could otherwise change a program there, and register it.
//
// Contract: the checks compare the identities of folders, so links and bind mounts do not evade them. A new
// setting that fails them is refused. An existing one keeps working, and the node starts no plugin instead, so
// that the option plugin_directory never stops an audit device or a backup.
package plugindir

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/tokengrove/grove/internal/detach"
)

// Dir is the absolute path of the plugin directory. The empty Dir refuses nothing, and touches no file.
type Dir string

// checkTimeout bounds CheckSetting, because a path may lead to a file system that hangs.
const checkTimeout = 5 * time.Second

// CheckSetting refuses a new setting whose path the directory contains, or cannot be compared in time.
func (d Dir) CheckSetting(ctx context.Context, path string) error {
	if d == "" {
		return nil
	}
	place := new(detach.Detacher).At(fmt.Sprintf("%q or plugin_directory", path))
	return place.Do(ctx, checkTimeout, func(context.Context) error {
		if d.Contains(path) {
			return fmt.Errorf("%q is in plugin_directory, %q: choose another folder", path, string(d))
		}
		return nil
	})
}

// Contains reports whether a write to path would arrive in the directory or below it. Neither needs to exist.
// It blocks while their file systems hang.
func (d Dir) Contains(path string) bool {
	if d == "" {
		return false
	}
	dir := resolve(string(d))
	for at := resolve(path); at != dir && !sameFile(at, dir); at = filepath.Dir(at) {
		if at == filepath.Dir(at) {
			return false
		}
	}
	return true
}

func sameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// maxLinks is the number of links after which Linux gives up, so that nothing can be written.
const maxLinks = 40

// resolve returns the absolute path at which a write to path would arrive. It also follows dangling links, and
// takes missing folders as ones that the writer creates.
func resolve(path string) string {
	if !filepath.IsAbs(path) {
		wd, _ := os.Getwd() // without one, a relative path leads nowhere
		path = wd + string(filepath.Separator) + path
	}
	links := 0
	return follow(path, &links)
}

// follow avoids filepath.Clean on unresolved paths, because "link/.." is the parent of the link's target.
func follow(path string, links *int) string {
	for len(path) > 1 && os.IsPathSeparator(path[len(path)-1]) {
		path = path[:len(path)-1]
	}
	parent, name := filepath.Split(path)
	if name == "" || parent == "" {
		return path
	}
	parent = follow(parent, links)
	path = filepath.Join(parent, name)
	target, err := os.Readlink(path)
	if err != nil || *links >= maxLinks {
		return path
	}
	if *links++; !filepath.IsAbs(target) {
		target = parent + string(filepath.Separator) + target
	}
	return follow(target, links)
}
