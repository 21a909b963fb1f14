package seal

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/s3test"
)

// restartWithoutSealBlock starts a node with no seal block at all.
func (c *cluster) restartWithoutSealBlock(nd *grovetest.Node) {
	c.T.Helper()
	nd.Kill()
	c.configureSeal(nd, "")
	c.removeFromConfig(nd, keysInClearLine)
	c.Restart(nd)
}

// emptyDataDir stops a node and deletes its data, as when a pod loses its volume.
func (c *cluster) emptyDataDir(nd *grovetest.Node) {
	c.T.Helper()
	nd.Kill()
	if err := os.RemoveAll(nd.Data()); err != nil {
		c.T.Fatal(err)
	}
}

func (c *cluster) wantNoCredentials(nd *grovetest.Node) {
	c.T.Helper()
	if _, err := os.Stat(filepath.Join(nd.Data(), "credentials.json")); !os.IsNotExist(err) {
		c.T.Fatalf("the credentials of %s: got %v, want no file", nd.Name, err)
	}
}

func (c *cluster) wantStoredSeal(nd *grovetest.Node, want string) {
	c.T.Helper()
	if got := pki.SealType(nd.Data()); got != want {
		c.T.Fatalf("%s: got the seal %q, want %q", nd.Name, got, want)
	}
}

func TestImpliedSealLastsThroughRekeyAndRestart(t *testing.T) {
	t.Parallel()
	c := newClusterWithOnly(t, 2)
	keys := c.runInitScript(false)
	c.storeKeptSecret()
	c.Await("both nodes are protected", func() bool {
		out, _ := c.Operate(c.Nodes[0], "operator", "seal-status")
		return strings.Count(out, "shamir, done") == 2
	})
	c.WantOutput(c.Nodes[0], 2, "remove that seal", "operator", "rekey", "-remove")
	c.WantOutput(c.Nodes[1], 0, "Vault is sealed", "operator", "seal")
	c.unseal(c.Nodes[1], keys[2:]...)
	c.AwaitVoters(2)

	keys = e2etest.UnsealKeysIn(c.WantOutput(c.Nodes[0], 0, "Any 2 of",
		"operator", "rekey", "-lost-keys", "-key-shares=3", "-key-threshold=2"))
	c.awaitOnlyKeys(keys)
	c.restartSealed(keys, c.Nodes...)
	c.wantKeptSecret()
}

func TestEmptyNodeReturnsAtOnceWithOneRoundOfKeys(t *testing.T) {
	t.Parallel()
	c, keys := startSealed(t, 3)
	last := c.Nodes[2]
	c.emptyDataDir(last)
	c.Restart(last)
	c.AwaitStatus(200, last, "PUT", "sys/unseal", "", map[string]any{"key": keys[0]})
	c.unseal(last, keys[1])
	c.wantKeptSecret()
}

