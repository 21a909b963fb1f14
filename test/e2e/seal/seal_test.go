package seal

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/transittest"
)

// staticSeal returns a static seal block.
func staticSeal(disabled bool) string {
	return fmt.Sprintf("seal \"static\" {\n  current_key_id = \"a\"\n  current_key = %q\n  disabled = %t\n}\n", strings.Repeat("5e", 32), disabled)
}

// configureSeal replaces the seal blocks of a node's next start.
func (c *cluster) configureSeal(nd *grovetest.Node, blocks string) {
	c.T.Helper()
	if err := c.Configure(nd, "performance_multiplier = 3"); err != nil {
		c.T.Fatal(err)
	}
	if err := nd.PrependConfig(blocks); err != nil {
		c.T.Fatal(err)
	}
}

// batchToken returns a token that is valid only on nodes that can decrypt its data key.
func (c *cluster) batchToken() string {
	return c.Create(c.Nodes[0], c.Root, map[string]any{"type": "batch", "policies": []string{"default"}, "no_parent": true, "ttl": "1h"})
}

func (c *cluster) wantValid(tokens ...string) {
	c.T.Helper()
	for _, nd := range c.Nodes {
		for _, token := range tokens {
			c.Expect(200, nd, "GET", "auth/token/lookup-self", token, nil)
		}
	}
}

// rotateSealKey is WantOutput for a rotation in a cluster whose members all run. It repeats a rotation that is
// refused because a member has taken over a second for an answer.
func (c *cluster) rotateSealKey(nd *grovetest.Node, wantCode int, want string, flags ...string) {
	c.T.Helper()
	var out string
	var code int
	c.Await("every member answers", func() bool {
		out, code = c.Operate(nd, append([]string{"operator", "rotate-seal-key"}, flags...)...)
		return !strings.Contains(out, "does not answer: start it")
	})
	if code != wantCode || !strings.Contains(out, want) {
		c.T.Fatalf("rotate-seal-key: got exit code %d and\n%s\nwant %d and %q", code, out, wantCode, want)
	}
}

func (c *cluster) awaitLog(nd *grovetest.Node, text string) {
	c.T.Helper()
	c.Await(nd.Name+" logs "+text, func() bool {
		log, err := os.ReadFile(nd.Log())
		return err == nil && strings.Contains(string(log), text)
	})
}

// TestSealedCopyNeedsTheKeyService starts a copy of a data directory without a seal, with
// another key, and during an outage of the key service.
func TestSealedCopyNeedsTheKeyService(t *testing.T) {
	t.Parallel()
	service := transittest.Start(t)
	original := start(t, 1, service.Block(false))
	token := original.batchToken()
	original.Kill()
	c := newCluster(t, 1)
	c.Root = original.Root
	nd := c.Nodes[0]
	if out, err := exec.Command("cp", "-a", original.Nodes[0].Data()+"/.", nd.Data()).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	for blocks, want := range map[string]string{
		"": `encrypted by a seal "transit", and the configuration has no seal block`,
		service.Block(true) + "seal \"static\" {}\n": "current_key is required",
	} {
		c.configureSeal(nd, blocks)
		c.WantOutput(nd, 1, want, "server", "-config="+nd.Config())
	}

	c.configureSeal(nd, transittest.Start(t).Block(false))
	c.Restart(nd)
	c.awaitSealed(nd, "answers with the status 400")
	nd.Kill()

	service.Stop()
	c.configureSeal(nd, service.Block(false))
	c.Restart(nd)
	c.awaitSealed(nd, "is unreachable")
	c.awaitLog(nd, "connection refused")
	c.Expect(503, nd, "GET", "sys/health", "", nil)
	c.Expect(200, nd, "GET", "sys/health?sealedcode=200", "", nil)
	c.Expect(503, nd, "GET", "auth/token/lookup-self", c.Root, nil)
	c.Expect(503, nd, "PUT", "sys/init", "", map[string]any{})
	c.WantOutput(nd, 2, "is unreachable", "status")
	c.WantOutput(nd, 2, "The node is sealed", "status", "-health")
	if r := c.Expect(200, nd, "GET", "sys/metrics?format=prometheus", "", nil); !strings.Contains(r.Raw, "grove_sealed 1") {
		t.Errorf("got the metrics %s, want grove_sealed 1", r.Raw)
	}
	page, err := http.Get(nd.URL + "/ui/")
	if err != nil {
		t.Fatal(err)
	}
	defer page.Body.Close()
	if text, _ := io.ReadAll(page.Body); !strings.Contains(string(text), "is unreachable") {
		t.Errorf("got the page %s, want the reason", text)
	}

	service.Resume()
	c.AwaitVoters(1)
	c.wantValid(token)
}

