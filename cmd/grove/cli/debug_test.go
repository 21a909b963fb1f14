package cli

import (
	"archive/tar"
	"bufio"
	"compress/gzip"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

func TestMonitorEndsWithItsToken(t *testing.T) {
	t.Parallel()
	s := startDevServer(t)
	addr := s.addrs[0]
	mustRun(t, addr, s.root, "write", "sys/policies/acl/logs", `policy=path "sys/monitor" { capabilities = ["read", "sudo"] }`)
	token := mustRun(t, addr, s.root, "token", "create", "-policy=logs", "-field=token")
	request, _ := http.NewRequestWithContext(t.Context(), "GET", addr+"/v1/sys/monitor?log_format=json", nil)
	request.Header.Set("X-Vault-Token", token)
	response, err := http.DefaultClient.Do(request) // returns once the node follows its log
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	mustRun(t, addr, s.root, "write", "sys/loggers/wal", "level=warn")
	lines := bufio.NewScanner(response.Body)
	for !strings.Contains(lines.Text(), `"@message":"changed the log level"`) {
		if !lines.Scan() {
			t.Fatalf("the stream has ended without the line: %v", lines.Err())
		}
	}
	if got := s.stderr.String(); strings.Contains(got, "changed the log level") {
		t.Errorf("got %s in the node's own log, want only errors", got)
	}
	mustRun(t, addr, s.root, "token", "revoke", token)
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		t.Errorf("got %v, want the end of the stream", err)
	}
}

func TestMonitorPrintsLinesAsText(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(200, "one\ntwo \x1b[2J\n"))
	r := runAt(t, f.URL, "monitor")
	if r.code != 2 || !strings.HasPrefix(r.out, "one\ntwo ") || strings.Contains(r.out, "\x1b") || !strings.Contains(r.errOut, "ended the stream") {
		t.Errorf("got %+v, want both lines without the escape, and the end as an error", r)
	}
}

func TestBundleWithoutAnyNodeFails(t *testing.T) {
	t.Parallel()
	var bundle strings.Builder
	compressed := gzip.NewWriter(&bundle)
	archive, index := tar.NewWriter(compressed), `{"nodes":[{"errors":["busy"]}]}`
	archive.WriteHeader(&tar.Header{Name: "bundle/index.json", Size: int64(len(index))})
	io.WriteString(archive, index)
	archive.Close()
	compressed.Close()
	file := filepath.Join(t.TempDir(), "bundle.tar.gz")
	r := runAt(t, newFakeServer(t, respondWith(200, bundle.String())).URL, "debug", "-output="+file)
	if _, err := os.Stat(file); err == nil || r.code != 2 || !strings.Contains(r.errOut, "busy") {
		t.Errorf("got %+v and the file error %v, want the warning, the code 2 and no file", r, err)
	}
}

func TestDebuggingRefusesMistakes(t *testing.T) {
	t.Parallel()
	s, dir := startDevServer(t), t.TempDir()
	output := "-output=" + filepath.Join(dir, "bundle.tar.gz")
	mustRun(t, s.addrs[0], s.root, "namespace", "create", "red")
	for want, args := range map[string][]string{
		"trace, debug, info, warn and error": {"monitor", "-log-level=loud"},
		"standard and json":                  {"debug", output, "-log-format=xml"},
		"between 1s and 5m0s":                {"debug", output, "-duration=6m"},
		"at least 1s":                        {"debug", output, "-interval=0s"},
		"the targets are config,":            {"debug", output, "-target=log", "-target=logs"},
		"root namespace":                     {"debug", output, "-namespace=red"},
		`log level "off"`:                    {"write", "sys/loggers", "level=off"},
		`log level "OFF"`:                    {"monitor", "-log-level=OFF"},
		"level is required":                  {"write", "-f", "sys/loggers"},
		"the loggers are autopilot,":         {"write", "sys/loggers/expiration", "level=info"},
	} {
		r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": s.addrs[0], "VAULT_TOKEN": s.root}, "", args...)
		if r.code != 2 || !strings.Contains(r.errOut, want) {
			t.Errorf("%v: got %+v, want exit code 2 and %q", args, r, want)
		}
	}
	if r := runAt(t, newFakeServer(t, respondWith(200, "<html>")).URL, "debug", output); r.code != 2 {
		t.Errorf("got %+v for a page, want exit code 2", r)
	}
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("got the files %v, want none after a failure", left)
	}
}

func TestDebugTakesTheFlagsOfVaultAndKeepsAnEarlierBundle(t *testing.T) {
	t.Parallel()
	s, file := startDevServer(t), filepath.Join(t.TempDir(), "bundle.tar.gz")
	vars := map[string]string{"VAULT_ADDR": s.addrs[0], "VAULT_TOKEN": s.root}
	mustRunWith(t, vars, "debug", "-output="+file, "-duration=1", "-compress", "-metrics-interval=5s", "-target=replication-status")
	first := cmdtest.ReadFile(t, file)
	for flag, want := range map[string]string{"-duration=1": "exists already", "-compress=false": "always compressed"} {
		if r := runCLI(t.Context(), vars, "", "debug", "-output="+file, flag); r.code == 0 || !strings.Contains(r.errOut, want) {
			t.Errorf("%s: got %+v, want a failure with %q", flag, r, want)
		}
	}
	if cmdtest.ReadFile(t, file) != first {
		t.Error("got another content, want the first bundle")
	}
	for path, want := range map[string]string{"sys/host-info": "processors", "sys/replication/status": "disabled"} {
		if got := mustRun(t, s.addrs[0], s.root, "read", path); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %q", path, got, want)
		}
	}
}

