package cluster_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/test/harness"
)

// writePeers writes raft/peers.json and returns its path.
func writePeers(t *testing.T, dir, peers string) string {
	t.Helper()
	file := filepath.Join(dir, "raft", "peers.json")
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(peers), 0o600)); err != nil {
		t.Fatal(err)
	}
	return file
}

// TestRecoverAlone: two of three nodes lose their data. The third leads after a recovery, and the
// others rejoin empty.
func TestRecoverAlone(t *testing.T) {
	t.Parallel()
	for name, tune := range map[string]cluster.Tuning{"a log": {}, "snapshots": {SnapshotThreshold: 8, TrailingLogs: 4, SnapshotInterval: 20 * time.Millisecond}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startWith(t, harness.Options{Nodes: 3, Tune: tune})
			hs := createAll(c, 30, 0)
			left := c.Nodes[0]
			awaitTokens(t, left, hs...)
			peers := fmt.Sprintf(`[{"id": %q, "address": %q}]`, left.Name, left.Addr())
			for _, n := range c.Nodes {
				n.Kill()
			}
			for _, n := range c.Nodes[1:] {
				n.Wipe()
			}
			file := writePeers(t, left.Dir(), peers)
			restartAlone(t, left)
			awaitTokens(t, left, hs...)
			if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("the file after the recovery: %v, want it gone", err)
			}
			left.Kill() // Simulate a crash before the file was deleted: the recovery repeats.
			writePeers(t, left.Dir(), peers)
			restartAlone(t, left)
			awaitTokens(t, left, hs...)
			for _, n := range c.Nodes[1:] {
				n.Start()
			}
			c.AwaitVoters(3)
			left.Kill() // a second start recovers nothing
			hs = append(hs, create(c, c.Leader(), 0))
			left.Start()
			c.AwaitVoters(3)
			for _, n := range c.Nodes {
				awaitTokens(t, n, hs...)
			}
		})
	}
}

// TestRecoverMoved: all nodes restart at new addresses with a peers.json. An entry that only one
// node had ends up on all nodes or on none.
func TestRecoverMoved(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	hs := createAll(c, 30, 0)
	leader, others := c.Lineup()
	c.Isolate(leader)
	tail, last := newToken(c, 0), leader.LastIndex()
	gone := make(chan struct{})
	go func(n *cluster.Node) {
		defer close(gone)
		n.Propose(ctx, tail) // it cannot be committed
	}(leader.Node)
	harness.Await(t, "the leader has an entry more, or leads no more", func() bool { return leader.LastIndex() > last || !leader.Status().IsLeader })
	t.Logf("entries that only the leader has: %d", leader.LastIndex()-last)
	var peers []string
	for _, n := range c.Nodes {
		n.Kill()
		peers = append(peers, fmt.Sprintf(`{"id": %q, "address": %q, "non_voter": false}`, n.Name, n.Move()))
	}
	<-gone
	c.Heal()
	for _, n := range c.Nodes {
		writePeers(t, n.Dir(), "["+strings.Join(peers, ",\n")+"]\n")
	}
	for _, n := range others {
		n.Start()
	}
	hs = append(hs, create(c, others[0], 0))
	leader.Start()
	c.AwaitVoters(3)
	hs = append(hs, create(c, leader, 0))
	for _, n := range c.Nodes {
		awaitTokens(t, n, hs...)
		if hasToken(n, tail.Token.Hash) {
			t.Errorf("%s has what was never committed", n.Name)
		}
	}
}

// TestRecoverFoundAgain: a lost node reappears with its data and rejoins. Entries that the survivor
// lacks are replaced, although both nodes led after their last common term.
func TestRecoverFoundAgain(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	left, others := c.Lineup()
	peers := fmt.Sprintf(`[{"id": %q, "address": %q}]`, left.Name, left.Addr())
	left.Kill()
	lost := createAll(c, 10, 0)
	found := c.Leader()
	for _, n := range others {
		n.Kill()
	}
	writePeers(t, left.Dir(), peers)
	restartAlone(t, left)
	hs := createAll(c, 30, 0)
	found.Start()
	retryChange(t, "the found node joins", func() error { return found.Rejoin(ctx, left.API()) })
	c.AwaitVoters(2)
	awaitTokens(t, found, hs...)
	for _, h := range lost {
		if hasToken(found, h) {
			t.Fatal("the found node has what the cluster has not")
		}
	}
}

// TestRecoverRefusals: an invalid peers.json is refused with the reason, and changes nothing.
func TestRecoverRefusals(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	n := c.Nodes[0]
	h := create(c, n, 0)
	term := n.Status().Term
	n.Kill()
	for peers, want := range map[string]string{
		``:                                   "EOF",
		`["10.0.0.1:8201"]`:                  "cannot unmarshal string",
		`[{"id":"n1","address":"a:1"}] true`: "unexpected text after the list of servers",
		`[{"id":"n1","address":"a:1","voter":true}]`: `unknown field "voter"`,
		`[]`: "no server is a voter",
		`[{"id":"n1","address":"a:1","non_voter":true}]`:                   "no server is a voter",
		`[{"address":"a:1"}]`:                                              "a server has no id",
		`[{"id":"n1"}]`:                                                    `the address of n1 is ""`,
		`[{"id":"n1","address":"10.0.0.1"}]`:                               `the address of n1 is "10.0.0.1"`,
		`[{"id":"n1","address":"https://a:1"}]`:                            `the address of n1 is "https://a:1"`,
		`[{"id":"n1","address":":8201"}]`:                                  `the address of n1 is ":8201"`,
		`[{"id":"n1","address":"a:0"}]`:                                    `the address of n1 is "a:0"`,
		`[{"id":"n1","address":"a:1"},{"id":"n1","address":"b:1"}]`:        "n1 is listed twice",
		`[{"id":"n1","address":"a:1"},{"id":"n2","address":"a:1"}]`:        "n1 and n2 have the same address, a:1",
		`[{"id":"n2","address":"a:1"},{"id":"n3","address":"10.0.0.3:1"}]`: "this node, n1, is not in the list",
		`[{"id":"n1","address":"127.0.0.1:1"}]`:                            "but its cluster address is 127.0.0.1:",
	} {
		file := writePeers(t, n.Dir(), peers)
		checkOpenFails(t, cluster.Config{DataDir: n.Dir()}, want, file, `"address": "HOST:PORT"`)
		if b, err := os.ReadFile(file); err != nil || string(b) != peers {
			t.Errorf("%s: the file is %q afterwards, %v", peers, b, err)
		}
	}
	n.Wipe("raft/peers.json")
	restartAlone(t, n)
	awaitTokens(t, n, h)
	if now := n.Status().Term; now > term+1000 {
		t.Errorf("term %d after refusals, %d before: something was recovered", now, term)
	}
	empty := t.TempDir()
	writePeers(t, empty, `[{"id":"n1","address":"a:1"}]`)
	nd := openNode(t, cluster.Config{DataDir: empty, NodeID: n.Name})
	checkError(t, nd.Init(ctx, harness.Genesis("x")), "no data to recover")
}

// TestRecoverBehind: a node that has not caught up since its admission does not vote, but can lead
// as the sole survivor.
func TestRecoverBehind(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	n := c.Nodes[0]
	h, addr := create(c, n, 0), n.Addr()
	n.Kill()
	editIdentity(t, n.Dir(), "{", `{"admitted_at": 1000000,`)
	writePeers(t, n.Dir(), fmt.Sprintf(`[{"id":"n1","address":%q}]`, addr))
	restartAlone(t, n)
	awaitTokens(t, n, h)
}
