package failure

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/tokengrove/grove/test/damage"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

// preparedCluster is a cluster of three nodes that are down, with copies of their data directories.
// A test case puts the copies back, damages them, and starts the nodes. The ports are part of the
// Raft configuration, so that one prepared cluster serves one case at a time.
//
// The copies are those of the worst moment: ahead and damaged hold acknowledged writes that behind
// has missed.
type preparedCluster struct {
	*cluster
	ahead, damaged, behind *grovetest.Node
	copies                 string
	// an older copy of damaged, without the writes that behind has missed
	old            string
	alive, revoked []string
}

// prepareCluster makes a preparedCluster. Every node has two snapshots and two segments of the log,
// which begins after the first snapshot: the second one is needed.
func prepareCluster(t *testing.T) *preparedCluster {
	t.Helper()
	p := &preparedCluster{cluster: newCluster(t, 3), copies: t.TempDir(), old: t.TempDir()}
	p.ahead, p.damaged, p.behind = p.Nodes[0], p.Nodes[1], p.Nodes[2]
	for _, nd := range p.Nodes {
		p.configure(nd, "snapshot_threshold = 200", "trailing_logs = 110", `snapshot_interval = "200ms"`)
		p.Restart(nd)
	}
	p.Initialize()
	p.createTokens(230)
	p.Await("a snapshot on each node", func() bool { return p.haveSnapshots(1) })
	p.createTokens(110)
	p.fillSegment()
	p.createTokens(90)
	p.Await("two snapshots on each node", func() bool { return p.haveSnapshots(2) })
	for _, nd := range p.Nodes {
		nd.Kill()
		p.configure(nd, "snapshot_threshold = 1000000") // later writes are in the log only
	}
	p.save(t, p.damaged, p.old)
	p.Restart(p.ahead)
	p.Restart(p.damaged)
	p.Await("two of three nodes serve", func() bool { return p.serves(p.ahead) && p.serves(p.damaged) })
	p.createTokens(20)
	for _, token := range p.alive[:10] {
		p.Expect(204, p.ahead, "POST", "auth/token/revoke", p.Root, map[string]any{"token": token})
	}
	p.alive, p.revoked = p.alive[10:], p.alive[:10:10]
	p.alive = p.alive[len(p.alive)-30:] // the latest ones are enough
	for _, nd := range p.Nodes {
		nd.Kill()
		p.save(t, nd, filepath.Join(p.copies, nd.Name))
	}
	return p
}

func (p *preparedCluster) save(t *testing.T, nd *grovetest.Node, to string) {
	t.Helper()
	if err := damage.Copy(to, nd.Data()); err != nil {
		t.Fatal(err)
	}
}

// createTokens creates n tokens, each in a log entry of its own.
func (p *preparedCluster) createTokens(n int) {
	p.T.Helper()
	for range n {
		p.alive = append(p.alive, p.Create(p.ahead, p.Root, map[string]any{"policies": []string{"default"}, "ttl": "1h"}))
	}
}

// fillSegment writes more into the log than one segment holds.
func (p *preparedCluster) fillSegment() {
	p.T.Helper()
	value := make([]byte, 384<<10)
	for range 17 {
		rand.Read(value)
		body := map[string]any{"value": base64.StdEncoding.EncodeToString(value)}
		p.Expect(204, p.ahead, "POST", "cubbyhole/x", p.Root, body)
	}
}

// serves reports whether a node answers a linearizable read.
func (p *preparedCluster) serves(nd *grovetest.Node) bool {
	a, err := e2etest.Call(nd, "GET", "auth/token/lookup-self", p.Root, nil)
	return err == nil && a.Status == 200
}

func (p *preparedCluster) haveSnapshots(n int) bool {
	for _, nd := range p.Nodes {
		if done, _ := filepath.Glob(filepath.Join(nd.Data(), "snapshots", "*", "state.bin")); len(done) < n {
			return false
		}
		if unfinished, _ := filepath.Glob(filepath.Join(nd.Data(), "snapshots", "*.tmp")); len(unfinished) > 0 {
			return false
		}
	}
	return true
}

// restore puts the copies of the worst moment back. All nodes are down, and their logs are empty.
func (p *preparedCluster) restore() error {
	for _, nd := range p.Nodes {
		if err := errors.Join(os.RemoveAll(nd.Data()), damage.Copy(nd.Data(), filepath.Join(p.copies, nd.Name)), os.Truncate(nd.Log(), 0)); err != nil {
			return err
		}
	}
	return nil
}

// configure replaces the lines in the storage block of a node. The time-outs are those of the
// product then.
func (p *preparedCluster) configure(nd *grovetest.Node, storage ...string) {
	p.T.Helper()
	if err := p.Configure(nd, storage...); err != nil {
		p.T.Fatal(err)
	}
}
