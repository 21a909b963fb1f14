package server

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// loadText loads a configuration of one file.
func loadText(t *testing.T, text string, vars map[string]string) (*config, []string, error) {
	t.Helper()
	return loadConfig([]string{cmdtest.WriteFiles(t, map[string]string{"x.hcl": text})}, cmdtest.Env(vars))
}

func TestDataDirectoryFollowsFromTheFolder(t *testing.T) {
	const refused = "refused"
	for _, c := range []struct{ storage, file, want string }{
		{"file", "setup.sh", "grove-data"},
		{"raft", "setup.sh", ""},
		{"raft", "grove-data/raft.db", "grove-data"}, // it was "file" before
		{"file", "raft.db", ""},                      // it was "raft" before
		{"file", "core/_keyring", refused},
		{"raft", "core/_keyring", refused},
		{"file", "vault.db", refused},
		{"raft", "vault.db", refused},
		{"raft", "vault.db raft.db", ""}, // a node of an earlier release lives there
	} {
		dir := t.TempDir()
		for name := range strings.FieldsSeq(c.file) {
			os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700)
			cmdtest.WriteFile(t, filepath.Join(dir, name), "")
		}
		got, _, err := loadText(t, cmdtest.PlainListener+fmt.Sprintf("storage %q { path = %q }", c.storage, dir), nil)
		if c.want == refused {
			if err == nil || !strings.Contains(err.Error(), "grove migrate") {
				t.Errorf("%+v: got %v, want the steps of a migration", c, err)
			}
		} else if err != nil || got.Storage.Path != filepath.Join(dir, c.want) {
			t.Errorf("%+v: got %+v, %v", c, got, err)
		}
	}
}

func TestNewNodeHasUnsealKeysUnlessItNamesASeal(t *testing.T) {
	static := `seal "static" { current_key_id = "a", current_key = "` + strings.Repeat("ab", 32) + `" }`
	for text, want := range map[string]bool{
		`storage "file" { path = "/x" }`:                                   true,
		`storage "inmem" {}`:                                               true,
		`storage "raft" { path = "/x" }`:                                   true,
		`storage "raft" { path = "/x" } seal "shamir" { disabled = true }`: false,
		`storage "inmem" {} seal "shamir" { disabled = true }`:             false,
		`storage "inmem" {} ` + static:                                     false,
	} {
		if c, _, err := loadText(t, cmdtest.PlainListener+text, nil); err != nil {
			t.Errorf("%s: %v", text, err)
		} else if got := c.Seal.wantsUnsealKeys(); got != want {
			t.Errorf("%s: got unseal keys %v, want %v", text, got, want)
		}
	}
}

func TestInmemStorageRemovesOnlyItsOwnFolder(t *testing.T) {
	named, tmp := cmdtest.WriteFiles(t, map[string]string{"kept": ""}), t.TempDir()
	vars := map[string]string{"VAULT_RAFT_PATH": named, "TMPDIR": tmp}
	c, _, err := loadText(t, cmdtest.PlainListener+fmt.Sprintf(`storage "inmem" { path = %q }`, named), vars)
	if err != nil {
		t.Fatal(err)
	}
	remove, err := c.Storage.createTemporaryDir(cmdtest.Env(vars))
	if err != nil || filepath.Dir(c.Storage.Path) != tmp {
		t.Fatalf("got %s, %v, want a folder in %s", c.Storage.Path, err, tmp)
	}
	remove()
	if left, _ := os.ReadDir(tmp); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
	cmdtest.ReadFile(t, filepath.Join(named, "kept"))
}

