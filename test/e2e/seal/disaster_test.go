package seal

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/transittest"
)

func TestBackupAroundARotationSurvivesTheLossOfAllNodes(t *testing.T) {
	t.Parallel()
	for kind, block := range map[string]func(*testing.T) string{
		"none":    func(*testing.T) string { return "" },
		"static":  func(*testing.T) string { return staticSeal(false) },
		"transit": func(t *testing.T) string { return transittest.Start(t).Block(false) },
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			testBackupAroundARotation(t, block(t))
		})
	}
}

// testBackupAroundARotation runs the backup steps of the manual without pauses, and restores both
// snapshots on new clusters by each documented way. env holds the variables that a command needs for
// the seal block.
func testBackupAroundARotation(t *testing.T, block string, env ...string) {
	c := start(t, 3, block)
	for _, nd := range c.Nodes {
		nd.Env = env
	}
	unsealKeys := e2etest.UnsealKeysIn(c.WantOutput(c.Nodes[1], 0, "open a snapshot", "operator", "rekey"))
	c.WantOutput(c.Nodes[0], 0, "", "secrets", "enable", "-path=secret", "kv-v2")
	before := c.takeBackup()
	c.rotateSealKey(c.Nodes[0], 0, "Seal Key ID")
	after := c.takeBackup(before.secrets...)
	c.Kill()
	if before.sealKey == after.sealKey {
		t.Fatal("got the previous seal key after the rotation")
	}

	fresh := start(t, 1)
	for _, b := range []savedBackup{after, before} {
		fresh.restoreWithUnsealKeys(b, c.Root, unsealKeys)
	}
	// The unseal keys are now those of the new cluster, also after a rotation there.
	fresh.WantOutput(fresh.Nodes[0], 0, "", "operator", "rotate-seal-key")
	again := fresh.takeBackup(before.secrets...)
	fresh.Kill()
	start(t, 2).restoreWithUnsealKeys(again, c.Root, unsealKeys)

	keyFile := filepath.Join(t.TempDir(), "seal.key")
	if err := os.WriteFile(keyFile, []byte(after.sealKey), 0o600); err != nil {
		t.Fatal(err)
	}
	start(t, 1, fmt.Sprintf("seal_key_file = %q", keyFile)).restoreReadable(after, c.Root)
	if block != "" {
		sealed := start(t, 1, block)
		sealed.restoreReadable(before, c.Root)
		sealed.restoreReadable(after, c.Root)
	}
}

// savedBackup is what an operator keeps, with the names of the secrets in it.
type savedBackup struct {
	file, sealKey string
	encrypted     bool
	secrets       []string // each has its name as its value
}

// takeBackup saves the seal key from the last node, adds a secret, and saves a snapshot.
func (c *cluster) takeBackup(earlier ...string) savedBackup {
	c.T.Helper()
	last, name := c.Nodes[len(c.Nodes)-1], fmt.Sprint("password-", len(earlier))
	b := savedBackup{file: filepath.Join(c.T.TempDir(), "backup.snap"), secrets: append([]string{name}, earlier...)}
	b.sealKey = c.WantOutput(last, 0, "gsk.", "operator", "seal-key", "-config="+last.Config())
	c.WantOutput(last, 0, "", "kv", "put", "secret/"+name, "value="+name)
	if out := c.WantOutput(last, 0, "Saved", "operator", "raft", "snapshot", "save", b.file); strings.Contains(out, "seal key") {
		c.T.Errorf("got a warning about a snapshot that unseal keys open:\n%s", out)
	}
	out := c.WantOutput(last, 0, "or 3 unseal keys", "operator", "raft", "snapshot", "inspect", "-format=json", b.file)
	b.encrypted = strings.Contains(out, `"encrypted": true`)
	return b
}

func (c *cluster) restoreWithUnsealKeys(b savedBackup, root string, keys []string) {
	c.T.Helper()
	nd := c.Nodes[len(c.Nodes)-1]
	c.WantOutput(nd, 0, "WOULD BE UNREADABLE", "operator", "raft", "snapshot", "restore", "-force", "-dry-run", b.file)
	out := c.WantOutput(nd, 0, "node 3 unseal keys", "operator", "raft", "snapshot", "restore", "-force", b.file)
	pending := strings.Contains(out, "nothing is restored yet")
	if pending && !b.encrypted {
		c.T.Errorf("got a restore that waits for the keys of a snapshot in clear:\n%s", out)
	}
	earlierRoot := c.Root
	c.Root = root
	c.WantOutput(nd, 2, "not one of the unseal keys", "operator", "unseal", strings.Repeat("02", 33))
	c.unseal(nd, keys[4], keys[0])
	c.WantOutput(nd, 0, "2/3", "operator", "unseal", keys[0])
	c.wantSealStatus(nd, map[string]any{"t": 3.0, "n": 5.0, "progress": 2.0})
	if pending {
		c.Expect(200, nd, "GET", "auth/token/lookup-self", earlierRoot, nil)
	} else {
		c.Expect(503, nd, "GET", "secret/data/"+b.secrets[0], root, nil)
	}
	c.unseal(nd, keys[2], keys[1])
	c.wantSealStatus(nd, map[string]any{"progress": 0.0, "warnings": nil})
	c.wantSecrets(b)
}

