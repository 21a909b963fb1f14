package e2e

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

func TestABundleCoversAllNodesAndNoSecret(t *testing.T) {
	t.Parallel()
	e2etest.NeedPrograms(t, "curl")
	const sealKey = "8f1c0d5e7a3b49c2a6e4f0b1d2c3958471625344a5b6c7d8e9f00112233445ab" // that of staticSeal
	secrets := map[string]string{
		"the seal's key": sealKey, "a stored secret": "marked-stored-value", "a password": "marked-password-of-amy",
		"a custom token": "Marked-Custom-Token-0123456789", "an option of a device": "marked-file-of-a-device",
		"a query": "marked-value-in-a-query",
	}
	c := start(t, 4, staticSeal, `cluster_name = "marked-public-name"`,
		fmt.Sprintf(`audit "file" "declared" { options { file_path = "discard", prefix = %q } }`, secrets["an option of a device"]))
	secrets["the root token"] = c.Root
	shell, first := c.NewPage(), c.Nodes[0]
	c.Write("cubbyhole/a", map[string]any{"value": secrets["a stored secret"]})
	c.Write("sys/auth/userpass", map[string]any{"type": "userpass"})
	c.Write("auth/userpass/users/amy", map[string]any{"password": secrets["a password"]})
	c.Write("auth/token/create", map[string]any{"id": secrets["a custom token"]})
	c.Write("sys/mounts/kv", map[string]any{"type": "kv-v2"})

	// Two requests wait during the capture, with a token in their paths. Others carry the secrets meanwhile.
	for _, name := range []string{"the root token", "a custom token"} {
		shell.StartScript(fmt.Sprintf(`exec curl -s -H "X-Vault-Token: $VAULT_TOKEN" '%s/v1/kv/data/marked-public-path/%s?after_version=0&wait=5m&x=%s'`,
			c.Nodes[1].URL, url.PathEscape(secrets[name]), secrets["a query"]) + "\n")
	}
	c.Await("two waiting requests", func() bool {
		return strings.Count(c.Expect(200, c.Nodes[1], "GET", "sys/in-flight-req", c.Root, nil).Raw, "marked-public-path/(token)") == 2
	})
	shell.RunScript(`grove debug -duration=2s -interval=1s -log-level=trace -output=all.tar.gz >result & bundle=$!
while kill -0 $bundle 2>/dev/null; do
  grove read cubbyhole/a; grove login -no-store -method=userpass username=amy password=` + secrets["a password"] + `
done >/dev/null
wait $bundle; grep -q "covers 4 of 4 nodes" result
mkdir all; tar -xzf all.tar.gz -C all --strip-components=1
`)
	all := filepath.Join(shell.Dir, "all")
	for _, n := range c.Nodes {
		for file, want := range map[string]string{
			"config.json": n.Name, "earlier.log": "serving", "metrics-000s.txt": "grove_raft_term", "cpu.prof": "\x1f\x8b",
			"status-000s.json": n.Name, "goroutines.txt": "goroutine profile", "host.json": "processors",
			"slow-requests.json": "total",
		} {
			if got := cmdtest.ReadFile(t, filepath.Join(all, "nodes", n.Name, file)); !strings.Contains(got, want) {
				t.Errorf("got %.200q in %s of %s, want %q", got, file, n.Name, want)
			}
		}
	}
	files := e2etest.ReadFiles(all)
	// The search must find what may be shown: in the configuration, in the requests, and in a compressed profile.
	for _, public := range []string{"marked-public-name", "marked-public-path", "contentions"} {
		if !e2etest.AnyContains(files, public) {
			t.Errorf("got no %q in the bundle", public)
		}
	}
	for name, secret := range secrets {
		for _, form := range e2etest.Encodings([]byte(secret)) {
			if e2etest.AnyContains(files, form) {
				t.Errorf("the bundle has %s as %q", name, form)
			}
		}
	}
	if got := shell.RunScript(`curl -s -H "X-Vault-Token: $VAULT_TOKEN" "$VAULT_ADDR/v1/sys/pprof/mutex?debug=1"` + "\n"); !strings.Contains(got, "sampling period=100") {
		t.Errorf("got the mutex profile %.200q, want it switched on", got)
	}

	// Two of four voters have no quorum, but reach each other.
	c.Nodes[3].Kill()
	c.Nodes[2].Kill()
	c.AwaitStatus(503, first, "GET", "sys/mounts", c.Root, nil)
	out := c.WantOutput(first, 0, "covers 2 of 4 nodes", "debug", "-duration=1s", "-output="+shell.Dir+"/rest.tar.gz")
	if !strings.Contains(out, "node "+c.Nodes[2].Name+": it has sent nothing") {
		t.Errorf("got %s, want a warning of each missing node", out)
	}
	c.WantOutput(first, 0, "Success", "write", "sys/loggers", "level=debug")
	if got, _ := e2etest.Call(first, "GET", "sys/grove/debug?seconds=1", "hvs.wrong", nil); got.Status < 400 {
		t.Errorf("got %d for an unknown token without a quorum, want a refusal", got.Status)
	}
}

// A restarted node has only its snapshot, which may hold a token that its log revokes.
func TestNodesThatRestartWithoutAQuorumGiveOnlyTheirPublicStatus(t *testing.T) {
	t.Parallel()
	c := start(t, 4)
	first, second, shell := c.Nodes[0], c.Nodes[1], c.NewPage()
	first.Kill()
	if err := c.Configure(first, "snapshot_threshold = 1", `snapshot_interval = "200ms"`); err != nil {
		t.Fatal(err)
	}
	c.Restart(first)
	c.Await("a snapshot", func() bool {
		found, _ := filepath.Glob(filepath.Join(first.Data(), "snapshots", "*[0-9]", "state.bin"))
		return len(found) > 0
	})
	c.Kill()
	c.Restart(first, second)
	c.AwaitStatus(200, first, "GET", "sys/storage/raft/configuration", c.Root, nil) // the snapshot has the token
	c.Expect(503, first, "GET", "sys/grove/slow-requests", c.Root, nil)

	out := c.WantOutput(first, 0, "only the public status", "debug", "-duration=1s", "-output="+shell.Dir+"/b.tar.gz", second.URL)
	for _, want := range []string{
		"node " + first.Name + ": metrics, logs, profiles, requests and the configuration are missing, because the node answers 503",
		"node " + c.Nodes[2].Name + ": no address has answered", "journalctl",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("got %s, want %q", out, want)
		}
	}
	shell.RunScript("tar -xzf b.tar.gz --strip-components=1; grep -q public_only index.json\n")
	for _, name := range []string{first.Name, second.Name} {
		for file, want := range map[string]string{
			"health.json": "unhealthy_cause", "cluster.json": "voters", "leader.json": "raft_applied_index", "seal-status.json": "sealed",
		} {
			if got := cmdtest.ReadFile(t, filepath.Join(shell.Dir, "nodes", name, file)); !strings.Contains(got, want) {
				t.Errorf("got %s in %s of %s, want %q", got, file, name, want)
			}
		}
	}
}
