package render

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/hashicorp/consul-template/renderer"
	"github.com/hashicorp/consul-template/template"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/textfile"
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
	if _, err := os.Stat(f.Path); f.Mode == 0 && errors.Is(err, os.ErrNotExist) {
		f.Mode = defaultMode(f.Path)
	}
	result, err := renderer.Render(&renderer.RenderInput{
		Path: f.Path, Contents: content, Perms: f.Mode, User: f.User, Group: f.Group,
		CreateDestDirs: f.CreateDirs, Backup: f.Backup,
	})
	if f.Mode == config.NoPermissions && errors.Is(err, os.ErrPermission) { // the agent cannot compare it
		return true, CreateFile(f, content)
	}
	if err != nil {
		return false, fmt.Errorf("%s: %w", f.Path, err)
	}
	if info, err := os.Stat(f.Path); err == nil && f.Mode != 0 && info.Mode().Perm() != f.Mode.Perm() {
		_ = os.Chmod(f.Path, f.Mode) // fails for an unchanged file of another user, which is still correct
	}
	return result.DidRender, nil
}

// injectorFolder is the volume that Vault's injector shares between the agent and the other containers
// of a pod. They run as different users, and nobody else sees the volume.
const injectorFolder = "/vault/secrets/"

// defaultMode returns the mode of a new file whose template has no perms.
func defaultMode(path string) os.FileMode {
	if absolute, _ := filepath.Abs(path); strings.HasPrefix(absolute, injectorFolder) {
		return 0o644
	}
	return 0o640
}

// CreateFile puts a new file in place atomically. It inherits nothing from an earlier file: it belongs to
// the agent's user unless f names another, and its mode obeys the umask. A device is written in place.
func CreateFile(f config.File, content []byte) error {
	if isDevice(f.Path) {
		_, err := WriteFile(f, content)
		return err
	}
	uid, gid, err := config.LookupOwner(f.User, f.Group)
	if err == nil && f.CreateDirs {
		err = os.MkdirAll(filepath.Dir(f.Path), 0o755)
	}
	if err == nil {
		err = renameNewFile(f, uid, gid, content)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", f.Path, err)
	}
	return nil
}

func renameNewFile(f config.File, uid, gid int, content []byte) error {
	temporary := filepath.Join(filepath.Dir(f.Path), ".tmp."+rand.Text())
	file, err := os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, f.Mode.Perm())
	if err != nil {
		return err
	}
	defer os.Remove(temporary)
	if uid != -1 || gid != -1 {
		err = file.Chown(uid, gid)
	}
	if err == nil {
		_, err = file.Write(content)
	}
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	return os.Rename(temporary, f.Path)
}

// readSource reads a template, and converts UTF-16 to UTF-8. The bytes of all other encodings reach the
// destination unchanged.
func readSource(path string) ([]byte, error) {
	content, err := os.ReadFile(path)
	if bytes.HasPrefix(content, []byte{0xff, 0xfe}) || bytes.HasPrefix(content, []byte{0xfe, 0xff}) {
		var text string
		text, err = textfile.Decode(content)
		content = []byte(text)
	}
	if bytes.Contains(content, []byte("{\x00{")) || bytes.Contains(content, []byte("{\x00\x00\x00{")) {
		return nil, fmt.Errorf("%w: %s is UTF-32, or UTF-16 without a byte order mark: save it as UTF-8", errSyntax, path)
	}
	return content, err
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

	mayOverwrite bool // in place, if the file cannot be replaced
}

func indexOfOutput(outputs []output, path string) int {
	absolute := func(path string) string {
		if abs, err := filepath.Abs(path); err == nil {
			return abs
		}
		return path
	}
	return slices.IndexFunc(outputs, func(o output) bool { return absolute(o.Path) == absolute(path) })
}

// addOutput joins the outputs for one path, so that each file is replaced once.
func addOutput(outputs []output, next output) []output {
	i := indexOfOutput(outputs, next.Path)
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

// wholeContent includes the text that an output appends to. A repeated pass appends nothing.
func (o output) wholeContent() ([]byte, error) {
	if !o.appends || isDevice(o.Path) {
		return o.content, nil
	}
	existing, err := os.ReadFile(o.Path)
	if errors.Is(err, os.ErrNotExist) {
		return o.content, nil
	}
	if err != nil || bytes.HasSuffix(existing, o.content) {
		return existing, err
	}
	return append(existing, o.content...), nil
}

func (o output) write() (changed bool, err error) {
	content, err := o.wholeContent()
	if err != nil {
		return false, err
	}
	changed, err = WriteFile(o.File, content)
	if o.mayOverwrite && (errors.Is(err, os.ErrPermission) || errors.Is(err, syscall.EBUSY) || errors.Is(err, syscall.EROFS)) {
		return true, overwrite(o.File, content) // a mounted file, or one in a folder that is not writable
	}
	return changed, err
}

// overwrite writes a file in place with consul-template's own writeToFile, which is not exported.
func overwrite(f config.File, content []byte) error {
	call, err := template.NewTemplate(&template.NewTemplateInput{
		Contents:   fmt.Sprintf(`{{ writeToFile %q %q %q "%o" content }}`, f.Path, f.User, f.Group, f.Mode.Perm()),
		ExtFuncMap: map[string]any{"content": func() string { return string(content) }},
	})
	if err == nil {
		_, err = call.Execute(nil)
	}
	return err
}

// resolveLinks returns the file that opening path would write, also if that file does not exist yet.
func resolveLinks(path string) string {
	const maxLinks = 40 // as in Linux
	for range maxLinks {
		target, err := os.Readlink(path)
		if err != nil || isDevice(path) {
			break
		}
		if !filepath.IsAbs(target) {
			folder, err := filepath.EvalSymlinks(filepath.Dir(path))
			if err != nil {
				break
			}
			target = filepath.Join(folder, target)
		}
		path = target
	}
	return path
}