func (c *cluster) restoreReadable(b savedBackup, root string) {
	c.T.Helper()
	for _, dryRun := range []string{"-dry-run=true", "-dry-run=false"} {
		c.WantOutput(c.Nodes[0], 0, `"secrets_readable": true`, "operator", "raft", "snapshot", "restore", "-force", "-format=json", dryRun, b.file)
	}
	c.Root = root
	c.wantSecrets(b)
}

func (c *cluster) wantSecrets(b savedBackup) {
	c.T.Helper()
	for _, nd := range c.Nodes {
		for _, name := range b.secrets {
			c.WantOutput(nd, 0, name, "kv", "get", "-field=value", "secret/"+name)
		}
	}
}

func TestClusterWithoutUnsealKeysIsWarned(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	nd, file := c.Nodes[0], filepath.Join(t.TempDir(), "backup.snap")
	c.WantOutput(nd, 0, "", "operator", "rekey", "-remove")
	c.WantOutput(nd, 0, "only with its seal key", "operator", "raft", "snapshot", "save", file)
	c.WantOutput(nd, 0, "grove operator rekey", "operator", "seal-status")
	c.WantOutput(nd, 0, "save the output of `grove operator seal-key`", "operator", "rotate-seal-key")
	fresh := start(t, 1)
	nd = fresh.Nodes[0]
	fresh.WantOutput(nd, 0, "seal_key_file", "operator", "raft", "snapshot", "restore", "-force", "-dry-run", file)
	fresh.WantOutput(nd, 0, "THIS IS A COPY", "operator", "raft", "snapshot", "restore", "-force", "-dry-run", file)

	// A rekey after the restore opens none of the restored secrets, so the warning stays.
	const foreign = "restored secrets need the seal key"
	out, _ := fresh.Operate(nd, "operator", "raft", "snapshot", "restore", "-force", file)
	if !strings.Contains(out, "SEALED DATA CANNOT BE READ") || !strings.Contains(out, "THIS IS A COPY") {
		t.Errorf("got %q, want warnings of the sealed data and of the leases", out)
	}
	fresh.Root, file = c.Root, filepath.Join(t.TempDir(), "later.snap")
	fresh.WantOutput(nd, 0, "", "operator", "rekey")
	fresh.WantOutput(nd, 0, foreign, "operator", "seal-status")
	fresh.WantOutput(nd, 0, foreign, "operator", "raft", "snapshot", "save", file)
	fresh.WantOutput(nd, 0, foreign, "operator", "raft", "snapshot", "inspect", file)
}

func TestFailingSealShowsWhileTheNodeServes(t *testing.T) {
	t.Parallel()
	service, tokenFile := transittest.Start(t), filepath.Join(t.TempDir(), "token")
	writeToken := func(token string) {
		if err := os.WriteFile(tokenFile, []byte(token+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	service.GrantSeconds(1)
	writeToken(transittest.Token)
	c := start(t, 1, strings.Replace(service.Block(false), transittest.Token, "file://"+tokenFile, 1))
	nd := c.Nodes[0]
	awaitMetric := func(line string) {
		c.Await(line, func() bool {
			return strings.Contains(c.Expect(200, nd, "GET", "sys/metrics?format=prometheus", c.Root, nil).Raw, line)
		})
	}
	writeToken("a-dead-token")
	awaitMetric("grove_seal_failing 1")
	c.awaitLog(nd, "may stay sealed at its next start")
	c.WantOutput(nd, 0, "answers with the status 403", "status")
	c.WantOutput(nd, 0, "transit, failing", "operator", "seal-status")
	c.wantValid(c.batchToken())
	writeToken(transittest.Token)
	awaitMetric("grove_seal_failing 0")
}

func TestKeysThatAreMadeDuringARestoreStayValid(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	oldKeys := e2etest.UnsealKeysIn(c.WantOutput(c.Nodes[0], 0, "", "operator", "rekey"))
	c.WantOutput(c.Nodes[0], 0, "", "secrets", "enable", "-path=secret", "kv-v2")
	first := c.takeBackup()

	next, file := start(t, 1), filepath.Join(t.TempDir(), "early.snap")
	nd := next.Nodes[0]
	next.WantOutput(nd, 0, "", "operator", "raft", "snapshot", "restore", "-force", first.file)
	next.Root = c.Root
	newKeys := e2etest.UnsealKeysIn(next.WantOutput(nd, 0, "need those keys too", "operator", "rekey"))
	next.WantOutput(nd, 0, "need those keys too", "operator", "raft", "snapshot", "save", file)
	next.WantOutput(nd, 0, "restored secrets need 3 unseal keys", "operator", "raft", "snapshot", "inspect", file)
	next.unseal(nd, oldKeys[:3]...)
	start(t, 1).restoreWithUnsealKeys(next.takeBackup(first.secrets...), c.Root, newKeys)
}

func TestSealedClusterWithoutRecoveryKeysIsWarned(t *testing.T) {
	t.Parallel()
	c := start(t, 1, staticSeal(false))
	nd, file := c.Nodes[0], filepath.Join(t.TempDir(), "backup.snap")
	c.WantOutput(nd, 0, "", "operator", "rekey", "-remove")
	c.WantOutput(nd, 0, "has changed nothing", "operator", "unseal", strings.Repeat("02", 33))
	c.WantOutput(nd, 0, "no recovery keys", "operator", "raft", "snapshot", "save", file)
}