func TestMistakesThatVaultAcceptsAreWarnings(t *testing.T) {
	const inmem = cmdtest.PlainListener + "storage \"inmem\" {}\n"
	tolerant := map[string]string{"GROVE_IGNORE_UNKNOWN_OPTIONS": "true"}
	for _, c := range []struct {
		text, want string
		vars       map[string]string
	}{
		{inmem + "ui = false\nui = true", `option "ui" is set twice`, nil},
		{cmdtest.PlainListener + `storage "raft" { path = "/x", retain_logs = 5 }`, `"retain_logs" in storage "raft" has no`, nil},
		{cmdtest.PlainListener + `storage "file" { path = "/x", size = 5 }`, `unknown option "size" in storage "file"`, nil},
		{inmem + `cluster_addr = "127.0.0.1:8201"`, "cluster_addr = ", nil},
		{inmem + `cluster_addr = "https://0.0.0.0:8201"`, "names no host", nil},
		{inmem + `listener "tcp" { address = ":8201", tls_disable = 1 }`, "ports for a cluster are not free", nil},
		{inmem + `listener "tcp" { address = ":8300", tls_disable = 1, size = 5 }`, `unknown option "size"`, tolerant},
	} {
		if _, got, err := loadText(t, c.text, c.vars); err != nil || len(got) != 1 || !strings.Contains(got[0], c.want) {
			t.Errorf("%s: got %q, %v, want one warning with %q", c.text, got, err, c.want)
		}
	}
}

func TestOptionalProxiesChangesOnlyTheDefaults(t *testing.T) {
	const text = `storage "inmem" {}
		listener "tcp" {
			tls_disable = 1
			x_forwarded_for_authorized_addrs = "10.0.0.0/8"
			x_forwarded_for_reject_not_authorized = true
		}`
	for value, wantRefusal := range map[string]bool{"": true, "true": false} {
		c, _, err := loadText(t, text, map[string]string{"GROVE_OPTIONAL_PROXIES": value})
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Listeners[0].Proxies; got.RejectNotPresent != wantRefusal || !got.RejectNotAuthorized {
			t.Errorf("%q: got %+v, want RejectNotPresent %t and RejectNotAuthorized", value, got, wantRefusal)
		}
	}
}

func TestValidatePrintsTheReplacementOfOtherStorage(t *testing.T) {
	for name, text := range map[string]string{
		"HCL": `storage "consul" { token = "hidden", redirect_addr = "https://a:8200" }
			ha_storage "consul" { token = "hidden" }
			service_registration "consul" { token = "hidden" }
			listener "tcp" { address = ":8300", tls_disable = 1, x_forwarded_for_authorized_addrs = ["10.0.0.0/8"] }
			cluster_name = "a \"b\""`,
		"JSON": `{"backend": {"postgresql": {"connection_url": "hidden", "redirect_addr": "https://a:8200"}},
			"listener": [{"tcp": {"address": ":8300", "tls_disable": true, "x_forwarded_for_authorized_addrs": ["10.0.0.0/8"]}}],
			"cluster_name": "a \"b\"", "telemetry": null}`,
	} {
		var out strings.Builder
		env := cmdtest.Env(nil)
		env.Stdout = &out
		err := NewValidateCommand(env).RunE(nil, []string{cmdtest.WriteFiles(t, map[string]string{"x.hcl": text})})
		if err == nil || !strings.Contains(err.Error(), "grove migrate") || strings.Contains(out.String(), "hidden") {
			t.Errorf("%s: got %v and\n%s", name, err, &out)
		}
		c, _, err := loadText(t, strings.Replace(out.String(), suggestedDataDir(), t.TempDir(), 1), nil)
		if err != nil {
			t.Fatalf("%s: %v in\n%s", name, err, &out)
		}
		if !c.Seal.wantsUnsealKeys() {
			t.Errorf("%s: the replacement has no seal", name)
		}
		got := []string{string(c.Storage.Type), c.APIAddr, c.ClusterName, c.Listeners[0].Proxies.Addresses[0]}
		if want := []string{"raft", "https://a:8200", `a "b"`, "10.0.0.0/8"}; !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestStorageOverridesBackend(t *testing.T) {
	const backend, storage = "backend \"consul\" {}\n", "storage \"inmem\" {}\n"
	for _, text := range []string{backend + storage, storage + backend} {
		c, warnings, err := loadText(t, cmdtest.PlainListener+text, nil)
		if err != nil || c.Storage.Type != inmemStorage || !strings.Contains(fmt.Sprint(warnings), `"backend" has no effect`) {
			t.Errorf("%s: got %q, %v, want inmem with a warning", text, warnings, err)
		}
	}
}
