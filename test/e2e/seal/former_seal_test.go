package seal

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

// staticSealWith returns a static seal block with the ID of staticSeal and another key.
func staticSealWith(key string) string {
	return fmt.Sprintf("seal \"static\" {\n  current_key_id = \"a\"\n  current_key = %q\n}\n", key)
}

var foreignSeal = staticSealWith(strings.Repeat("7c", 32))

func (c *cluster) restartWithSeal(nd *grovetest.Node, blocks string) {
	c.T.Helper()
	nd.Kill()
	c.configureSeal(nd, blocks)
	c.Restart(nd)
}

// awaitSealStatus waits until the output of seal-status has a text.
func (c *cluster) awaitSealStatus(text string) {
	c.T.Helper()
	c.Await("seal-status shows "+text, func() bool {
		out, _ := c.Operate(c.Nodes[0], "operator", "seal-status")
		return strings.Contains(out, text)
	})
}

func (c *cluster) awaitSnapshotSeal(want string) {
	c.T.Helper()
	c.Await(fmt.Sprintf("snapshots have the seal %q", want), func() bool {
		return c.AwaitStatus(200, c.Nodes[0], "GET", "sys/grove/seal", c.Root, nil).Text("data", "snapshot_seal") == want
	})
}

// TestUnsealKeysLeadBackFromAnotherSeal starts a node with another environment's block, and then with its own.
func TestUnsealKeysLeadBackFromAnotherSeal(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	nd := c.Nodes[0]
	c.restartWithSeal(nd, shamirBlock)
	old := c.initializeSealed()
	c.storeKeptSecret()
	c.restartWithSeal(nd, foreignSeal)
	c.unsealWhenAsked(nd, old)
	c.awaitLog(nd, "the seal of this node has changed")
	c.awaitSnapshotSeal("static")
	c.restartWithoutSealBlock(nd)
	c.awaitLog(nd, "the configuration does not open the last seal")
	c.restartWithSeal(nd, foreignSeal)
	c.awaitSealStatus("static, done; former seals: shamir")
	keys := e2etest.UnsealKeysIn(c.WantOutput(nd, 0, "Any 2 of", "operator", "rekey", "-key-shares=3", "-key-threshold=2"))
	c.Await("only the new keys are a former seal", func() bool {
		key, err := shamir.Parse(keys[0])
		sets := pki.SealedFile(nd.Data()).UnsealKeysEnvelope().KeySets()
		return err == nil && len(sets) == 1 && sets[0].Lists(key.Fingerprint())
	})

	c.restartWithSeal(nd, shamirBlock)
	c.AwaitStatus(503, nd, "GET", "sys/health", "", nil)
	c.WantOutput(nd, 2, "invalid key", "operator", "unseal", old[0])
	c.unsealWhenAsked(nd, keys)
	c.wantKeptSecret()
	c.awaitSealStatus("shamir, done\n")
	c.awaitSnapshotSeal("")
	c.restartWithSeal(nd, shamirBlock)
	c.unsealWhenAsked(nd, keys)
	c.wantReminderUntilRotation()

	c.restartWithSeal(nd, foreignSeal)
	c.unsealWhenAsked(nd, keys)
	c.awaitSnapshotSeal("static")
	c.awaitFinding("The seal has changed, and a former one still opens the node.")
	folder := t.TempDir()
	awaitBackups := func(want int) {
		c.Await(fmt.Sprint(want, " scheduled snapshots"), func() bool {
			files, _ := filepath.Glob(filepath.Join(folder, "*.snap")) // the pattern is valid
			status, _ := e2etest.Call(nd, "GET", "sys/storage/raft/snapshot-auto/status/daily", c.Root, nil)
			return len(files) == want && strings.HasSuffix(status.Text("data", "last_snapshot_url"), files[want-1])
		})
	}
	c.AwaitStatus(204, nd, "POST", "sys/storage/raft/snapshot-auto/config/daily", c.Root,
		map[string]any{"interval": "24h", "retain": 2, "storage_type": "local", "path_prefix": folder})
	awaitBackups(1)
	c.WantOutput(nd, 0, "static, done\n", "operator", "rotate-seal-key")
	awaitBackups(2)
	c.restartWithSeal(nd, shamirBlock)
	c.awaitLog(nd, "does not start without that block")
}

func TestUnsealKeysLeadBackToNoSeal(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	nd := c.Nodes[0]
	c.storeKeptSecret()
	keys := e2etest.UnsealKeysIn(c.WantOutput(nd, 0, "Any 2 of", "operator", "rekey", "-key-shares=3", "-key-threshold=2"))
	c.restartWithSeal(nd, foreignSeal)
	c.awaitSealStatus("static, done")
	c.restartWithSeal(nd, "")
	c.unsealWhenAsked(nd, keys)
	c.wantKeptSecret()
	c.Await("the keys are in clear", func() bool { return pki.SealType(nd.Data()) == "" })
	c.awaitSnapshotSeal("")
	c.restartWithSeal(nd, "")
	c.wantReminderUntilRotation()
}

