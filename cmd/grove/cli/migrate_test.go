package cli

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/migrate"
)

// guardOldServer puts a proxy before a server that requires a client certificate and the namespace
// team, and returns the flags for it.
func guardOldServer(t *testing.T, old *testServer) []string {
	target, err := url.Parse(old.addrs[0])
	if err != nil {
		t.Fatal(err)
	}
	proxy := httptest.NewUnstartedServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		// A run also looks for the enforcements and quotas of the ancestors.
		mayApplyBelow := strings.Contains(r.In.URL.Path, "/login-enforcement") || strings.Contains(r.In.URL.Path, "/quotas/")
		if got := r.In.Header.Get("X-Vault-Namespace"); got != "team" && !mayApplyBelow {
			t.Errorf("%s has the namespace %q, want team", r.In.URL, got)
		}
		r.Out.Header.Del("X-Vault-Namespace")
		r.SetURL(target)
	}})
	proxy.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	proxy.StartTLS()
	t.Cleanup(proxy.Close)
	key, err := x509.MarshalPKCS8PrivateKey(proxy.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	dir := cmdtest.WriteFiles(t, map[string]string{
		"token": old.root, "key": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})),
		"cert": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: proxy.Certificate().Raw})),
	})
	cert := filepath.Join(dir, "cert")
	return []string{
		"-from=" + proxy.URL, "-from-token-file=" + filepath.Join(dir, "token"), "-from-namespace=team",
		"-from-ca-cert=" + cert, "-from-client-cert=" + cert, "-from-client-key=" + filepath.Join(dir, "key"),
	}
}

func TestMigrateTellsItsResultByExitCodes(t *testing.T) {
	t.Parallel()
	old, target := startDevServer(t), startDevServer(t)
	mustRun(t, old.addrs[0], old.root, "write", "sys/policies/acl/guarded", `policy=path "a" { capabilities = ["read"] subscribe_event_types = ["kv*"] }`)
	mustRun(t, old.addrs[0], old.root, "auth", "enable", "userpass")
	mustRun(t, old.addrs[0], old.root, "write", "auth/userpass/users/dana", "password=known")
	from, vars := guardOldServer(t, old), map[string]string{"VAULT_ADDR": target.addrs[0], "VAULT_TOKEN": target.root}
	for _, step := range []struct {
		args []string
		code int
		want string
	}{
		{slices.Concat([]string{"migrate", "verify"}, from), 2, "-accept=missing,restriction"},
		{slices.Concat([]string{"migrate", "-dry-run"}, from), 2, "[restriction] Grove cannot enforce subscribe_event_types"},
		{slices.Concat([]string{"migrate", "-yes", "-accept=all"}, from), 1, "want some of"},
		{slices.Concat([]string{"migrate", "-yes", "-overwrite", "-keep-existing"}, from), 1, "cannot be combined"},
		{slices.Concat([]string{"migrate", "-yes", "-accept=warning"}, from), 2, "Changed objects"},
		{slices.Concat([]string{"migrate", "verify", "-accept=restriction"}, from), 0, "[restriction, accepted]"},
		{slices.Concat([]string{"migrate", "adopt", "-for=1h"}, from), 0, "Success"},
		{[]string{"migrate", "stop", "-dry-run"}, 2, "auth/userpass/users/dana"},
		{[]string{"write", "auth/userpass/login/dana", "password=known"}, 0, "token_accessor"},
		{[]string{"migrate", "stop", "-dry-run"}, 0, "No known client"},
		{[]string{"write", "auth/userpass/users/late", "adopt_password=true"}, 0, "Success"},
		{[]string{"migrate", "stop"}, 0, "auth/userpass/users/late"},
		{[]string{"write", "auth/userpass/login/dana", "password=known"}, 0, "token_accessor"},
	} {
		if r := runWithRetry(t, vars, step.args...); r.code != step.code || !strings.Contains(r.out+r.errOut, step.want) {
			t.Errorf("grove %v: got %+v, want the exit code %d and %q", step.args, r, step.code, step.want)
		}
	}
}

func TestDryRunOfStopFailsIfItCouldNotCheck(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(`{"data": {"unchecked": ["tokens: connection refused"]}}`))
	}))
	defer server.Close()
	r := runWithRetry(t, map[string]string{"VAULT_ADDR": server.URL, "VAULT_TOKEN": "t"}, "migrate", "stop", "-dry-run")
	if r.code != 2 || !strings.Contains(r.out, "Not checked: tokens") || strings.Contains(r.out, "No known client") {
		t.Errorf("got %+v, want the exit code 2 and what was not checked", r)
	}
}

func TestNamesInAMigrationReportCannotForgeLines(t *testing.T) {
	var text strings.Builder
	writeFindings(&text, "Failures", migrate.Finding{Text: "a\nb", Objects: []string{"c\nObjects to change: 0"}})
	if got, want := text.String(), "\nFailures:\n  a\\nb\n    c\\nObjects to change: 0\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestStopAsksForADecisionAboutTokensWithAParent(t *testing.T) {
	t.Parallel()
	var detached atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			detached.Store(r.URL.Query().Has("detach"))
		}
		fmt.Fprintf(w, `{"data": {"tokens_with_unknown_parent": {"count": 1}, "detached": %v}}`, detached.Load())
	}))
	defer server.Close()
	for _, step := range []struct {
		flags string
		code  int
		want  string
	}{
		{"-dry-run", 2, "stop -detach"},
		{"-dry-run -detach", 1, "cannot be combined"},
		{"-detach", 0, "Detached tokens"},
		{"-dry-run", 0, "Detached tokens"},
	} {
		vars := map[string]string{"VAULT_ADDR": server.URL, "VAULT_TOKEN": "t"}
		r := runWithRetry(t, vars, strings.Fields("migrate stop "+step.flags)...)
		if r.code != step.code || !strings.Contains(r.out+r.errOut, step.want) {
			t.Errorf("%s: got %+v, want the exit code %d and %q", step.flags, r, step.code, step.want)
		}
	}
}
