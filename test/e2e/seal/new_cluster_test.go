package seal

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/transittest"
)

// keysInClearLine matches the block with which the nodes of other tests store their keys in clear.
var keysInClearLine = regexp.MustCompile(`(?m)^seal "shamir" \{ disabled = true \}\n`)

// removeFromConfig deletes the matches of patterns from the configuration of a node.
func (c *cluster) removeFromConfig(nd *grovetest.Node, patterns ...*regexp.Regexp) {
	text := cmdtest.ReadFile(c.T, nd.Config())
	for _, pattern := range patterns {
		text = pattern.ReplaceAllString(text, "")
	}
	cmdtest.WriteFile(c.T, nd.Config(), text)
}

// newClusterWithOnly configures nodes that have no cluster key, and no seal block but those in blocks.
func newClusterWithOnly(t *testing.T, n int, blocks ...string) *cluster {
	c := newCluster(t, n, blocks...)
	for _, nd := range c.Nodes {
		c.removeFromConfig(nd, keysInClearLine, clusterKeyLine)
	}
	return c
}

// runInitScript starts the nodes, and then runs the usual script of Vault's users: init on the first node, and
// three keys for each node, without a pause or a second attempt. It returns the five keys.
func (c *cluster) runInitScript(raftJoin bool) []string {
	c.T.Helper()
	c.Restart(c.Nodes...)
	for _, nd := range c.Nodes {
		c.AwaitStatus(200, nd, "GET", "sys/seal-status", "", nil)
	}
	out := c.WantOutput(c.Nodes[0], 0, "Unseal Key 5", "operator", "init")
	keys := e2etest.UnsealKeysIn(out)
	c.Root = strings.Fields(out)[3]
	for i, nd := range c.Nodes {
		if raftJoin && i > 0 {
			c.WantOutput(nd, 0, "true", "operator", "raft", "join", c.Nodes[0].URL)
		}
		c.unseal(nd, keys[:3]...)
	}
	c.AwaitVoters(len(c.Nodes))
	return keys
}

// TestNewClusterRevealsNothingWithoutItsSeal starts a cluster in each way that the manual describes, and then
// treats its data directories and a backup as stolen.
func TestNewClusterRevealsNothingWithoutItsSeal(t *testing.T) {
	t.Parallel()
	withKeyService := func(t *testing.T, block string) (*cluster, []string) {
		c := newClusterWithOnly(t, 2, block)
		c.Restart(c.Nodes...)
		c.Initialize()
		return c, nil
	}
	// Each way returns a running cluster, and its unseal keys if they are the seal.
	for name, way := range map[string]func(*testing.T) (*cluster, []string){
		"no seal block and retry_join": func(t *testing.T) (*cluster, []string) {
			c := newClusterWithOnly(t, 3)
			return c, c.runInitScript(false)
		},
		"no seal block and raft join": func(t *testing.T) (*cluster, []string) {
			c := newClusterWithOnly(t, 2)
			for _, nd := range c.Nodes {
				c.removeFromConfig(nd, retryJoinBlock)
			}
			return c, c.runInitScript(true)
		},
		"file storage": func(t *testing.T) (*cluster, []string) {
			c := newClusterWithOnly(t, 1)
			config := c.Nodes[0].Config()
			cmdtest.WriteFile(t, config, strings.Replace(cmdtest.ReadFile(t, config), `"raft"`, `"file"`, 1))
			return c, c.runInitScript(false)
		},
		"the seal shamir": func(t *testing.T) (*cluster, []string) {
			c := newClusterWithOnly(t, 1, shamirBlock)
			return c, c.runInitScript(false)
		},
		"a key service": func(t *testing.T) (*cluster, []string) {
			return withKeyService(t, transittest.Start(t).Block(false))
		},
		"a static key, as in the package, Compose and the chart": func(t *testing.T) (*cluster, []string) {
			return withKeyService(t, staticSeal(false))
		},
		"initialize blocks": func(t *testing.T) (*cluster, []string) {
			c := newClusterWithOnly(t, 1, staticSeal(false), initializeExample(t))
			c.Nodes[0].Env = []string{"INITIAL_ADMIN_PASSWORD=" + adminPassword}
			c.Restart(c.Nodes...)
			c.logInAsAdmin()
			return c, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, unsealKeys := way(t)
			secrets, names := c.storeFewSecrets(), c.storeNames()
			backup := filepath.Join(t.TempDir(), "backup.snap")
			c.WantOutput(c.Nodes[0], 0, "", "operator", "raft", "snapshot", "save", backup)
			for _, nd := range c.Nodes { // a follower has then stored all writes
				c.AwaitStatus(200, nd, "GET", "kept/a", c.Root, nil)
			}
			c.Kill()

			stolen := []string{backup}
			for _, nd := range c.Nodes {
				c.collectNodeKeys(nd, unsealKeys, secrets)
				c.wantNames(unsealKeys == nil, names, nd.Data()) // a key service leaves names readable
				stolen = append(stolen, nd.Data())
			}
			c.wantNames(false, names, backup)
			wantNoSecrets(t, secrets, stolen...)
			wantClosedCopy(t, c.Nodes[0])
			wantClosedBackup(t, backup, c.Root)
		})
	}
}

