package audit

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	table "github.com/tokengrove/grove/fsm/audit"
)

// Probe enforces Permissions. A refusal names the relevant setting and creates no files.
func TestPermissions(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	logs, data := filepath.Join(root, "logs"), filepath.Join(root, "logs", "data")
	for _, dir := range []string{logs, data, filepath.Join(root, "home")} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for link, to := range map[string]string{"link": filepath.Join(root, "home"), "dangling": filepath.Join(root, "home", "new")} {
		if err := os.Symlink(to, filepath.Join(logs, link)); err != nil {
			t.Fatal(err)
		}
	}
	file := func(path string, options ...string) table.Device { return fileAt("f/", path, options...) }
	strict := &Permissions{Directory: logs, DataDir: data}
	for _, tc := range []struct {
		name string
		by   *Permissions
		d    table.Device
		want string // "": permitted
	}{
		{"a file in the folder", strict, file(filepath.Join(logs, "audit.log")), ""},
		{"a file below it, in a folder that is not there", strict, file(filepath.Join(logs, "a", "b", "audit.log")), ""},
		{"standard output", strict, file("stdout"), ""},
		{"nothing", strict, file("discard"), ""},
		{"a file elsewhere", strict, file(filepath.Join(root, "home", "authorized_keys")), "audit_directory"},
		{"a folder whose name begins the same", strict, file(logs + "2/audit.log"), "audit_directory"},
		{"out of the folder", strict, file(logs + "/../home/x"), "audit_directory"},
		{"the folder itself", strict, file(logs), "audit_directory"},
		{"through a link", strict, file(filepath.Join(logs, "link", "x")), "audit_directory"},
		{"through a link to nothing", strict, file(filepath.Join(logs, "dangling")), "no such file"},
		{"the data directory", strict, file(filepath.Join(data, "grove.json")), "data directory"},
		{"no folder", &Permissions{}, file(filepath.Join(logs, "audit.log")), "audit_directory"},
		{"any folder", &Permissions{Directory: "/"}, file(filepath.Join(root, "home", "x")), ""},
		{"tokens in clear", strict, file("discard", "log_raw", "true"), "allow_audit_log_raw"},
		{"a prefix", strict, file("discard", "prefix", "ssh-ed25519 "), "allow_audit_log_prefixing"},
		{"both, permitted", &Permissions{Raw: true, Prefix: true}, file("discard", "log_raw", "true", "prefix", "@cee: "), ""},
		{"everything", nil, file(filepath.Join(root, "home", "y"), "log_raw", "true", "prefix", "x"), ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			before := names(t, root)
			err := New(Config{Permissions: tc.by}).Probe(tc.d, "r")
			switch {
			case tc.want == "" && err != nil:
				t.Errorf("refused: %v", err)
			case tc.want != "" && (err == nil || !strings.Contains(err.Error(), tc.want)):
				t.Errorf("got %v, want a refusal with %q", err, tc.want)
			case tc.want != "" && names(t, root) != before:
				t.Errorf("refused, and files were made: %s, before %s", names(t, root), before)
			}
		})
	}
}

// Permissions do not apply to devices that are already enabled.
func TestPermissionsIgnoreEnabledDevices(t *testing.T) {
	t.Parallel()
	f := tempFile(t)
	mustWrite(t, newBroker(t, Config{Permissions: &Permissions{}}, fileAt("f/", f, "prefix", "@cee: ")), sample("request"))
	if b := read(t, f); !strings.HasPrefix(string(b), "@cee: {") {
		t.Errorf("got %q", b)
	}
}

func names(t *testing.T, root string) (all string) {
	t.Helper()
	err := filepath.WalkDir(root, func(path string, _ os.DirEntry, err error) error {
		all += path + "\n"
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}
