package cli

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

func TestDevCluster(t *testing.T) {
	t.Parallel()
	tmp := t.TempDir()
	s := startServer(t, map[string]string{"TMPDIR": tmp}, nil, "-dev", "-dev-nodes=3", "-dev-listen-address=127.0.0.1:0")
	if len(s.addrs) != 3 || s.root == "" {
		t.Fatalf("ready with addresses %q and root token %q", s.addrs, s.root)
	}
	banner := s.stdout.String()
	for _, want := range append([]string{s.root, "alias grove=", "export VAULT_ADDR=", "grove token create"}, s.addrs...) {
		if !strings.Contains(banner, want) {
			t.Errorf("the banner lacks %q:\n%s", want, banner)
		}
	}
	a, b, c := s.addrs[0], s.addrs[1], s.addrs[2]
	parent := mustRun(t, a, s.root, "token", "create", "-field=token", "-ttl=1h")
	child := mustRun(t, b, parent, "token", "create", "-field=token", "-policy=default", "-metadata=a=b")
	if got := mustRun(t, c, child, "token", "lookup", "-field=meta"); got != "map[a:b]" {
		t.Errorf("meta of the child on the third node: %q", got)
	}
	limited := mustRun(t, b, s.root, "token", "create", "-field=token", "-policy=default", "-use-limit=3")
	for _, addr := range s.addrs {
		mustRun(t, addr, limited, "token", "lookup")
	}
	for _, addr := range s.addrs {
		mustBeDenied(t, addr, limited, "token", "lookup")
	}
	mustRun(t, c, s.root, "token", "revoke", parent)
	mustBeDenied(t, a, child, "token", "lookup")

	for _, addr := range s.addrs {
		eventually(t, "three voters, of which one leads, as seen by "+addr, func() bool {
			got := mustRun(t, addr, s.root, "operator", "raft", "list-peers")
			return strings.Count(got, "true") == 3 && strings.Count(got, "leader") == 1
		})
		if got := mustRun(t, addr, "", "status", "-format=json"); !strings.Contains(got, `"sealed": false`) {
			t.Errorf("status of %s:\n%s", addr, got)
		}
	}
	eventually(t, "a step-down", func() bool { // the leader stays if its successor is slow
		r := runWithRetry(t, map[string]string{"VAULT_ADDR": b, "VAULT_TOKEN": s.root}, "operator", "step-down")
		if r.code != 0 && !strings.Contains(r.errOut, "leadership was not transferred") {
			t.Fatalf("step-down: %+v", r)
		}
		return r.code == 0
	})
	mustRun(t, c, s.root, "write", "auth/token/roles/r", "allowed_policies=default")
	if got := mustRun(t, a, s.root, "list", "auth/token/roles"); got != "Keys\n----\nr\n" {
		t.Errorf("roles: %q", got)
	}
	s.stopAndWait(t)
	if left, err := os.ReadDir(tmp); err != nil || len(left) != 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

func TestDevDataIsKept(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "new")
	args := []string{"-dev", "-dev-listen-address=127.0.0.1:0", "-dev-data=" + dir}
	vars := map[string]string{"VAULT_DEV_ROOT_TOKEN_ID": "root"}
	s := startServer(t, vars, nil, args...)
	child := mustRun(t, s.addrs[0], "root", "token", "create", "-field=token")
	s.stopAndWait(t)
	s = startServer(t, vars, nil, args...)
	mustRun(t, s.addrs[0], "root", "token", "lookup", child)
	mustRun(t, s.addrs[0], child, "token", "lookup")
	s.stopAndWait(t)
	r := runCLI(t.Context(), nil, "", append([]string{"server", "-log-level=off", "-dev-root-token-id=other"}, args...)...)
	if r.code != 1 || !strings.Contains(r.errOut, "does not know the given root token") || strings.Count(r.errOut, "\n") != 1 {
		t.Errorf("another root token: %+v", r)
	}
}

func TestDevRefuses(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	tmp := t.TempDir()
	vars := map[string]string{"TMPDIR": tmp}
	for _, c := range []struct{ flag, want string }{
		{"-dev-listen-address=" + l.Addr().String(), "Node 1: listener " + l.Addr().String()},
		{"-dev-listen-address=127.0.0.1:65534", "room for 1 node"},
		{"-dev-data=/dev/null/x", "-dev-data: mkdir"},
	} {
		r := runCLI(t.Context(), vars, "", "server", "-dev", c.flag)
		if r.code != 1 || !strings.Contains(r.errOut, c.want) || strings.Count(r.errOut, "\n") != 1 || r.out != "" {
			t.Errorf("%s: %+v, want code 1 and one line with %q", c.flag, r, c.want)
		}
	}
	if left, err := os.ReadDir(tmp); err != nil || len(left) != 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

func TestDevServerWithTLSAndConfiguration(t *testing.T) {
	t.Parallel()
	home, certs, data := t.TempDir(), t.TempDir(), t.TempDir()
	config := cmdtest.WriteFiles(t, map[string]string{"x.hcl": `default_lease_ttl = "7h"
		listener "tcp" { address = "localhost:0", tls_disable = true }
		storage "file" { path = "` + data + `" }`})
	vars := map[string]string{"HOME": home, "VAULT_CACERT": filepath.Join(certs, "vault-ca.pem")}
	s := startServer(t, vars, nil, "-dev-tls", "-dev-tls-cert-dir="+certs, "-dev-listen-address=127.0.0.1:0",
		"-config="+config, "-config="+t.TempDir())
	for _, want := range []string{"\nRoot Token: " + s.root + "\n", "\nUnseal Key: ", "https://127.0.0.1:"} {
		if !strings.Contains(s.stdout.String(), want) {
			t.Errorf("the banner lacks %q:\n%s", want, s.stdout.String())
		}
	}
	r := runCLI(t.Context(), vars, "", "token", "create", "-address="+s.addrs[0], "-policy=default", "-field=token_duration")
	if r.code != 0 || r.out != "25200" {
		t.Errorf("a token without a login: %+v, want 25200 seconds", r)
	}
	if written, _ := os.ReadDir(data); len(written) > 0 {
		t.Errorf("the path of the storage block has %v", written)
	}
}