func TestRestoreWarnsOfKeysInClearUnlessTheNodeAsks(t *testing.T) {
	t.Parallel()
	const warning = "KEYS IN CLEAR"
	old, keys := startSealed(t, 1)
	file, keysFile := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(keysFile, []byte(strings.Join(keys, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	old.WantOutput(old.Nodes[0], 0, "", "operator", "raft", "snapshot", "save", file)
	c := start(t, 1)
	nd := c.Nodes[0]
	restore := func(want string, flags ...string) string {
		return c.WantOutput(nd, 0, want, append([]string{"operator", "raft", "snapshot", "restore", "-force"}, append(flags, file)...)...)
	}
	if out := restore("", "-dry-run"); strings.Contains(out, warning) {
		t.Errorf("with the disabled seal: got %q, want no warning of it", out)
	}
	c.restartWithoutSealBlock(nd)
	c.AwaitVoters(1)
	restore(warning, "-dry-run")
	restore(warning, "-dry-run", "-keys-file="+keysFile)
	restore("unseal -migrate")
	c.unseal(nd, keys[:2]...)
	c.Root = old.Root
	for _, key := range keys[:2] {
		c.WantOutput(nd, 0, "", "operator", "unseal", "-migrate", key)
	}
	c.wantStoredSeal(nd, "shamir")
	c.wantKeptSecret()
}

func TestFounderWithoutKeyHoldersRefuses(t *testing.T) {
	t.Parallel()
	const choices = `seal "shamir" { disabled = true }`
	t.Run("only the root token", func(t *testing.T) {
		t.Parallel()
		c := newClusterWithOnly(t, 1)
		nd := c.Nodes[0]
		c.Restart(nd)
		c.AwaitStatus(501, nd, "GET", "sys/health", "", nil)
		c.WantOutput(nd, 2, choices, "operator", "init", "-field=root_token")
		c.Expect(400, nd, "PUT", "sys/init", "", map[string]any{"recovery_shares": 1, "recovery_threshold": 1})
		c.wantNoCredentials(nd)
		c.initializeSealed()
	})
	t.Run("a cluster key", func(t *testing.T) {
		t.Parallel()
		c := newCluster(t, 2)
		refused, founder := c.Nodes[1], c.Nodes[0]
		c.restartWithoutSealBlock(refused)
		c.AwaitStatus(501, refused, "GET", "sys/health", "", nil)
		c.WantOutput(refused, 2, choices, "operator", "init")
		c.wantNoCredentials(refused)

		// The refusal leaves no keys behind that would seal the node when it joins.
		c.Restart(founder)
		c.Initialize()
		c.wantStoredSeal(refused, "")
	})
	t.Run("initialize blocks", func(t *testing.T) {
		t.Parallel()
		c := newClusterWithOnly(t, 1, initializeExample(t))
		nd := c.Nodes[0]
		c.WantOutput(nd, 1, choices, "validate", nd.Config())
		c.WantOutput(nd, 1, choices, "server", "-config="+nd.Config())
		c.wantNoCredentials(nd)
	})
	t.Run("initialize blocks and retry_join", func(t *testing.T) {
		t.Parallel()
		c := newClusterWithOnly(t, 2, initializeExample(t))
		c.Restart(c.Nodes...)
		c.Await("the founder exits", func() bool { return !c.Nodes[0].Running() })
		c.awaitLog(c.Nodes[0], "\n  "+choices) // on a line of its own, so that it can be copied
		for _, nd := range c.Nodes {
			c.wantNoCredentials(nd)
		}
	})
}

// TestClusterWithoutSealGoesOnUntilOneCommandSealsIt treats a cluster as one of an earlier release.
func TestClusterWithoutSealGoesOnUntilOneCommandSealsIt(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.storeKeptSecret()
	keys := e2etest.UnsealKeysIn(c.WantOutput(c.Nodes[0], 0, "Any 2 of", "operator", "rekey", "-key-shares=3", "-key-threshold=2"))
	last := c.Nodes[2]
	c.emptyDataDir(last)
	for _, nd := range c.Nodes {
		c.restartWithoutSealBlock(nd)
	}
	c.AwaitVoters(3)
	for _, nd := range c.Nodes {
		c.unseal(nd, keys...) // only -migrate seals a disk
		c.wantStoredSeal(nd, "")
	}

	for _, nd := range c.Nodes {
		c.WantOutput(nd, 2, "invalid key", "operator", "unseal", "-migrate", strings.Repeat("02", 33))
		c.WantOutput(nd, 0, "1/2", "operator", "unseal", "-migrate", keys[0])
		c.wantStoredSeal(nd, "")
		c.WantOutput(nd, 0, "", "operator", "unseal", "-migrate", keys[2])
		c.wantStoredSeal(nd, "shamir")
	}
	c.awaitSealStatus("shamir, pending: the log and the snapshots")
	c.restartSealed(keys, c.Nodes...)
	c.wantKeptSecret()

	// The cluster key no longer admits a replacement.
	c.emptyDataDir(last)
	c.Restart(last)
	c.awaitLog(last, "would store its keys in clear")
	c.wantNoCredentials(last)
	c.unsealWhenAsked(last, keys)
	c.wantKeptSecret()
	c.wantStoredSeal(last, "shamir")
}

func TestClusterWithSealAdmitsNoNodeInClearUnlessItAsks(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	founder, inClear, forgotten := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	c.restartWithSeal(founder, staticSeal(false))
	c.AwaitStatus(501, founder, "GET", "sys/health", "", nil)
	c.Root = c.Expect(200, founder, "PUT", "sys/init", "", map[string]any{}).Text("root_token")
	c.Restart(inClear)
	c.AwaitStatus(200, inClear, "GET", "auth/token/lookup-self", c.Root, nil)
	c.wantStoredSeal(inClear, "")

	c.removeFromConfig(forgotten, keysInClearLine, retryJoinBlock)
	c.Restart(forgotten)
	c.AwaitStatus(501, forgotten, "GET", "sys/health", "", nil)
	token := "-join-token=" + c.Write("sys/grove/join-token", nil).Text("data", "join_token")
	for _, through := range []*grovetest.Node{founder, inClear} {
		c.WantOutput(forgotten, 2, "would store its keys in clear", "operator", "raft", "join", through.URL)
		c.WantOutput(forgotten, 2, "would store its keys in clear", "operator", "raft", "join", token, through.URL)
	}
	c.wantNoCredentials(forgotten)

	// The refusals have not used the token up.
	forgotten.Kill()
	if err := forgotten.PrependConfig(staticSeal(false)); err != nil {
		t.Fatal(err)
	}
	c.Restart(forgotten)
	c.AwaitStatus(501, forgotten, "GET", "sys/health", "", nil)
	c.WantOutput(forgotten, 0, "true", "operator", "raft", "join", token, founder.URL)
}

func TestStandbyInClearFollowsNoSealedPrimaryUnlessItAsks(t *testing.T) {
	t.Parallel()
	for name, primary := range map[string]struct {
		blocks string
		status int
	}{
		"key service": {staticSeal(false), 400},
		"unseal keys": {shamirBlock, 400},
		"no seal":     {"", 200},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store, a, b := s3test.Start(t), newCluster(t, 1, primary.blocks), start(t, 1)
			a.Restart(a.Nodes...)
			a.AwaitStatus(501, a.Nodes[0], "GET", "sys/health", "", nil)
			out := a.WantOutput(a.Nodes[0], 0, "", "operator", "init", "-key-shares=1")
			a.Root = strings.Fields(out)[3]
			keys := strings.Fields(strings.SplitN(out, "Key 1:", 2)[1])[:1]
			a.unseal(a.Nodes[0], keys...)
			a.AwaitVoters(1)
			a.Write(archiveRoutes+"config", s3Archive(store, map[string]any{}))
			a.AwaitShipped()

			atB, follow := b.Nodes[0], s3Archive(store, map[string]any{"unseal_keys": keys})
			b.restartWithoutSealBlock(atB)
			b.AwaitVoters(1)
			r := b.Expect(primary.status, atB, "POST", standbyRoutes+"follow", b.Root, follow)
			if primary.status == 200 {
				return
			}
			if !strings.Contains(r.Raw, "would store its keys in clear") {
				t.Errorf("got %s, want a refusal that names the missing seal", r.Raw)
			}
			b.restartWithSeal(atB, disabledShamirBlock)
			b.AwaitVoters(1)
			b.Write(standbyRoutes+"follow", follow)
		})
	}
}

// TestDisabledKeyServiceLeadsToUnsealKeys checks that only the disabled seal "shamir" stores keys in clear.
func TestDisabledKeyServiceLeadsToUnsealKeys(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	nd := c.Nodes[0]
	c.restartWithSeal(nd, staticSeal(false))
	c.Initialize()
	c.storeKeptSecret()
	keys := e2etest.UnsealKeysIn(c.WantOutput(nd, 0, "Any 2 of", "operator", "rekey", "-key-shares=3", "-key-threshold=2"))
	nd.Kill()
	c.configureSeal(nd, staticSeal(true))
	c.removeFromConfig(nd, keysInClearLine)
	c.Restart(nd)
	c.awaitSealStatus("unseal -migrate")
	c.wantStoredSeal(nd, "static")
	for _, key := range keys[:2] {
		c.WantOutput(nd, 0, "", "operator", "unseal", "-migrate", key)
	}
	c.restartWithoutSealBlock(nd)
	c.unsealWhenAsked(nd, keys)
	c.wantKeptSecret()
	c.wantStoredSeal(nd, "shamir")
}
