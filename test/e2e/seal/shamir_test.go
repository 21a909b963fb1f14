package seal

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

const (
	shamirBlock         = "seal \"shamir\" {}\n"
	disabledShamirBlock = "seal \"shamir\" { disabled = true }\n"
)

// startSealed starts a cluster of which two of three unseal keys are the seal, and stores a secret.
func startSealed(t *testing.T, n int) (*cluster, []string) {
	t.Helper()
	c := newCluster(t, n, shamirBlock)
	c.Restart(c.Nodes...)
	keys := c.initializeSealed()
	c.storeKeptSecret()
	return c, keys
}

func (c *cluster) initializeSealed() []string {
	c.T.Helper()
	c.AwaitStatus(501, c.Nodes[0], "GET", "sys/health", "", nil)
	r := c.Expect(200, c.Nodes[0], "PUT", "sys/init", "", map[string]any{"secret_shares": 3, "secret_threshold": 2})
	keys := keysOf(r)
	c.Root = r.Text("root_token")
	for _, nd := range c.Nodes {
		c.unsealWhenAsked(nd, keys)
	}
	c.AwaitVoters(len(c.Nodes))
	return keys
}

func keysOf(r grovetest.Response) []string {
	var body struct{ Keys []string }
	json.Unmarshal([]byte(r.Raw), &body) // the callers notice missing keys
	return body.Keys
}

// unsealWhenAsked waits until a node is sealed, and gives it two keys.
func (c *cluster) unsealWhenAsked(nd *grovetest.Node, keys []string) {
	c.T.Helper()
	c.AwaitStatus(503, nd, "GET", "sys/health", "", nil)
	c.AwaitStatus(200, nd, "PUT", "sys/unseal", "", map[string]any{"key": keys[0]})
	if r := c.AwaitStatus(200, nd, "PUT", "sys/unseal", "", map[string]any{"key": keys[1]}); r.Body["sealed"] != false {
		c.T.Fatalf("%s after the last key: got %s, want it unsealed", nd.Name, r.Raw)
	}
}

// restartSealed kills and starts nodes, and gives them two keys.
func (c *cluster) restartSealed(keys []string, nodes ...*grovetest.Node) {
	c.T.Helper()
	for _, nd := range nodes {
		nd.Kill()
	}
	c.Restart(nodes...)
	for _, nd := range nodes {
		c.unsealWhenAsked(nd, keys)
	}
}

func (c *cluster) storeKeptSecret() {
	c.Write("sys/mounts/kept", map[string]any{"type": "kv"})
	c.Write("kept/a", map[string]any{"value": "kept"})
}

func (c *cluster) wantKeptSecret() {
	c.T.Helper()
	for _, nd := range c.Nodes {
		if got := c.AwaitStatus(200, nd, "GET", "kept/a", c.Root, nil).Text("data", "value"); got != "kept" {
			c.T.Fatalf("%s: got the secret %q, want %q", nd.Name, got, "kept")
		}
	}
}

// generateRootWithKeys makes a root token with the commands of Vault's runbook.
func (c *cluster) generateRootWithKeys(nd *grovetest.Node, keys []string) string {
	c.T.Helper()
	run := func(args ...string) string {
		return strings.TrimSpace(c.WantOutput(nd, 0, "", append([]string{"operator", "generate-root"}, args...)...))
	}
	otp := run("-generate-otp")
	nonce := run("-init", "-otp="+otp, "-field=nonce")
	var encoded string
	for _, key := range keys {
		encoded = run("-nonce="+nonce, "-field=encoded_token", key)
	}
	return run("-decode="+encoded, "-otp="+otp)
}

