package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// TestLoginToken checks all ways to pass a token.
func TestLoginToken(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(200, `{"data":{"id":"x","policies":["default"],"ttl":60}}`))
	dir := cmdtest.WriteFiles(t, map[string]string{"id": "hvs.1\n"})
	file := "@" + filepath.Join(dir, "id")
	vars := map[string]string{"VAULT_ADDR": f.URL, "HOME": dir}
	for _, c := range []struct{ args, stdin string }{
		{"hvs.1", ""}, {"token=hvs.1", ""}, {"-", "hvs.1\n"}, {"token=-", "hvs.1\r\n"}, {file, ""}, {"token=" + file, ""}, {"", "hvs.1\n"}, {"lookup=true token=hvs.1", ""},
	} {
		r := runCLI(t.Context(), vars, c.stdin, append([]string{"login", "-no-store"}, strings.Fields(c.args)...)...)
		if got, _ := f.requests(); r.code != 0 || got.token != "hvs.1" {
			t.Errorf("grove login %s: code %d %s, looked up %q", c.args, r.code, r.errOut, got.token)
		}
	}
	_, before := f.requests()
	r := runCLI(t.Context(), vars, "", "login", "hvs.a=b", "lookup=false")
	if _, after := f.requests(); r.code != 0 || after != before || !strings.Contains(r.out, "token                hvs.a=b\ntoken_accessor       n/a\n") {
		t.Errorf("lookup=false: %+v, %d requests", r, after-before)
	}
	if got, err := client.FindToken(&process.Env{Getenv: func(k string) string { return vars[k] }}); got != "hvs.a=b" || err != nil {
		t.Errorf("kept %q, %v", got, err)
	}
	for args, want := range map[string]string{
		"-non-interactive":                             "token=… is needed",
		"-non-interactive -method=ldap username=amy":   "password=… is needed",
		"hvs.1 lookup=perhaps":                         "lookup=perhaps: want true or false",
		"-method=userpass -non-interactive password=x": "serpass needs username=NAME",
	} {
		if r := runCLI(t.Context(), vars, "", append([]string{"login"}, strings.Fields(args)...)...); r.code != 1 || !strings.Contains(strings.ToLower(r.errOut), strings.ToLower(want)) {
			t.Errorf("grove login %s: %+v, want %q", args, r, want)
		}
	}
}

// TestLDAPDefaultUser checks that the LDAP user name defaults to the local one.
func TestLDAPDefaultUser(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(200, `{"auth":{"client_token":"hvs.new"}}`))
	vars := map[string]string{"VAULT_ADDR": f.URL, "USER": "bob"}
	for _, name := range []string{"bob", "amy"} {
		r := runCLI(t.Context(), vars, "", "login", "-method=ldap", "-no-store", "password=x")
		if got, _ := f.requests(); r.code != 0 || got.uri != "/v1/auth/ldap/login/"+name {
			t.Errorf("asked %+v, want %s: %+v", got, name, r)
		}
		vars["LOGNAME"] = "amy"
	}
}
