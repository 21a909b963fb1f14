package cli

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/snapshot"
)

// TestSnapshotWithVaultClient saves a snapshot with Vault's client. That client and the CLI must
// restore it, both as an archive and unpacked.
func TestSnapshotWithVaultClient(t *testing.T) {
	t.Parallel()
	s := startDevServer(t)
	cl := vaultClient(t, s)
	id := mustRun(t, s.addrs[0], s.root, "token", "create", "-field=token", "-ttl=1h")
	var archive bytes.Buffer
	if err := cl.Sys().RaftSnapshot(&archive); err != nil {
		t.Fatal(err)
	}
	plain, err := io.ReadAll(snapshot.Unpack(bytes.NewReader(archive.Bytes())))
	if err != nil {
		t.Fatal(err)
	}
	for form, content := range map[string][]byte{"archive": archive.Bytes(), "state alone": plain} {
		file := filepath.Join(t.TempDir(), "a.snap")
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
		for how, restore := range map[string]func() error{
			"client":           func() error { return cl.Sys().RaftSnapshotRestore(bytes.NewReader(content), false) },
			"client, by force": func() error { return cl.Sys().RaftSnapshotRestore(bytes.NewReader(content), true) },
			"command": func() error {
				mustRun(t, s.addrs[0], s.root, "operator", "raft", "snapshot", "restore", file)
				return nil
			},
		} {
			mustRun(t, s.addrs[0], s.root, "token", "revoke", id)
			mustBeDenied(t, s.addrs[0], id, "token", "lookup")
			if err := restore(); err != nil {
				t.Errorf("%s, %s: %v", form, how, err)
			}
			mustRun(t, s.addrs[0], id, "token", "lookup")
		}
		if got := inspectFile(t, file); got["live_tokens"].(float64) < 2 {
			t.Errorf("%s: inspect: %v", form, got)
		}
	}
	s.stopAndWait(t)
}

// vaultClient returns Vault's API client with the root token.
func vaultClient(t *testing.T, s *testServer) *api.Client {
	t.Helper()
	cfg := api.DefaultConfig()
	cfg.Address = s.addrs[0]
	cl, err := api.NewClient(cfg)
	if err != nil {
		t.Fatal(err)
	}
	cl.SetToken(s.root)
	return cl
}