// TestShamirRunbook follows the steps of OpenBao's Helm chart for three Raft nodes.
func TestShamirRunbook(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	first := c.Nodes[0]
	for _, nd := range c.Nodes {
		c.startLikeVault(nd, false, shamirBlock)
	}
	c.wantSealStatus(first, map[string]any{"initialized": false, "sealed": true, "t": 0.0, "recovery_seal": false})
	c.WantOutput(first, 2, "you must keep the keys", "operator", "init", "-field=root_token")
	c.WantOutput(first, 1, "want unseal_keys_b64", "operator", "init", "-field=recovery_keys_b64")
	out := c.WantOutput(first, 0, "unseal a node after each start", "operator", "init")
	keys := e2etest.UnsealKeysIn(out)
	c.Root = strings.Fields(out)[3]
	c.WantOutput(first, 2, "0/3", "status")
	c.WantOutput(first, 2, "already initialized", "operator", "init")
	c.Expect(503, first, "GET", "sys/mounts", c.Root, nil)

	c.unseal(first, keys[0], keys[0], keys[1])
	c.WantOutput(first, 2, "invalid key", "operator", "unseal", strings.Repeat("02", 33))
	c.WantOutput(first, 2, "valid hex or base64", "operator", "unseal", "text")
	c.wantSealStatus(first, map[string]any{"initialized": true, "sealed": true, "t": 3.0, "n": 5.0, "progress": 2.0})
	metrics := c.Expect(200, first, "GET", "sys/metrics?format=prometheus", "", nil).Raw
	if !strings.Contains(metrics, "grove_wrong_unseal_keys_total 2") {
		t.Errorf("got the metrics\n%s\nwant two wrong keys", metrics)
	}
	c.WantOutput(first, 0, "0/3", "operator", "unseal", "-reset")
	c.unseal(first, keys[2:]...)
	c.storeKeptSecret()
	for _, nd := range c.Nodes[1:] {
		c.WantOutput(nd, 0, "true", "operator", "raft", "join", first.URL)
		if r := c.Expect(503, nd, "GET", "sys/health", "", nil); r.Body["initialized"] != true {
			t.Errorf("a waiting node: got %s, want it initialized", r.Raw)
		}
		c.unseal(nd, keys[:2]...)
		r := c.Expect(200, nd, "PUT", "sys/unseal", "", map[string]any{"key": keys[2]})
		if r.Body["sealed"] != false || r.Body["t"] != 3.0 || r.Body["n"] != 5.0 {
			t.Errorf("the last key of a joining node: got %s, want it unsealed with 3 of 5", r.Raw)
		}
	}
	c.AwaitVoters(3)

	c.Kill()
	c.Restart(c.Nodes...)
	for _, nd := range c.Nodes {
		c.AwaitStatus(503, nd, "GET", "sys/health", "", nil)
		c.unseal(nd, keys[1:4]...)
	}
	c.wantKeptSecret()

	leader := c.AwaitLeader()
	c.Expect(403, leader, "PUT", "sys/seal", c.Create(leader, c.Root,
		map[string]any{"policies": []string{"default"}}), nil)
	c.WantOutput(leader, 0, "Vault is sealed", "operator", "seal")
	c.Expect(503, leader, "GET", "kept/a", c.Root, nil)
	c.WantOutput(leader, 2, "node is sealed", "status", "-health")
	c.unseal(leader, keys[:3]...)
	c.AwaitVoters(3)
	c.Root = c.generateRootWithKeys(first, keys[2:])
	c.wantKeptSecret()
	if ttl := c.WantOutput(first, 0, "", "token", "lookup", "-field=ttl"); !strings.HasPrefix(ttl, "0") {
		t.Errorf("got a generated root token with the TTL %s, want none", ttl)
	}
}

// TestShamirMigration takes a cluster from no seal to unseal keys, to a key service, and both ways back.
func TestShamirMigration(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	nd := c.Nodes[0]
	c.storeKeptSecret()
	c.WantOutput(nd, 2, "cannot be sealed", "operator", "seal")
	keys := e2etest.UnsealKeysIn(c.WantOutput(nd, 0, "Any 2 of", "operator", "rekey", "-key-shares=3", "-key-threshold=2"))
	restartWith := func(blocks string) {
		nd.Kill()
		c.configureSeal(nd, blocks)
		c.Restart(nd)
	}
	wantStored := func(want string) {
		t.Helper()
		c.wantKeptSecret()
		c.Await("the keys are stored under the seal "+want, func() bool { return pki.SealType(nd.Data()) == want })
	}
	takeUp := func(blocks, before string) {
		t.Helper()
		restartWith(blocks)
		c.wantKeptSecret()
		c.unseal(nd, keys...) // only -migrate seals a disk
		c.WantOutput(nd, 2, "invalid key", "operator", "unseal", "-migrate", strings.Repeat("02", 33))
		c.WantOutput(nd, 0, "1/2", "operator", "unseal", "-migrate", keys[0])
		c.wantSealStatus(nd, map[string]any{"sealed": false, "migration": true})
		wantStored(before)
		c.WantOutput(nd, 0, "", "operator", "unseal", "-migrate", keys[2])
		c.WantOutput(nd, 0, "shamir, pending: the log and the snapshots", "operator", "seal-status")
		c.WantOutput(nd, 0, "sealed", "operator", "seal")
		c.unsealWhenAsked(nd, keys)
		wantStored("shamir")
		c.WantOutput(nd, 0, "shamir, done", "operator", "seal-status")
		c.restartSealed(keys, nd)
		wantStored("shamir")
	}

	takeUp(shamirBlock, "")
	c.WantOutput(nd, 2, "remove that seal", "operator", "rekey", "-remove")
	c.restartWithoutSealBlock(nd)
	c.unsealWhenAsked(nd, keys)
	wantStored("shamir")
	restartWith(staticSeal(false))
	c.unsealWhenAsked(nd, keys)
	wantStored("static")
	takeUp(staticSeal(true)+shamirBlock, "static")
	restartWith(disabledShamirBlock)
	c.unsealWhenAsked(nd, keys)
	wantStored("")
	c.restartWithoutSealBlock(nd)
	wantStored("")
}

