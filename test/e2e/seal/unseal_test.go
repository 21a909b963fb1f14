package seal

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/transittest"
)

var (
	clusterKeyLine = regexp.MustCompile(`(?m)^cluster_key .*\n`)
	retryJoinBlock = regexp.MustCompile(`(?s)retry_join \{.*?\}`)
)

// startLikeVault starts a node with the options of Vault's manual for Raft storage: no cluster key,
// and retry_join only if asked. blocks are added to the configuration.
func (c *cluster) startLikeVault(nd *grovetest.Node, retryJoin bool, blocks string) {
	c.T.Helper()
	text, err := os.ReadFile(nd.Config())
	if err != nil {
		c.T.Fatal(err)
	}
	text = clusterKeyLine.ReplaceAll(text, nil)
	if !retryJoin {
		text = retryJoinBlock.ReplaceAll(text, nil)
	}
	if err := os.WriteFile(nd.Config(), append(text, "ui = true\ndisable_mlock = true\n"+blocks...), 0o600); err != nil {
		c.T.Fatal(err)
	}
	c.Restart(nd)
	c.AwaitStatus(200, nd, "GET", "sys/grove/cluster", "", nil)
}

// wantSealStatus checks fields of sys/seal-status. That route answers from the node's replica, which may lack
// the last write, so a linearizable read comes first.
func (c *cluster) wantSealStatus(nd *grovetest.Node, want map[string]any) {
	c.T.Helper()
	e2etest.Call(nd, "GET", "auth/token/lookup-self", c.Root, nil) // a sealed node refuses it
	got := c.Expect(200, nd, "GET", "sys/seal-status", "", nil)
	for field, value := range want {
		if got.Body[field] != value {
			c.T.Fatalf("%s: got %s, want %s = %v", nd.Name, got.Raw, field, value)
		}
	}
}

func (c *cluster) unseal(nd *grovetest.Node, keys ...string) {
	c.T.Helper()
	for _, key := range keys {
		c.WantOutput(nd, 0, "Sealed", "operator", "unseal", key)
	}
}

// TestRunbookWithUnsealKeys initializes one node, and unseals each with three of the five keys.
func TestRunbookWithUnsealKeys(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	first, second, third := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	for _, nd := range c.Nodes {
		c.startLikeVault(nd, true, "")
	}
	c.WantOutput(first, 2, "secret_threshold is 3: want 1 to 2", "operator", "init", "-key-shares=2", "-key-threshold=3")
	out := c.WantOutput(first, 0, "They do not\nencrypt the disk", "operator", "init")
	keys := e2etest.UnsealKeysIn(out)
	if len(keys) != 5 {
		t.Fatalf("got %q, want five keys", out)
	}
	c.Root = strings.Fields(out)[3]
	c.unseal(first, keys[0], keys[1], keys[2], "any text")
	c.wantSealStatus(first, map[string]any{"sealed": false, "t": 3.0, "n": 5.0, "progress": 0.0})

	c.unseal(second, keys[0], keys[0], keys[1])
	c.wantSealStatus(second, map[string]any{"initialized": true, "sealed": true, "t": 3.0, "n": 5.0, "progress": 2.0})
	c.WantOutput(second, 0, "0/3", "operator", "unseal", "-reset")
	c.unseal(second, keys[4], keys[2], keys[0])
	c.wantSealStatus(second, map[string]any{"sealed": false, "progress": 0.0, "nonce": ""})

	// Wrong keys are limited, and neither admit the node nor undo the progress.
	c.unseal(third, keys[1], keys[3])
	wrong := map[string]any{"key": strings.Repeat("02", 33)}
	if r := c.Expect(400, third, "PUT", "sys/unseal", "", wrong); !strings.Contains(r.Raw, "invalid key") {
		t.Errorf("got %s, want an invalid key", r.Raw)
	}
	c.AwaitStatus(http.StatusTooManyRequests, third, "PUT", "sys/unseal", "", wrong)
	c.wantSealStatus(third, map[string]any{"sealed": true, "progress": 2.0})
	if peers := c.WantOutput(first, 0, second.Name, "operator", "raft", "list-peers"); strings.Contains(peers, third.Name) {
		t.Fatalf("got the members\n%s\nwant %s outside", peers, third.Name)
	}
	if _, err := os.Stat(filepath.Join(third.Data(), "credentials.json")); !os.IsNotExist(err) {
		t.Fatalf("the credentials of a node outside: got %v, want no file", err)
	}
	c.AwaitStatus(200, third, "PUT", "sys/unseal", "", map[string]any{"key": keys[4]})
	c.AwaitVoters(3)
	c.wantValid(c.batchToken())

	third.Kill()
	c.Restart(third) // a member needs no keys
	c.AwaitVoters(3)
}