func (c *cluster) wantReminderUntilRotation() {
	c.T.Helper()
	c.wantKeptSecret()
	c.awaitFinding("a former key service has encrypted the present seal key")
	c.WantOutput(c.Nodes[0], 0, "Seal Key ID", "operator", "rotate-seal-key")
	c.Await("the reminder ends", func() bool {
		out, _ := c.Operate(c.Nodes[0], "operator", "diagnose", "-format=json")
		return strings.Contains(out, `"findings"`) && !strings.Contains(out, "a former key service")
	})
}

// TestLeaderWithAnotherSeal checks that the difference is reported, and that snapshots keep the cluster's seal.
func TestLeaderWithAnotherSeal(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	first, odd := c.Nodes[0], c.Nodes[1]
	for _, nd := range c.Nodes {
		c.restartWithSeal(nd, staticSeal(false))
	}
	c.Initialize()
	c.storeKeptSecret()
	c.Await("the first node leads", func() bool { return c.isLeaderOrStepsDown(first) })
	c.awaitSnapshotSeal("static")
	c.restartWithSeal(odd, staticSeal(true)+foreignSeal)
	c.awaitSealStatus("the seal of n2 differs")
	c.Await("the first node leads, and refuses a rotation", func() bool { // the restart may have cost it the lead
		out, code := c.Operate(first, "operator", "rotate-seal-key")
		if code == 0 {
			t.Fatalf("got a rotation, want a refusal:\n%s", out)
		}
		return c.isLeaderOrStepsDown(first) && strings.Contains(out, "would end the way back")
	})
	c.Await("the second node leads", func() bool { return c.isLeaderOrStepsDown(odd) })
	c.awaitSealStatus("the seal of n2 differs") // a leader publishes its seal before it answers
	c.awaitFinding("The seal differs from that of the other members.")
	file := filepath.Join(t.TempDir(), "backup.snap")
	c.WantOutput(first, 0, "", "operator", "raft", "snapshot", "save", file)

	c.restartWithSeal(odd, staticSeal(false))
	c.wantKeptSecret()
	c.Await("the difference ends", func() bool {
		out, code := c.Operate(first, "operator", "seal-status")
		return code == 0 && strings.Count(out, "static, done") == 2 && !strings.Contains(out, "differs")
	})
	c.Kill()
	fresh := start(t, 1, staticSeal(false))
	fresh.WantOutput(fresh.Nodes[0], 0, "", "operator", "raft", "snapshot", "restore", "-force", file)
	fresh.Root = c.Root
	fresh.wantKeptSecret()
}

// TestFounderWithAnotherSeal makes the other members non-voters, so that the founder stays the leader.
func TestFounderWithAnotherSeal(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	founder := c.Nodes[0]
	c.restartWithSeal(founder, foreignSeal)
	c.AwaitStatus(501, founder, "GET", "sys/health", "", nil)
	c.Root = c.Expect(200, founder, "PUT", "sys/init", "",
		map[string]any{"recovery_shares": 1, "recovery_threshold": 1}).Text("root_token")
	for _, nd := range c.Nodes[1:] {
		err := c.Configure(nd, "performance_multiplier = 3", "retry_join_as_non_voter = true")
		if err = errors.Join(err, nd.PrependConfig(staticSeal(false))); err != nil {
			t.Fatal(err)
		}
		c.Restart(nd)
	}
	c.awaitSealStatus("the seal of n1 differs")
	c.awaitFinding("The seal of most members does not open new snapshots.")
}

func (c *cluster) awaitFinding(problem string) {
	c.T.Helper()
	c.Await("the finding "+problem, func() bool {
		out, _ := c.Operate(c.Nodes[0], "operator", "diagnose", "-format=json")
		return strings.Contains(out, problem)
	})
}

// isLeaderOrStepsDown reports whether nd leads. Otherwise it asks the leader to step down.
func (c *cluster) isLeaderOrStepsDown(nd *grovetest.Node) bool {
	leader := c.AwaitLeader()
	if leader != nd {
		e2etest.Call(leader, "PUT", "sys/step-down", c.Root, nil) // the caller repeats a failure
	}
	return leader == nd
}

// TestRotationNeedsTheStoredKey replaces the key file of each running member in turn.
func TestRotationNeedsTheStoredKey(t *testing.T) {
	t.Parallel()
	c, dir := newCluster(t, 2), t.TempDir()
	writeKey := func(nd *grovetest.Node, digits string) {
		file := filepath.Join(dir, nd.Name)
		if err := os.WriteFile(file+".new", []byte(strings.Repeat(digits, 32)), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(file+".new", file); err != nil {
			t.Fatal(err)
		}
	}
	for _, nd := range c.Nodes {
		writeKey(nd, "5e")
		c.restartWithSeal(nd, staticSealWith("file://"+filepath.Join(dir, nd.Name)))
	}
	c.Initialize()
	c.storeKeptSecret()
	for _, nd := range c.Nodes {
		writeKey(nd, "7c")
		c.rotateSealKey(nd, 2, "must open its stored keys: "+nd.Name)
		c.WantOutput(nd, 0, "Any 2 of", "operator", "rekey", "-key-shares=3", "-key-threshold=2")
		writeKey(nd, "5e")
	}
	c.rotateSealKey(c.Nodes[0], 0, "Seal Key ID")
	c.Kill()
	c.Restart(c.Nodes...)
	c.wantKeptSecret()
}
