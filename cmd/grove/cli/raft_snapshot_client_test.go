package cli

import (
	"bytes"
	"io"
	"path/filepath"
	"testing"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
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
	for form, content := range [][]byte{archive.Bytes(), plain} {
		file := filepath.Join(t.TempDir(), "a.snap")
		cmdtest.WriteFile(t, file, content)
		for how, restore := range []func() error{
			func() error { return cl.Sys().RaftSnapshotRestore(bytes.NewReader(content), false) },
			func() error { return cl.Sys().RaftSnapshotRestore(bytes.NewReader(content), true) },
			func() error {
				mustRun(t, s.addrs[0], s.root, "operator", "raft", "snapshot", "restore", file)
				return nil
			},
		} {
			later := mustRun(t, s.addrs[0], s.root, "token", "create", "-field=token", "-ttl=1h")
			if err := restore(); err != nil {
				t.Errorf("form %d, way %d: %v", form, how, err)
			}
			mustRun(t, s.addrs[0], id, "token", "lookup")
			mustBeDenied(t, s.addrs[0], later, "token", "lookup")
		}
		if got := inspectFile(t, file); got["live_tokens"].(float64) < 2 {
			t.Errorf("form %d: inspect: %v", form, got)
		}
	}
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