// storeFewSecrets stores a value at kept/a and a transit key, and returns all secrets by their descriptions.
func (c *cluster) storeFewSecrets() map[string][]byte {
	value := rand.Text()
	c.Write("sys/mounts/kept", map[string]any{"type": "kv"})
	c.Write("kept/a", map[string]any{"value": value})
	c.Write("sys/mounts/transit", map[string]any{"type": "transit"})
	c.Write("transit/keys/k", map[string]any{"exportable": true})
	exported := c.Expect(200, c.Nodes[0], "GET", "transit/export/encryption-key/k", c.Root, nil)
	key, err := base64.StdEncoding.DecodeString(exported.Text("data", "keys", "1"))
	if err != nil || len(key) == 0 {
		c.T.Fatalf("got %s, want a transit key", exported.Raw)
	}
	return map[string][]byte{"a token": []byte(c.Root), "a KV value": []byte(value), "a transit key": key}
}

// dataDirOf returns the folder with the credentials of a node, which is a subfolder with file storage.
func dataDirOf(nd *grovetest.Node) string {
	if found, _ := filepath.Glob(filepath.Join(nd.Data(), "*", "credentials.json")); len(found) == 1 {
		return filepath.Dir(found[0])
	}
	return nd.Data()
}

// collectNodeKeys opens a stopped node with its seal, and adds its keys to secrets.
func (c *cluster) collectNodeKeys(nd *grovetest.Node, unsealKeys []string, secrets map[string][]byte) {
	c.T.Helper()
	dir := dataDirOf(nd)
	if _, err := pki.Load(dir); err == nil {
		c.T.Fatalf("%s: got its keys without a seal, want an error", nd.Name)
	}
	if unsealKeys == nil {
		key, err := seal.ParseKey(strings.TrimSpace(c.WantOutput(nd, 0, "", "operator", "seal-key", "-config="+nd.Config())))
		if err != nil {
			c.T.Fatal(err)
		}
		secrets["the seal key"] = key[:]
		return
	}
	keeper, _ := openWithKeys(c.T, pki.Envelope(dir), unsealKeys[:3], secrets)
	credentials, err := pki.Open(c.T.Context(), dir, keeper)
	if err != nil {
		c.T.Fatal(err)
	}
	secrets["the seal key"] = credentials.Bundle.SealKey[:]
	secrets["the authority's key"] = credentials.Bundle.Issuing().Key.Seed()
	secrets["the node key of "+nd.Name] = credentials.Key.Seed()
	secrets["the disk key of "+nd.Name] = credentials.DiskKey[:]
}

func wantNoSecrets(t *testing.T, secrets map[string][]byte, roots ...string) {
	t.Helper()
	for file, content := range e2etest.ReadFiles(roots...) {
		for what, secret := range secrets {
			for _, form := range e2etest.Encodings(secret) {
				if bytes.Contains(content, []byte(form)) {
					t.Errorf("%s contains %s", file, what)
				}
			}
		}
	}
}

// wantClosedCopy starts a copy of a data directory with a configuration that asks for no seal.
func wantClosedCopy(t *testing.T, original *grovetest.Node) {
	t.Helper()
	thief := newCluster(t, 1)
	nd := thief.Nodes[0]
	if out, err := exec.Command("cp", "-a", dataDirOf(original)+"/.", nd.Data()).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	thief.Restart(nd)
	thief.Await("the copy exits, or answers that it is sealed", func() bool {
		status, _ := e2etest.Call(nd, "GET", "sys/seal-status", "", nil)
		if status.Body["sealed"] == false {
			t.Fatalf("got %s from a copy without its seal, want it sealed", status.Raw)
		}
		return !nd.Running() || status.Body["sealed"] == true
	})
	for _, command := range []string{"seal-key", "generate-root"} {
		if out, code := thief.Operate(nd, "operator", command, "-data-dir="+nd.Data()); code == 0 {
			t.Errorf("%s: got %q from a copy without its seal, want an error", command, out)
		}
	}
}

// wantClosedBackup restores a backup on a cluster that has neither its seal nor its keys.
func wantClosedBackup(t *testing.T, backup, token string) {
	t.Helper()
	thief := start(t, 1)
	nd := thief.Nodes[0]
	thief.Operate(nd, "operator", "raft", "snapshot", "restore", "-force", backup) // a refusal is right, too
	for _, as := range []string{thief.Root, token} {
		if r, err := e2etest.Call(nd, "GET", "kept/a", as, nil); err != nil || r.Status == 200 {
			t.Errorf("got %v %d %s from a backup without its keys, want a refusal", err, r.Status, r.Raw)
		}
	}
}
