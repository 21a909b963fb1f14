package e2e

import (
	"path/filepath"
	"testing"

	"github.com/tokengrove/grove/test/s3test"
)

// A script that looks only at exit codes must hold keys that open the archive when all nodes are lost.
func TestKeysAndRestoresNeedTheArchive(t *testing.T) {
	t.Parallel()
	store, c := s3test.Start(t), start(t, 1)
	nd, backup := c.Nodes[0], filepath.Join(t.TempDir(), "backup")
	keys := keysIn(c.wantOutput(nd, 0, "", "operator", "rekey", "-key-shares=1"))
	c.write(archiveRoutes+"config", s3Archive(store, map[string]any{}))
	c.wantOutput(nd, 0, "", "operator", "raft", "snapshot", "save", backup)
	later := c.create(nd, c.Root, nil)
	c.awaitShipped()
	sealKey := dataField(c.expect(200, nd, "GET", "sys/grove/seal", c.Root, nil), "seal_key_id")
	nonce := c.write("sys/rekey/init", map[string]any{"secret_shares": 1, "require_verification": true}).Text("nonce")
	issued := c.write("sys/rekey/update", map[string]any{"nonce": nonce, "key": keys[0]})
	next := issued.Body["keys"].([]any)[0].(string)
	verify := []string{"operator", "rekey", "-verify", "-nonce=" + issued.Text("verification_nonce"), next}

	store.Down.Store(true)
	for _, command := range [][]string{
		verify, {"operator", "rekey"}, {"operator", "rotate-seal-key"},
		{"operator", "raft", "snapshot", "restore", backup}, {"operator", "archive", "restore", "-end"},
	} {
		c.wantOutput(nd, 2, "nothing was changed, because this cluster cannot write to its archive", command...)
	}
	c.wantValid(later)
	c.wantOutput(nd, 0, sealKey, "operator", "seal-status")
	c.wantOutput(nd, 0, "THE ARCHIVE LACKS THIS CHANGE", "operator", "rotate-seal-key", "-ignore-archive")
	store.Down.Store(false)
	c.wantOutput(nd, 0, "successful", verify...)
	c.Kill()

	heir := start(t, 1)
	heir.write(standbyRoutes+"follow", s3Archive(store, map[string]any{"unseal_keys": []string{next}}))
	heir.write(standbyRoutes+"promote", nil)
	heir.wantValid(later)

	heir.Root = c.Root
	heir.wantOutput(heir.Nodes[0], 0, "", "operator", "standby", "demote")
	heir.wantOutput(heir.Nodes[0], 2, "nothing was changed", "operator", "rekey")
}

func TestStoreFailsDuringAChangeThatNeedsTheArchive(t *testing.T) {
	t.Parallel()
	store, c := s3test.Start(t), start(t, 1)
	nd, backup := c.Nodes[0], filepath.Join(t.TempDir(), "backup")
	c.wantOutput(nd, 0, "", "operator", "rekey", "-key-shares=3")
	c.write(archiveRoutes+"config", s3Archive(store, map[string]any{}))
	c.wantOutput(nd, 0, "", "operator", "raft", "snapshot", "save", backup)

	// Only the effect of a command adds an object to these folders.
	store.RefusedUploads.Store(new("/key/"))
	c.wantOutput(nd, 2, "nothing was changed", "operator", "rekey", "-key-shares=5")
	c.wantSealStatus(nd, map[string]any{"n": 3.0, "warnings": nil})
	c.wantOutput(nd, 2, "the seal key is rotated, but", "operator", "rotate-seal-key")
	store.RefusedUploads.Store(new("/base/"))
	c.wantOutput(nd, 2, "The cluster is restored, but", "operator", "raft", "snapshot", "restore", backup)
	c.wantOutput(nd, 0, "THE ARCHIVE LACKS THIS CHANGE", "operator", "raft", "snapshot", "restore", "-ignore-archive", backup)
	store.RefusedUploads.Store(nil)
	c.awaitShipped()
	c.wantOutput(nd, 0, "", "operator", "archive", "drill")
}
