package audit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// Permissions restricts the devices that can be enabled through the API. Devices that are already
// enabled are not checked again. A nil *Permissions allows everything.
type Permissions struct {
	// Directory is the tree in which audit files are allowed. If it is empty, no files are allowed.
	Directory string
	// FurtherDirectories are allowed like Directory.
	FurtherDirectories []string
	// DataDir is the node's data directory, in which audit files are never allowed.
	DataDir string
	// Raw permits the option log_raw, Prefix the option prefix.
	Raw, Prefix bool
}

// check returns an error if the options are not permitted.
func (p *Permissions) check(o *options) error {
	switch {
	case p == nil:
		return nil
	case o.raw && !p.Raw:
		return errors.New(`option "log_raw" writes tokens in clear: ` +
			`it needs allow_audit_log_raw = true in the configuration of the nodes`)
	case o.prefix != "" && !p.Prefix:
		return errors.New(`option "prefix" needs allow_audit_log_prefixing = true in the configuration of the nodes`)
	}
	f, ok := o.sink.(*file)
	if !ok {
		return nil
	}
	path, err := resolve(f.path)
	if err != nil {
		return err
	}
	if err := p.checkDirectory(f.path, path); err != nil {
		return err
	}
	if in, err := contains(p.DataDir, path); err != nil || in {
		return errors.Join(err,
			fmt.Errorf("file_path %q is in the data directory, where no audit device may write", f.path))
	}
	return nil
}

// checkDirectory refuses a file outside of the allowed trees. path is the resolved form of name.
func (p *Permissions) checkDirectory(name, path string) error {
	allowed := append([]string{p.Directory}, p.FurtherDirectories...)
	var failure error
	for _, dir := range allowed {
		in, err := contains(dir, path)
		if in {
			return nil
		}
		failure = errors.Join(failure, err)
	}
	return errors.Join(failure, fmt.Errorf("file_path %q is not in audit_directory, %q: choose a file there, "+
		"or change audit_directory in the configuration of the nodes", name, strings.Join(allowed, ", ")))
}

// contains reports whether a resolved path is below dir.
func contains(dir, path string) (bool, error) {
	if dir == "" {
		return false, nil
	}
	dir, err := resolve(dir)
	if err != nil {
		return false, err
	}
	return strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/"), nil
}

// resolve makes path absolute and resolves symbolic links. The file and its parent directories need
// not exist.
func resolve(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	for above, rest := path, ""; ; above, rest = filepath.Dir(above), filepath.Join(filepath.Base(above), rest) {
		real, err := filepath.EvalSymlinks(above)
		if err == nil {
			return filepath.Join(real, rest), nil
		}
		// If Lstat succeeds here, the path is a dangling link.
		if _, statErr := os.Lstat(above); !errors.Is(err, fs.ErrNotExist) || statErr == nil {
			return "", err
		}
	}
}
