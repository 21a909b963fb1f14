package seal

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEncryptedBackupIsReadOnlyWithItsKeys(t *testing.T) {
	t.Parallel()
	old, keys := startSealed(t, 1)
	atOld, dir := old.Nodes[0], t.TempDir()
	file, keysFile, tooFew := filepath.Join(dir, "backup"), filepath.Join(dir, "keys"), filepath.Join(dir, "too-few")
	for name, content := range map[string][]string{keysFile: keys[:2], tooFew: keys[:1]} {
		if err := os.WriteFile(name, []byte(strings.Join(content, "\n")), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	command := func(args ...string) []string { return append([]string{"operator", "raft", "snapshot"}, args...) }
	_, sum, _ := strings.Cut(strings.TrimSpace(old.WantOutput(atOld, 0, "encrypted", command("save", file)...)), "SHA-256 ")
	locked := old.WantOutput(atOld, 0, "or 2 unseal keys", command("inspect", file)...)
	if !strings.Contains(locked, sum) || !strings.Contains(locked, "live_tokens") || strings.Contains(locked, "cluster_name") {
		t.Errorf("without keys: got\n%s\nwant the SHA-256 %s, the number of tokens and no name", locked, sum)
	}
	if whole := old.WantOutput(atOld, 0, "state_hash", command("inspect", "-keys-file="+keysFile, file)...); !strings.Contains(whole, sum) {
		t.Errorf("with keys: got\n%s\nwant the SHA-256 %s", whole, sum)
	}
	old.WantOutput(atOld, 1, "only 1 of 2", command("inspect", "-keys-file="+tooFew, file)...)
	old.WantOutput(atOld, 0, "tokens_returned", command("restore", file)...)

	old.Write("sys/storage/raft/snapshot-auto/config/daily", map[string]any{"interval": "24h", "storage_type": "local", "path_prefix": dir})
	var scheduled []string
	old.Await("a scheduled snapshot", func() bool {
		scheduled, _ = filepath.Glob(filepath.Join(dir, "*.snap")) // the pattern is valid
		return len(scheduled) > 0
	})
	old.WantOutput(atOld, 0, `"encrypted": true`, command("inspect", "-format=json", scheduled[0])...)
	old.Kill()

	c := start(t, 2)
	nd := c.Nodes[1]
	c.WantOutput(nd, 2, "restore -force", command("restore", file)...)
	c.WantOutput(nd, 0, "-keys-file", command("restore", "-force", "-dry-run", file)...)
	c.WantOutput(nd, 0, "tokens_returned", command("restore", "-force", "-dry-run", "-keys-file="+keysFile, file)...)
	c.WantOutput(nd, 0, "nothing is restored yet", command("restore", "-force", file)...)
	c.WantOutput(nd, 2, "not one of the unseal keys", "operator", "unseal", strings.Repeat("02", 33))
	c.WantOutput(nd, 0, "not restored yet", "operator", "unseal", keys[0])
	c.WantOutput(nd, 0, "", "operator", "unseal", "-reset")
	c.wantSealStatus(nd, map[string]any{"t": 2.0, "n": 3.0, "progress": 0.0})
	c.Expect(200, nd, "GET", "auth/token/lookup-self", c.Root, nil)
	c.unseal(nd, keys...)
	c.Root = old.Root
	c.wantKeptSecret()
	if _, err := os.Stat(filepath.Join(nd.Data(), "pending-restore")); !os.IsNotExist(err) {
		t.Errorf("got %v, want the uploaded file deleted", err)
	}
}

// TestUploadAndKeysMayReachDifferentNodes is a recovery through a load balancer.
func TestUploadAndKeysMayReachDifferentNodes(t *testing.T) {
	t.Parallel()
	old, keys := startSealed(t, 1)
	file := filepath.Join(t.TempDir(), "backup")
	old.WantOutput(old.Nodes[0], 0, "encrypted", "operator", "raft", "snapshot", "save", file)
	old.Kill()

	c, ownKeys := startSealed(t, 3)
	first, second, holder := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	c.unseal(first, keys[0]) // as in Vault, an unsealed node ignores a key
	c.WantOutput(second, 0, "nothing is restored yet", "operator", "raft", "snapshot", "restore", "-force", file)
	c.WantOutput(holder, 0, "After the last key", "operator", "raft", "snapshot", "restore", "-force", file)
	if _, err := os.Stat(filepath.Join(second.Data(), "pending-restore")); !os.IsNotExist(err) {
		t.Errorf("got %v, want the earlier upload deleted", err)
	}
	c.WantOutput(first, 2, "not one of the unseal keys", "operator", "unseal", strings.Repeat("02", 33))
	c.WantOutput(first, 0, "1/2", "operator", "unseal", keys[0])
	for _, nd := range c.Nodes {
		c.unseal(nd, ownKeys...) // an unseal script on a timer
	}
	c.wantSealStatus(second, map[string]any{"progress": 1.0})
	c.WantOutput(second, 0, "not restored yet", "operator", "unseal", "-reset")
	c.wantSealStatus(first, map[string]any{"progress": 0.0})

	holder.Kill()
	c.AwaitStatus(200, first, "GET", "auth/token/lookup-self", c.Root, nil)
	c.WantOutput(first, 2, "node "+holder.Name+" has the uploaded snapshot", "operator", "unseal", keys[0])
	c.restartSealed(ownKeys, c.Nodes...) // each node forgets what the others have announced
	c.AwaitVoters(3)

	c.unseal(first, keys[0])
	c.unseal(second, keys[2])
	c.wantSealStatus(second, map[string]any{"progress": 0.0, "warnings": nil})
	c.Root = old.Root
	c.unseal(holder, keys[1]) // a spare key
	c.wantKeptSecret()
	c.restartSealed(keys, c.Nodes...)
	c.wantKeptSecret()
}