func TestDevServerCanBeSealed(t *testing.T) {
	t.Parallel()
	s := startDevServer(t)
	vars := map[string]string{"VAULT_ADDR": s.addrs[0], "VAULT_TOKEN": s.root}
	_, rest, _ := strings.Cut(s.stdout.String(), "Unseal Key: ")
	key := strings.Fields(rest)[0]
	for range 2 {
		mustRunWith(t, vars, "operator", "seal")
		if r := runCLI(t.Context(), vars, "", "operator", "unseal", "AAAA"+key[4:]); r.code == 0 {
			t.Errorf("got %+v for a wrong key, want a refusal", r)
		}
		if r := runCLI(t.Context(), vars, "", "status", "-field=sealed"); r.code != 2 || !strings.Contains(r.out, "true") {
			t.Errorf("got %+v, want a sealed server", r)
		}
		mustRunWith(t, vars, "operator", "unseal", key)
		mustRunWith(t, vars, "token", "lookup")
	}
}

func TestValidateTakesTheFlagOfTheServer(t *testing.T) {
	t.Parallel()
	dir := cmdtest.WriteFiles(t, map[string]string{"a.hcl": cmdtest.PlainListener, "b.hcl": cmdtest.RaftStorage})
	if r := runCLI(t.Context(), nil, "", "validate", "-config="+dir+"/a.hcl", dir+"/b.hcl"); r.code != 0 {
		t.Errorf("got %+v, want a valid configuration", r)
	}
	if r := runCLI(t.Context(), nil, "", "validate"); r.code != 1 || !strings.Contains(r.errOut, "/etc/grove") {
		t.Errorf("got %+v without a path, want an example", r)
	}
}

func TestARoleWithThePolicyOfATeamGetsAWarning(t *testing.T) {
	t.Parallel()
	s := startDevServer(t)
	vars := map[string]string{"VAULT_ADDR": s.addrs[0], "VAULT_TOKEN": s.root}
	mustRunWith(t, vars, "identity", "add-team", "ops")
	mustRunWith(t, vars, "auth", "enable", "approle")
	for policy, want := range map[string]bool{"ops": true, "default": false} {
		r := runCLI(t.Context(), vars, "", "write", "auth/approle/role/job", "token_policies="+policy)
		if got := strings.Contains(r.errOut, "members of that group"); r.code != 0 || got != want {
			t.Errorf("%s: got %+v, want a warning: %v", policy, r, want)
		}
	}
}

func TestSanitizedConfigurationHasTheEffectiveValues(t *testing.T) {
	t.Parallel()
	s := startDevServer(t)
	got := strings.Join(strings.Fields(mustRun(t, s.addrs[0], s.root, "read", "-format=json", "sys/config/state/sanitized")), "")
	for _, want := range []string{
		`"max_lease_ttl":2764800`, `"default_lease_ttl":2764800`, `"max_requests":1024`, `"log_level":"error"`,
		`"log_format":"standard"`, `"http_read_timeout":60`, `"tls_min_version":"tls12"`, `"max_request_size":33554432`,
		`"snapshot_threshold":65536`, `"api_addr":"` + s.addrs[0], `"cluster_addr":"https://127.0.0.1:`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got %s, want %s in it", got, want)
		}
	}
}

func TestDebugAsksFurtherNodesOnlyIfOneCannotCheckTheToken(t *testing.T) {
	t.Parallel()
	s, output := startDevServer(t), "-output="+filepath.Join(t.TempDir(), "bundle.tar.gz")
	sealed := newFakeServer(t, respondWith(503, `{"errors":["Vault is sealed"]}`)).URL
	earlier := newFakeServer(t, respondWith(404, `{"errors":["unsupported path"]}`)).URL
	denying := newFakeServer(t, respondWith(403, `{"errors":["permission denied"]}`)).URL
	for _, c := range []struct {
		first, second, want string
		code                int
	}{
		{denying, s.addrs[0], "permission denied", 2},
		{earlier, denying, "permission denied", 2},
		{sealed, "node2:8200", "want http://host:port", 1},
		{sealed, s.addrs[0], "Success! The bundle covers", 0},
	} {
		r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": c.first, "VAULT_TOKEN": s.root}, "", "debug", output, "-duration=1", c.second)
		if r.code != c.code || !strings.Contains(r.out+r.errOut, c.want) {
			t.Errorf("got %+v, want the code %d and %q", r, c.code, c.want)
		}
	}
}