func (c *cluster) awaitSealed(nd *grovetest.Node, reason string) {
	c.T.Helper()
	c.Await("the node is sealed, because its key service "+reason, func() bool {
		r, _ := e2etest.Call(nd, "GET", "sys/seal-status", "", nil) // an error leaves r empty
		return r.Body["sealed"] == true && r.Body["initialized"] == true && r.Text("type") == "transit" && strings.Contains(r.Raw, reason)
	})
}

// TestSealMigrationSurvivesKills adds, changes and removes a seal. Each start is killed at every
// request to the key service, before the credentials are replaced, and after that.
func TestSealMigrationSurvivesKills(t *testing.T) {
	t.Parallel()
	service := transittest.Start(t)
	c := start(t, 1)
	nd, token := c.Nodes[0], c.batchToken()
	for _, step := range []struct{ blocks, stored string }{
		{service.Block(false), "transit"},
		{service.Block(true) + staticSeal(false), "static"},
		{staticSeal(true) + service.Block(false), "transit"},
		{service.Block(true), ""},
	} {
		nd.Kill()
		c.configureSeal(nd, step.blocks)
		c.killAtRename(nd)
		for request := int32(1); pki.SealType(nd.Data()) != step.stored; request++ {
			var seen atomic.Int32
			service.Observe(func(*http.Request) {
				if seen.Add(1) == request {
					nd.Kill()
				}
			})
			c.Restart(nd)
			c.Await("a kill or the new file", func() bool { return !nd.Running() || pki.SealType(nd.Data()) == step.stored })
			nd.Kill()
			if seen.Load() < request && pki.SealType(nd.Data()) != step.stored {
				t.Fatalf("the node has ended by itself after %d requests", seen.Load())
			}
		}
		service.Observe(nil)
		c.Restart(nd)
		c.AwaitVoters(1)
		c.wantValid(token)
		c.Await("snapshots follow the seal", func() bool {
			return c.Expect(200, nd, "GET", "sys/grove/seal", c.Root, nil).Text("data", "snapshot_seal") == step.stored
		})
		c.Await("no temporary credentials are left", func() bool { // the node may be writing some now
			left, _ := filepath.Glob(filepath.Join(nd.Data(), "credentials.json.*"))
			return len(left) == 0
		})
	}
	nd.Kill()
	service.Stop()
	c.configureSeal(nd, "")
	c.Restart(nd)
	c.AwaitVoters(1)
	c.wantValid(token)
}

// killAtRename starts a node, which dies when it is about to replace its credentials.
func (c *cluster) killAtRename(nd *grovetest.Node) {
	c.T.Helper()
	if exec.Command("strace", "-o", os.DevNull, "true").Run() != nil {
		c.T.Log("NO STRACE: a kill between writing and renaming the credentials is NOT tested")
		return
	}
	binary, script := nd.Binary, filepath.Join(c.T.TempDir(), "traced")
	text := fmt.Sprintf("#!/bin/sh\nexec strace -D -f -o /dev/null %s -e trace=/^rename -e inject=/^rename:signal=KILL '%s' \"$@\"\n",
		strings.Join(tracedPaths("credentials.json"), " "), binary)
	if err := os.WriteFile(script, []byte(text), 0o700); err != nil {
		c.T.Fatal(err)
	}
	nd.Binary = script
	c.Await("the script starts", func() bool { return nd.Start() == nil }) // a concurrent fork can keep it open for writing
	nd.Binary = binary
	c.Await("the node is killed", func() bool { return !nd.Running() })
	if left, _ := filepath.Glob(filepath.Join(nd.Data(), "credentials.json.*")); len(left) != 1 {
		c.T.Fatalf("got the temporary files %v, want the new credentials", left)
	}
}

// TestSealFollowsTheServiceKey checks that old versions of the service's key can be retired after
// a restart.
func TestSealFollowsTheServiceKey(t *testing.T) {
	t.Parallel()
	service := transittest.Start(t)
	c := start(t, 1, service.Block(false))
	token := c.batchToken()
	for oldest := 1; oldest <= 2; oldest++ {
		c.Kill()
		service.RotateKey(oldest)
		c.Restart(c.Nodes...)
		c.AwaitVoters(1)
		c.wantValid(token)
	}
}