// TestShamirRestore restores a snapshot on a new cluster that has other unseal keys.
func TestShamirRestore(t *testing.T) {
	t.Parallel()
	old, keys := startSealed(t, 1)
	old.Write("sys/grove/rotate-seal-key", nil)
	file := filepath.Join(t.TempDir(), "backup.snap")
	old.WantOutput(old.Nodes[0], 0, "", "operator", "raft", "snapshot", "save", file)
	old.Kill()
	for name, restarts := range map[string]bool{"the keys follow at once": false, "the node restarts first": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, interim := startSealed(t, 1)
			nd := c.Nodes[0]
			c.WantOutput(nd, 0, "SEALED DATA", "operator", "raft", "snapshot", "restore", "-force", file)
			c.Root = old.Root
			if restarts {
				c.restartSealed(interim, nd)
			}
			c.unseal(nd, keys[:2]...)
			c.wantKeptSecret()
			c.awaitOnlyKeys(keys)
			c.restartSealed(keys, nd)
			c.wantKeptSecret()
		})
	}
}

// TestShamirRestoreWithoutUnsealKeys restores a snapshot that brings no keys, as those of release 0.5.0.
// The keys that seal the nodes then give a root token, except for those that a rekey has ended.
func TestShamirRestoreWithoutUnsealKeys(t *testing.T) {
	t.Parallel()
	old := start(t, 1)
	old.storeKeptSecret()
	old.WantOutput(old.Nodes[0], 0, "", "operator", "rekey", "-remove")
	file := filepath.Join(t.TempDir(), "backup.snap")
	old.WantOutput(old.Nodes[0], 0, "", "operator", "raft", "snapshot", "save", file)
	old.Kill()
	c, ended := startSealed(t, 3)
	leader := c.AwaitLeader()
	stopped := c.Nodes[(slices.Index(c.Nodes, leader)+1)%3]
	stopped.Kill()
	keys := c.rekey(leader, ended, false)
	c.WantOutput(leader, 0, "SEALED DATA", "operator", "raft", "snapshot", "restore", "-force", file)
	c.Create(leader, old.Root, map[string]any{"type": "batch", "policies": []string{"default"}}) // needs a data key
	c.Root = c.generateRootWithKeys(leader, keys[:2])
	c.Expect(200, leader, "GET", "sys/mounts", c.Root, nil)

	c.restartSealed(ended, stopped)
	nonce := c.AwaitStatus(200, stopped, "PUT", "sys/generate-root/attempt", "", nil).Text("nonce")
	c.AwaitStatus(400, stopped, "PUT", "sys/generate-root/update", "", map[string]any{"nonce": nonce, "key": ended[0]})
	c.restartSealed(c.rekey(leader, keys, false), leader)
}

// TestShamirDamagedCredentials checks that a node ends with a clear error instead of waiting for ever.
func TestShamirDamagedCredentials(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, shamirBlock)
	nd := c.Nodes[0]
	damaged := `{"format_version": 2, "seal": {"type": "shamir", "wrapped_key": "AAAA"}}`
	if err := os.MkdirAll(nd.Data(), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(nd.Data(), "credentials.json"), []byte(damaged), 0o600); err != nil {
		t.Fatal(err)
	}
	c.Restart(nd)
	c.awaitLog(nd, "names no unseal keys")
}

func TestShamirGuide(t *testing.T) {
	t.Parallel()
	e2etest.NeedPrograms(t, "awk")
	c := newCluster(t, 1, shamirBlock)
	c.Restart(c.Nodes...)
	c.AwaitStatus(501, c.Nodes[0], "GET", "sys/health", "", nil)
	c.OpenPage("docs/unseal-keys.md").Follow()
}
