package upgrade

import (
	"os"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/transittest"
)

// TestGainSeal gives a cluster of a release without seals one under load. Its nodes first ignore the
// block, and the key service is down during the upgrade.
func TestGainSeal(t *testing.T) {
	t.Parallel()
	c := startRelease(t, release020)
	service := transittest.Start(t)
	c.load.prepare()
	stopLoad := c.load.start()
	defer stopLoad()
	for _, n := range c.Nodes {
		if err := n.PrependConfig(service.Block(false)); err != nil {
			t.Fatal(err)
		}
	}
	// The previous release must still start after this one has run with a working seal.
	c.restart(0, c.current)
	c.moveLeadershipTo(c.previous)
	for _, q := range []request{post("sys/grove/rotate-seal-key", c.Root, nil), get("sys/grove/seal", c.Root)} {
		if r, err := q.sendTo(c.Nodes[0]); err != nil || r.Status != 400 || !strings.Contains(r.Raw, "finish the upgrade") {
			t.Errorf("under a leader without seals: got %v %d %s, want the advice to finish the upgrade", err, r.Status, r.Raw)
		}
	}
	c.restart(0, c.previous)

	service.Stop()
	for i := range c.Nodes {
		c.restart(i, c.current)
	}
	for _, n := range c.Nodes {
		c.await(describe(n)+" warns of its seal", func() bool {
			log, err := os.ReadFile(n.Log())
			return err == nil && strings.Contains(string(log), "failed to store the keys under the configured seal")
		})
	}
	service.Resume()
	c.await("all nodes and the snapshots have the seal", func() bool {
		data, _ := c.load.send(get("sys/grove/seal", c.Root), 200).Body["data"].(fields)
		return data["protected"] == true && data["snapshot_seal"] == "transit"
	})
	c.run(c.current, c.Nodes[1], "operator", "rekey")
	c.run(c.current, c.Nodes[1], "operator", "rotate-seal-key")
	c.run(c.current, c.Nodes[1], "operator", "rotate-ca")
	c.restart(1, c.current)
	c.verifyAll("sealed, with new keys", fsm.ClusterVersion)
	for _, n := range c.Nodes {
		if got := pki.SealType(n.Data()); got != "transit" {
			t.Errorf("%s: got the seal %q, want transit", describe(n), got)
		}
	}
	t.Logf("%d requests of the load and %d reads of the checks, none failed", c.load.requests.Load(), c.reads)
}
