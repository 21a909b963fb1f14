package keyservice

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// Block is a seal block of a configuration.
type Block struct {
	Type    string
	Options map[string]string
	// Disabled marks the seal that a node is leaving. Its options take precedence over variables,
	// which may describe the next seal.
	Disabled bool
}

// resolve returns the options with the values of variables and references.
func (b Block) resolve(options []option, getenv func(string) string) (map[string]string, error) {
	resolved := map[string]string{}
	for _, o := range options {
		override, fallback := firstSet(o.overrides, getenv), firstSet(o.defaults, getenv)
		if b.Disabled {
			override, fallback = "", cmp.Or(override, fallback)
		}
		value, err := dereference(cmp.Or(override, b.Options[o.name], fallback), getenv)
		if len(value) != staticKeyLength || !strings.HasSuffix(o.name, "_key") { // a raw key may end with any byte
			value = strings.TrimRight(value, "\r\n")
		}
		switch {
		case err != nil:
			return nil, fmt.Errorf("%s: %w", o.name, err)
		case value != "":
			resolved[o.name] = value
		case o.required:
			return nil, fmt.Errorf("%s is required", o.name)
		}
	}
	return resolved, nil
}

// digestFiles returns a digest of the files and folders that resolved options name. It skips what it
// cannot read, because the client reports that.
func digestFiles(options []option, resolved map[string]string) string {
	digest := sha256.New()
	add := func(file string) {
		if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() {
			content, _ := os.ReadFile(file)
			fmt.Fprintf(digest, "%q %d %s", file, len(content), content)
		}
	}
	for _, o := range options {
		if path := resolved[o.name]; o.isPath && path != "" {
			_ = fs.WalkDir(os.DirFS(path), ".", func(name string, _ fs.DirEntry, _ error) error {
				add(filepath.Join(path, name)) // for a file, the only name is "."
				return nil
			})
		}
	}
	return string(digest.Sum(nil))
}

// firstSet returns the value of the first variable that has one.
func firstSet(names []string, getenv func(string) string) (value string) {
	for _, name := range names {
		value = cmp.Or(value, getenv(name))
	}
	return value
}

// dereference replaces env://NAME and file://PATH with their content. The prefix string:// escapes
// both.
func dereference(value string, getenv func(string) string) (string, error) {
	scheme, rest, found := strings.Cut(value, "://")
	switch {
	case found && scheme == "string":
		return rest, nil
	case found && scheme == "file":
		return readValue(rest)
	case found && scheme == "env":
		if value = strings.TrimSpace(getenv(rest)); value == "" {
			return "", fmt.Errorf("the variable %s is not set", rest)
		}
	}
	return value, nil
}

// readValue returns the text of a file without surrounding space. A file with the length of a key
// may be binary, and is returned unchanged, but for a line end after the key, unless it is a line of
// printable text.
func readValue(file string) (string, error) {
	b, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	text, err := textfile.Decode(b)
	text = strings.TrimSpace(text)
	binary := err != nil || strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' })
	if binary && len(b) >= staticKeyLength && slices.Contains([]string{"", "\n", "\r\n"}, string(b[staticKeyLength:])) {
		return string(b[:staticKeyLength]), nil
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	return text, nil
}
