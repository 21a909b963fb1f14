package render

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/hashicorp/consul-template/renderer"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
)

// WriteFile replaces a file atomically, unless it has that content already. A device such as
// /dev/null or /dev/stdout is written in place.
func WriteFile(f config.File, content []byte) (changed bool, err error) {
	if isDevice(f.Path) {
		device, err := os.OpenFile(f.Path, os.O_WRONLY|os.O_APPEND, 0)
		if err != nil {
			return false, err
		}
		_, err = device.Write(content)
		return true, errors.Join(err, device.Close())
	}
	result, err := renderer.Render(&renderer.RenderInput{
		Path: f.Path, Contents: content, Perms: f.Mode, User: f.User, Group: f.Group,
		CreateDestDirs: f.CreateDirs, Backup: f.Backup,
	})
	if err != nil {
		return false, fmt.Errorf("%s: %w", f.Path, err)
	}
	if info, err := os.Stat(f.Path); err == nil && f.Mode != 0 && info.Mode().Perm() != f.Mode {
		_ = os.Chmod(f.Path, f.Mode) // fails for an unchanged file of another user, which is still correct
	}
	return result.DidRender, nil
}

func isDevice(path string) bool {
	info, err := os.Stat(path)
	return err == nil && (info.Mode()&os.ModeDevice != 0 || strings.HasPrefix(path, "/dev/std") ||
		strings.HasPrefix(path, "/dev/fd/") || strings.HasPrefix(path, "/proc/"))
}

// output is the future content of a file.
type output struct {
	config.File
	content  []byte
	appends  bool
	commands []*config.Command
}

// addOutput joins the outputs for one path, so that each file is replaced once.
func addOutput(outputs []output, next output) []output {
	i := slices.IndexFunc(outputs, func(o output) bool { return o.Path == next.Path })
	if i < 0 {
		return append(outputs, next)
	}
	if next.appends || isDevice(next.Path) {
		next.content, next.appends = slices.Concat(outputs[i].content, next.content), outputs[i].appends
	}
	next.commands = slices.Concat(outputs[i].commands, next.commands)
	outputs[i] = next
	return outputs
}

func (o output) write() (changed bool, err error) {
	if o.appends && !isDevice(o.Path) {
		existing, err := os.ReadFile(o.Path)
		if err != nil && !errors.Is(err, os.ErrNotExist) || bytes.HasSuffix(existing, o.content) {
			return false, err
		}
		o.content = append(existing, o.content...)
	}
	return WriteFile(o.File, o.content)
}
