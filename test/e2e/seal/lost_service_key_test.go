package seal

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/transittest"
)

// TestRewrapLeavesALostKeyVersion retires the version of the service's key that all members use.
func TestRewrapLeavesALostKeyVersion(t *testing.T) {
	t.Parallel()
	service := transittest.Start(t)
	c := start(t, 2, service.Block(false))
	nd, file := c.Nodes[1], filepath.Join(t.TempDir(), "backup.snap")
	c.storeKeptSecret()
	service.RotateKey(2)
	c.rotateSealKey(nd, 2, "sys/grove/rewrap-seal")
	c.WantOutput(nd, 0, "save a new one", "write", "-f", "sys/grove/rewrap-seal")
	c.Await("the members and the snapshots have one seal", func() bool {
		out, _ := c.Operate(nd, "operator", "seal-status")
		return strings.Count(out, "transit, done; former seals: transit") == 2 && !strings.Contains(out, "differs")
	})
	c.WantOutput(nd, 0, "", "operator", "raft", "snapshot", "save", file)
	c.Kill()
	c.Restart(c.Nodes...)
	c.AwaitVoters(2)
	c.wantKeptSecret()
	c.Kill()

	fresh := start(t, 1, service.Block(false))
	fresh.restoreReadable(savedBackup{file: file}, c.Root)
	fresh.wantKeptSecret()
}

func TestRecoveryKeysRestoreUnderAnotherKeyOfTheService(t *testing.T) {
	t.Parallel()
	c := start(t, 1, transittest.Start(t).Block(false))
	keys := e2etest.UnsealKeysIn(c.WantOutput(c.Nodes[0], 0, "", "operator", "rekey"))
	c.WantOutput(c.Nodes[0], 0, "", "secrets", "enable", "-path=secret", "kv-v2")
	backup, keyless := c.takeBackup(), filepath.Join(t.TempDir(), "keyless.snap")
	c.WantOutput(c.Nodes[0], 0, "", "operator", "rekey", "-remove")
	c.WantOutput(c.Nodes[0], 0, "", "operator", "raft", "snapshot", "save", keyless)
	c.Kill()

	service := transittest.Start(t)
	fresh := start(t, 1, service.Block(false))
	nd := fresh.Nodes[0]
	fresh.WantOutput(nd, 2, "seal_key_file", "operator", "raft", "snapshot", "restore", "-force", keyless)
	service.RotateKey(2)
	fresh.WantOutput(nd, 2, "the seal of this cluster works", "operator", "raft", "snapshot", "restore", "-force", backup.file)
	fresh.WantOutput(nd, 0, "", "write", "-f", "sys/grove/rewrap-seal")
	fresh.restoreWithUnsealKeys(backup, c.Root, keys)
	fresh.awaitSealStatus("transit, done") // the leader publishes its seal before it answers
	later := fresh.takeBackup(backup.secrets...)
	fresh.Kill()
	start(t, 1, service.Block(false)).restoreReadable(later, c.Root)
}
