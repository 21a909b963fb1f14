// Package plugindir keeps the files that Grove writes out of the plugin directory. Otherwise a token that may
// choose the path of an audit device or a backup could place a program there, and register it.
//
// Contract: the checks compare the identities of folders, so links and bind mounts do not evade them. A new
// setting may point nowhere into the directory. A setting from before the option plugin_directory is stopped only
// if it writes directly into it, where plugins lie. Its subfolders keep working, so that an upgrade stops no
// audit device without need.
package plugindir

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/tokengrove/grove/internal/detach"
)

// Dir is the absolute path of the plugin directory. The empty Dir refuses nothing, and touches no file.
type Dir string

// checkTimeout bounds CheckSetting, because a path may lead to a file system that hangs.
const checkTimeout = 5 * time.Second

// CheckSetting refuses a new setting whose path is the directory or lies below it. The path need not exist.
func (d Dir) CheckSetting(ctx context.Context, path string) error {
	if d == "" {
		return nil
	}
	id := d.identify()
	if id == (identity{}) {
		return fmt.Errorf("%q cannot be compared with plugin_directory, which does not answer", path)
	}
	return new(detach.Detacher).At(path).Do(ctx, checkTimeout, func(context.Context) error {
		for at := resolve(path); ; at = filepath.Dir(at) {
			if id.is(at) {
				return d.refusal(path)
			}
			if at == filepath.Dir(at) {
				return nil
			}
		}
	})
}

// CheckFolder refuses to write into folder if that is the directory.
func (d Dir) CheckFolder(folder string) error {
	if d != "" && d.identify().is(resolve(folder)) {
		return d.refusal(folder)
	}
	return nil
}

// CheckFile refuses to write a file that is, or would be created, directly in the directory.
func (d Dir) CheckFile(file string) error {
	if d != "" && d.identify().is(filepath.Dir(resolve(file))) {
		return d.refusal(file)
	}
	return nil
}

func (d Dir) refusal(path string) error {
	return fmt.Errorf("%q is in plugin_directory, %q, where Grove writes nothing: choose another folder", path, string(d))
}

// lookupTimeout bounds the look at the directory itself, which must not stall audit devices and backups elsewhere.
const lookupTimeout = 2 * time.Second

// lookups is shared by all checks, because it bounds the threads that the process loses to a hanging directory.
var lookups detach.Detacher

// identity describes the directory: by its file, or by its resolved path while it does not exist.
type identity struct {
	info fs.FileInfo
	path string
}

// identify returns the zero identity, which matches nothing, if the directory hangs. So would a write into it.
func (d Dir) identify() identity {
	id, _ := detach.Call(context.Background(), lookups.At(string(d)), lookupTimeout, func(context.Context) (identity, error) {
		if info, err := os.Stat(string(d)); err == nil {
			return identity{info: info}, nil
		}
		return identity{path: resolve(string(d))}, nil
	})
	return id
}

// is reports whether a resolved path is the directory.
func (id identity) is(path string) bool {
	if id.info == nil {
		return path == id.path
	}
	other, err := os.Stat(path)
	return err == nil && os.SameFile(id.info, other)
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