// TestRaftJoinAndRekey gives keys to a cluster that has none, replaces them, and admits a node
// without retry_join.
func TestRaftJoinAndRekey(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	first, second := c.Nodes[0], c.Nodes[1]
	c.startLikeVault(first, false, "")
	c.startLikeVault(second, false, "")
	c.WantOutput(second, 2, "has found no cluster", "operator", "unseal", strings.Repeat("02", 33))
	c.WantOutput(second, 0, "false", "operator", "raft", "join", "-retry", first.URL)
	c.Root = c.Expect(200, first, "PUT", "sys/init", "", map[string]any{}).Text("root_token")
	c.awaitLog(second, "no credentials to join")

	audit := filepath.Join(t.TempDir(), "audit.log")
	c.WantOutput(first, 0, "Success", "audit", "enable", "file", "file_path="+audit)
	c.Expect(403, first, "PUT", "sys/grove/unseal-keys", "", map[string]any{"secret_shares": 1})
	old := e2etest.UnsealKeysIn(c.WantOutput(first, 0, "Any 2 of", "operator", "rekey", "-key-shares=2"))
	c.awaitLog(second, "waits for the unseal keys")
	c.Await("raft join is not busy", func() bool {
		out, code := c.Operate(second, "operator", "raft", "join", first.URL)
		return code == 0 && strings.Contains(out, "true")
	})
	c.WantOutput(second, 2, "already initialized", "operator", "init")
	c.unseal(second, old[0])

	keys := e2etest.UnsealKeysIn(c.WantOutput(first, 0, "Any 2 of", "operator", "rekey", "-key-shares=3", "-key-threshold=2"))
	if r, err := e2etest.Call(second, "PUT", "sys/unseal", "", map[string]any{"key": old[1]}); err != nil || r.Status < 400 {
		t.Fatalf("replaced keys: got %v %s, want a refusal", err, r.Raw)
	}
	c.WantOutput(first, 0, "", "operator", "rotate-ca")
	c.WantOutput(first, 0, "Seal Key ID", "operator", "rotate-seal-key")
	c.unseal(second, keys[2], keys[0])
	c.AwaitVoters(2)
	if trail, err := os.ReadFile(audit); err != nil || !strings.Contains(string(trail), "sys/grove/unseal-keys") || strings.Contains(string(trail), keys[0]) {
		t.Errorf("got the audit trail %s (%v), want the request without the keys", trail, err)
	}
	c.WantOutput(second, 0, "no unseal keys", "operator", "rekey", "-remove")
	c.wantSealStatus(second, map[string]any{"t": 1.0, "n": 1.0})
}

// TestRunbookWithTransitSeal initializes one node. The nodes with the same key join by themselves,
// and a node with another key does not.
func TestRunbookWithTransitSeal(t *testing.T) {
	t.Parallel()
	service := transittest.Start(t)
	c := newCluster(t, 4)
	members, outsider := c.Nodes[:3], c.Nodes[3]
	for _, nd := range members {
		c.startLikeVault(nd, true, service.Block(false))
	}
	c.startLikeVault(outsider, true, transittest.Start(t).Block(false))
	t.Cleanup(outsider.Kill)
	c.Nodes = members

	var answer struct {
		Root     string   `json:"root_token"`
		Unseal   []string `json:"unseal_keys_b64"`
		Recovery []string `json:"recovery_keys_b64"`
	}
	out := c.WantOutput(members[0], 0, "do not encrypt the disk", "operator", "init", "-recovery-shares=3", "-recovery-threshold=2", "-format=json")
	if err := json.Unmarshal([]byte(out), &answer); err != nil || len(answer.Unseal) != 0 || len(answer.Recovery) != 3 {
		t.Fatalf("got %s (%v), want three recovery keys", out, err)
	}
	c.Root = answer.Root
	c.AwaitVoters(3)
	c.wantValid(c.batchToken())
	c.wantSealStatus(members[2], map[string]any{"type": "transit", "recovery_seal": true, "sealed": false, "t": 2.0, "n": 3.0})

	c.awaitLog(outsider, "does not have the key of the leader's seal")
	c.wantSealStatus(outsider, map[string]any{"sealed": true})
	c.unseal(outsider, answer.Recovery[:2]...)
	c.wantSealStatus(outsider, map[string]any{"sealed": false})
}
