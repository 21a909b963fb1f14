package seal

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/tokengrove/grove/test/damage"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

// restartWithShortLog restarts a node with seal blocks. It takes snapshots often, and keeps few entries.
func (c *cluster) restartWithShortLog(nd *grovetest.Node, blocks string) {
	c.T.Helper()
	nd.Kill()
	err := c.Configure(nd, "performance_multiplier = 3", "snapshot_threshold = 1", `snapshot_interval = "1s"`,
		"trailing_logs = 2")
	if err = errors.Join(err, nd.PrependConfig(blocks)); err != nil {
		c.T.Fatal(err)
	}
	c.Restart(nd)
}

// startMigrated starts a cluster without a seal, stores names, and gives the first node the unseal keys
// for a migration. Its files are still in clear.
func startMigrated(t *testing.T, n int) (c *cluster, keys []string, names map[string]string) {
	c = newCluster(t, n)
	for _, nd := range c.Nodes {
		c.restartWithShortLog(nd, "")
	}
	c.Initialize()
	c.storeKeptSecret()
	names = c.storeNames()
	c.awaitSnapshots()
	first := c.Nodes[0]
	keys = e2etest.UnsealKeysIn(c.WantOutput(first, 0, "Any 2 of", "operator", "rekey", "-key-shares=3", "-key-threshold=2"))
	c.restartWithShortLog(first, shamirBlock)
	c.wantKeptSecret()
	for _, key := range keys[:2] {
		c.AwaitStatus(200, first, "PUT", "sys/unseal", "", map[string]any{"key": key, "migrate": true})
	}
	c.wantSealStatus(first, map[string]any{"migration": true, "sealed_by_keys": true})
	return c, keys, names
}

// sendKeys is unsealWhenAsked for a caller that checks the effect in another way.
func (c *cluster) sendKeys(nd *grovetest.Node, keys []string) {
	c.T.Helper()
	c.AwaitStatus(503, nd, "GET", "sys/health", "", nil)
	for _, key := range keys[:2] {
		e2etest.Call(nd, "PUT", "sys/unseal", "", map[string]any{"key": key})
	}
}

func stateFiles(nd *grovetest.Node) []string {
	files, _ := filepath.Glob(filepath.Join(nd.Data(), "snapshots", "*[0-9]", "state.bin")) // the pattern is valid
	return files
}

// damageSnapshots kills a node and cuts its snapshots in half, so that it needs one of the leader.
func (c *cluster) damageSnapshots(nd *grovetest.Node) {
	c.T.Helper()
	nd.Kill()
	for _, file := range stateFiles(nd) {
		if err := damage.Halve(file); err != nil {
			c.T.Fatal(err)
		}
	}
}

// TestOneMemberEncryptsItsFiles sends snapshots both ways between a node with encrypted files and nodes
// without, and then recovers the cluster from that node alone.
func TestOneMemberEncryptsItsFiles(t *testing.T) {
	t.Parallel()
	c, keys, names := startMigrated(t, 3)
	sealed, plain := c.Nodes[0], c.Nodes[1]
	c.restartSealed(keys, sealed)
	c.wantSealStatus(sealed, map[string]any{"migration": false})
	c.wantNames(false, names, sealed.Data())
	c.wantNames(true, names, plain.Data())

	for _, nd := range c.Nodes {
		c.awaitLog(nd, "snapshot complete")
	}
	c.Kill() // a running leader still sends the compacted entries of its last segment
	c.WantOutput(sealed, 1, "encrypted for its node", "operator", "raft", "snapshot", "inspect", stateFiles(sealed)[0])
	c.damageSnapshots(sealed)
	c.Restart(c.Nodes...)
	c.sendKeys(sealed, keys) // a node without a log counts as sealed until it has rejoined
	c.awaitLog(sealed, "Installed remote snapshot")
	c.AwaitVoters(3)
	c.wantKeptSecret()

	c.damageSnapshots(plain)
	c.Await("the sealed node leads", func() bool {
		leader := c.AwaitLeader()
		if leader != sealed {
			e2etest.Call(leader, "PUT", "sys/step-down", c.Root, nil) // a failure is repeated
		}
		return leader == sealed
	})
	c.Restart(plain)
	c.awaitLog(plain, "Installed remote snapshot")
	c.wantKeptSecret()

	c.Kill()
	peers := fmt.Sprintf(`[{"id": %q, "address": "127.0.0.1:%d"}]`, sealed.Name, sealed.Port()+1)
	file := filepath.Join(sealed.Data(), "raft", "peers.json")
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(peers), 0o600)); err != nil {
		t.Fatal(err)
	}
	c.Restart(sealed)
	c.AwaitStatus(503, sealed, "GET", "sys/health", "", nil)
	c.WantOutput(sealed, 2, "would replace the members", "operator", "unseal", keys[0])
	c.WantOutput(sealed, 2, "would replace the members", "operator", "unseal", "-confirm-peers=00", keys[0])
	confirm := fmt.Sprintf("-confirm-peers=%x", sha256.Sum256([]byte(peers)))
	for _, key := range keys[:2] {
		c.WantOutput(sealed, 0, "Sealed", "operator", "unseal", confirm, key)
	}
	c.AwaitStatus(200, sealed, "GET", "kept/a", c.Root, nil)
	sealed.Kill()
	c.wantNames(false, names, sealed.Data())
}