// TestSealKeyRotationAndRestore rotates the seal key, and restores snapshots from before and after
// that on a new cluster that has only the same seal block.
func TestSealKeyRotationAndRestore(t *testing.T) {
	t.Parallel()
	service := transittest.Start(t)
	c := start(t, 3, service.Block(false))
	first, last := c.Nodes[0], c.Nodes[2]
	older, newer := filepath.Join(t.TempDir(), "older.snap"), filepath.Join(t.TempDir(), "newer.snap")
	before := c.batchToken()
	c.WantOutput(first, 0, "", "operator", "raft", "snapshot", "save", older)
	oldKey := c.WantOutput(last, 0, "gsk.", "operator", "seal-key", "-config="+last.Config())
	c.WantOutput(last, 1, "-config", "operator", "seal-key", "-data-dir="+last.Data())

	last.Kill()
	c.Await("the rotation is refused", func() bool {
		out, _ := c.Operate(first, "operator", "rotate-seal-key")
		return strings.Contains(out, "n3 does not answer")
	})
	credentials := filepath.Join(last.Data(), "credentials.json")
	oldCredentials, err := os.ReadFile(credentials)
	if err != nil {
		t.Fatal(err)
	}
	c.Restart(last)
	c.AwaitVoters(3)
	c.rotateSealKey(last, 0, "transit, done")
	after := c.batchToken()
	c.wantValid(before, after)
	c.Kill()
	if err := os.WriteFile(credentials, oldCredentials, 0o600); err != nil {
		t.Fatal(err)
	}
	c.Restart(c.Nodes...)
	c.AwaitVoters(3)
	c.Await("the node that lacks the new key has fetched it", func() bool {
		return c.WantOutput(last, 0, "gsk.", "operator", "seal-key", "-config="+last.Config()) != oldKey
	})
	c.wantValid(before, after)
	c.WantOutput(first, 0, "", "operator", "raft", "snapshot", "save", newer)

	service.Stop() // serving nodes do not need it
	c.WantOutput(first, 0, "", "operator", "rotate-ca")
	c.wantValid(before, after, c.batchToken())
	service.Resume()
	c.Kill()

	fresh := start(t, 2, service.Block(false))
	fresh.forceRestore(fresh.Nodes[1], newer, c.Root)
	fresh.wantValid(before, after, fresh.batchToken())
	fresh.forceRestore(fresh.Nodes[0], older, c.Root)
	fresh.wantValid(before, fresh.batchToken())

	fresh.rotateSealKey(fresh.Nodes[1], 0, "transit, done", "-revoke-batch-tokens")
	fresh.wantValid(fresh.batchToken())
	for _, nd := range fresh.Nodes {
		fresh.Expect(403, nd, "GET", "auth/token/lookup-self", before, nil)
	}
}

// forceRestore restores a snapshot that has the token root. On a stalled machine the leader can step down
// meanwhile. The outcome is then unknown, and the restore is repeated once, as its error advises.
func (c *cluster) forceRestore(nd *grovetest.Node, file, root string) {
	c.T.Helper()
	args := []string{"operator", "raft", "snapshot", "restore", "-force", file}
	out, code := c.Operate(nd, args...)
	if strings.Contains(out, "Repeat the restore") {
		c.T.Logf("repeating the restore after: %s", out)
		c.adoptWorkingRoot(nd, root, c.Root)
		out, code = c.Operate(nd, args...)
	}
	if code != 0 {
		c.T.Fatalf("%v: got exit code %d and\n%s\nwant 0", args, code, out)
	}
	c.Root = root
}

// adoptWorkingRoot waits until a node accepts one of the tokens, and uses that one from then on.
func (c *cluster) adoptWorkingRoot(nd *grovetest.Node, tokens ...string) {
	c.T.Helper()
	c.Await("a root token works", func() bool {
		for _, token := range tokens {
			r, err := e2etest.Call(nd, "GET", "auth/token/lookup-self", token, nil)
			if err == nil && r.Status == http.StatusOK {
				c.Root = token
				return true
			}
		}
		return false
	})
}

// TestSealGuide runs the commands of the guide on a cluster with a seal.
func TestSealGuide(t *testing.T) {
	t.Parallel()
	start(t, 1, staticSeal(false)).OpenPage("docs/seal.md").Follow()
}
