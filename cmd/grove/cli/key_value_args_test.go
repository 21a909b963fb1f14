package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// TestTextFiles checks the supported encodings of input files.
func TestTextFiles(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(204, ""))
	vars := map[string]string{"VAULT_ADDR": f.URL, "VAULT_TOKEN": "t"}
	for name, text := range cmdtest.Encodings(t, "{\"token_ttl\": 60}\n") {
		file := filepath.Join(cmdtest.WriteFiles(t, map[string]string{"role.json": text}), "role.json")
		r := runCLI(t.Context(), vars, "", "write", "auth/approle/role/x", "@"+file)
		if got, _ := f.requests(); r.code != 0 || got.body != `{"token_ttl":60}` {
			t.Errorf("role, %s: code %d %s, sent %s", name, r.code, r.errOut, got.body)
		}
	}
	file := filepath.Join(cmdtest.WriteFiles(t, map[string]string{"p.hcl": "# a\npath \"caf\xe9/*\" {}"}), "p.hcl")
	if r := runCLI(t.Context(), vars, "", "policy", "write", "p", file); r.code != 1 || !strings.Contains(r.errOut, file+":2:10: this is not UTF-8") {
		t.Errorf("Windows-1252: code %d %s", r.code, r.errOut)
	}
}

// TestCredentialsFromFiles checks that a trailing newline is removed from credentials only.
func TestCredentialsFromFiles(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(200, `{"auth":{"client_token":"x"}}`))
	vars := map[string]string{"VAULT_ADDR": f.URL, "VAULT_TOKEN": "t"}
	file := filepath.Join(cmdtest.WriteFiles(t, map[string]string{"pw": "tulip-7\r\n"}), "pw")
	for args, want := range map[string]string{
		"login -no-store -method=userpass username=amy password=-":        `{"password":"tulip-7"}`,
		"login -no-store -method=userpass username=amy password=@" + file: `{"password":"tulip-7"}`,
		"write auth/jwt/login role=r jwt=@" + file:                        `{"jwt":"tulip-7","role":"r"}`,
		"write database/config/x bindpass=- note=n":                       `{"bindpass":"tulip-7","note":"n"}`,
		"write cubbyhole/x note=@" + file:                                 `{"note":"tulip-7\r\n"}`,
		"write cubbyhole/x @handle=amy":                                   `{"@handle":"amy"}`,
		`write cubbyhole/x password=\@tulip`:                              `{"password":"@tulip"}`,
	} {
		r := runCLI(t.Context(), vars, "tulip-7\r\n", strings.Fields(args)...)
		if got, _ := f.requests(); r.code != 0 || got.body != want {
			t.Errorf("grove %s: code %d %s, sent %s, want %s", args, r.code, r.errOut, got.body, want)
		}
	}
}

// TestErrorsShowNoSecrets checks that errors do not repeat a misplaced password.
func TestErrorsShowNoSecrets(t *testing.T) {
	t.Parallel()
	for _, args := range []string{"login -method=userpass username=amy password=@tulip-7", "login -method=userpass amy tulip-7", "login @tulip-7", "write a password=@tulip-7", "write a tulip-7", "unwrap @tulip-7"} {
		r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": "http://127.0.0.1:1"}, "", strings.Fields(args)...)
		if r.code != 1 || r.errOut == "" || strings.Contains(r.errOut+r.out, "tulip") {
			t.Errorf("grove %s: code %d %s", args, r.code, r.errOut)
		}
	}
}