// TestInterruptedEncryption starts a node whose log is rewritten, but not in its place yet, and whose
// snapshots are in clear. The node either finishes the change, or leaves the seal again.
func TestInterruptedEncryption(t *testing.T) {
	t.Parallel()
	for name, blocks := range map[string]string{"finishes": shamirBlock, "leaves": disabledShamirBlock} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, keys, names := startMigrated(t, 1)
			nd, before := c.Nodes[0], t.TempDir()
			in := func(name string) string { return filepath.Join(nd.Data(), name) }
			nd.Kill()
			c.configureSeal(nd, shamirBlock) // without early snapshots, so that the log continues the old ones
			// A link stops the rewrite after the node has stored its key.
			if err := errors.Join(os.Rename(in("wal"), in("log")), os.Symlink("log", in("wal"))); err != nil {
				t.Fatal(err)
			}
			c.Restart(nd)
			c.sendKeys(nd, keys)
			c.awaitLog(nd, "is a symbolic link")
			nd.Kill()
			err := errors.Join(os.Remove(in("wal")), os.Rename(in("log"), in("wal")), damage.Copy(before, nd.Data()))
			c.restartSealed(keys, nd)
			c.wantKeptSecret()
			nd.Kill()
			err = errors.Join(err, os.Rename(in("wal"), in("wal.rewritten")), os.RemoveAll(in("snapshots")))
			for _, name := range []string{"grove.json", "credentials.json", "wal", "snapshots"} {
				err = errors.Join(err, os.Rename(filepath.Join(before, name), in(name)))
			}
			if err != nil {
				t.Fatal(err)
			}

			c.configureSeal(nd, blocks)
			c.restartSealed(keys, nd)
			c.wantKeptSecret()
			nd.Kill()
			c.wantNames(blocks != shamirBlock, names, nd.Data())
			format := map[string]string{shamirBlock: `"format_version": 2`, disabledShamirBlock: `"format_version": 1`}
			if !e2etest.AnyContains(e2etest.ReadFiles(in("grove.json")), format[blocks]) {
				t.Errorf("grove.json lacks %s", format[blocks])
			}
		})
	}
}

// TestMigrationRefusesALogThatItCannotReplace checks that the node then keeps starting by itself.
func TestMigrationRefusesALogThatItCannotReplace(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	nd := c.Nodes[0]
	c.storeKeptSecret()
	keys := e2etest.UnsealKeysIn(c.WantOutput(nd, 0, "Any 1 of", "operator", "rekey", "-key-shares=1"))
	nd.Kill()
	wal := filepath.Join(nd.Data(), "wal")
	if err := errors.Join(os.Rename(wal, wal+"2"), os.Symlink("wal2", wal)); err != nil {
		t.Fatal(err)
	}
	c.configureSeal(nd, shamirBlock)
	c.Restart(nd)
	c.wantKeptSecret()
	c.WantOutput(nd, 2, "is a symbolic link", "operator", "unseal", "-migrate", keys[0])
	nd.Kill()
	c.Restart(nd)
	c.wantKeptSecret()
}

// TestForgedFilesAreNotEncrypted puts files in clear into an encrypted directory, and makes it look like
// an interrupted change.
func TestForgedFilesAreNotEncrypted(t *testing.T) {
	t.Parallel()
	c, keys, _ := startMigrated(t, 1)
	nd, before := c.Nodes[0], t.TempDir()
	in := func(name string) string { return filepath.Join(nd.Data(), name) }
	nd.Kill()
	err := damage.Copy(before, nd.Data())
	c.configureSeal(nd, shamirBlock)
	c.restartSealed(keys, nd)
	c.wantKeptSecret()
	nd.Kill()
	identity, readErr := os.ReadFile(in("grove.json"))
	unfinished := regexp.MustCompile(`,\s*"encrypted": true,\s*"checksum": "\w+"`).ReplaceAll(identity, nil)
	if err := errors.Join(
		err, readErr, os.WriteFile(in("grove.json"), unfinished, 0o600),
		os.RemoveAll(in("snapshots")), os.Rename(filepath.Join(before, "snapshots"), in("snapshots")),
	); err != nil {
		t.Fatal(err)
	}
	c.Restart(nd)
	c.sendKeys(nd, keys)
	c.awaitLog(nd, "is not encrypted")
}

// TestAlteredFilesOfASealedNode makes edits that need no key, and unseals the node after each.
func TestAlteredFilesOfASealedNode(t *testing.T) {
	t.Parallel()
	c, keys, _ := startMigrated(t, 1)
	nd, intact := c.Nodes[0], t.TempDir()
	in := func(name string) string { return filepath.Join(nd.Data(), name) }
	c.restartSealed(keys, nd)
	c.wantKeptSecret()
	nd.Kill()
	if err := damage.Copy(intact, nd.Data()); err != nil {
		t.Fatal(err)
	}
	replace := func(file, pattern, with string) error {
		b, err := os.ReadFile(file)
		return errors.Join(err, os.WriteFile(file, regexp.MustCompile(pattern).ReplaceAll(b, []byte(with)), 0o600))
	}
	for _, edit := range []struct {
		refusal string
		apply   func() error
	}{
		{"the disk key does not decrypt it", func() (err error) { // another member in the snapshots
			for _, state := range stateFiles(nd) {
				dir := filepath.Dir(state)
				err = errors.Join(err, replace(filepath.Join(dir, "meta.json"), `127\.0\.0\.1`, "127.0.0.2"),
					os.Remove(filepath.Join(dir, "meta.checksum")))
			}
			return err
		}},
		{"has not finished creating", func() error { // anybody could initialize it, with the keys of the cluster
			return errors.Join(replace(in("grove.json"), `"checksum": "\w+"`, `"founding": true`),
				os.RemoveAll(in("wal")), os.RemoveAll(in("snapshots")), os.Remove(in("raft.db")))
		}},
	} {
		if err := errors.Join(os.RemoveAll(nd.Data()), damage.Copy(nd.Data(), intact), edit.apply()); err != nil {
			t.Fatal(err)
		}
		c.Restart(nd)
		c.sendKeys(nd, keys)
		c.awaitLog(nd, edit.refusal)
		nd.Kill()
	}
}

// TestCredentialsWithoutTheDiskKey checks that intact files are not deleted as damaged ones.
func TestCredentialsWithoutTheDiskKey(t *testing.T) {
	t.Parallel()
	c, keys, _ := startMigrated(t, 1)
	nd := c.Nodes[0]
	file := filepath.Join(nd.Data(), "credentials.json")
	exchange := func(next []byte) (previous []byte) {
		nd.Kill()
		previous, err := os.ReadFile(file)
		if err == nil && next != nil {
			err = os.WriteFile(file, next, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		return previous
	}
	earlier := exchange(nil)
	c.restartSealed(keys, nd)
	present := exchange(earlier)
	c.Restart(nd)
	c.sendKeys(nd, keys) // the last one ends the process
	c.awaitLog(nd, "a key that credentials.json does not have")
	exchange(present)
	c.restartSealed(keys, nd)
	c.wantKeptSecret()
}
