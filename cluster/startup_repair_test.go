package cluster_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/damage"
	"github.com/tokengrove/grove/test/harness"
)

// manySnapshots makes nodes take a snapshot after a few entries, and keep few behind it.
var manySnapshots = cluster.Tuning{SnapshotThreshold: 20, TrailingLogs: 5, SnapshotInterval: 100 * time.Millisecond}

// awaitSnapshots waits until every node has a snapshot and all entries.
func awaitSnapshots(c *harness.Cluster) {
	c.T.Helper()
	leader := c.Leader()
	harness.Await(c.T, "every node has a snapshot and all entries", func() bool {
		for _, n := range c.Nodes {
			names, _ := filepath.Glob(filepath.Join(n.Dir(), "snapshots", "*[0-9]", "state.bin"))
			if len(names) == 0 || n.LastIndex() < leader.LastIndex() {
				return false
			}
		}
		return true
	})
}

func awaitToken(t *testing.T, n *harness.Node, h token.Hash, what string) {
	t.Helper()
	harness.Await(t, what, func() bool {
		_, ok, err := lookup(n, h)
		return ok && err == nil
	})
}

// TestLostLogBehindSnapshot: two nodes have acknowledged a write that the third has missed. One of
// the two loses its log, or has an older one, and the other is down. The write must not be lost:
// the damaged node must not help the third to lead.
func TestLostLogBehindSnapshot(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(t *testing.T, n *harness.Node, older string){
		"the log is gone": func(_ *testing.T, n *harness.Node, _ string) { n.Wipe("wal") },
		"the log and its list": func(_ *testing.T, n *harness.Node, _ string) {
			n.Wipe("wal/wal-meta.db", "wal/00000000000000000001-0000000000000000.wal")
		},
		"an older copy of the log": func(t *testing.T, n *harness.Node, older string) { restoreOlderCopy(t, n, older, "wal") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := harness.Start(t, harness.Options{Nodes: 3, Tune: manySnapshots})
			createAll(c, 60, 0)
			awaitSnapshots(c)
			leader, followers := c.Lineup()
			damaged, behind := followers[0], followers[1]
			damaged.Kill()
			older := t.TempDir()
			if err := damaged.Image(older); err != nil {
				t.Fatal(err)
			}
			damaged.Start()
			harness.Await(t, "the node is back", func() bool { return damaged.LastIndex() >= leader.LastIndex() })
			behind.Kill()
			acknowledged := create(c, leader, 0)
			damaged.Kill()
			leader.Kill()
			damage(t, damaged, older)
			damaged.Start()
			behind.Start()
			if err := damaged.Vote(); err == nil || !strings.Contains(err.Error(), "does not vote") {
				t.Errorf("a node that has lost its log votes: %v", err)
			}
			leader.Start()
			for _, n := range c.Nodes {
				awaitToken(t, n, acknowledged, n.Name+" has the write that was acknowledged")
			}
			harness.Await(t, "the node votes again", func() bool { return damaged.Vote() == nil })
		})
	}
}

// restoreOlderCopy replaces a part of a node's folder by an older copy.
func restoreOlderCopy(t *testing.T, n *harness.Node, older, part string) {
	t.Helper()
	n.Wipe(part)
	if err := os.CopyFS(filepath.Join(n.Dir(), part), os.DirFS(filepath.Join(older, part))); err != nil {
		t.Fatal(err)
	}
}

// TestOlderCopy: a node starts with an old copy of its data directory. Only the leader can detect
// that, and the node does not vote until it has caught up.
func TestOlderCopy(t *testing.T) {
	t.Parallel()
	var told atomic.Bool
	c := harness.Start(t, harness.Options{Nodes: 3, Logged: func(_ *harness.Node, message string) {
		if strings.HasPrefix(message, "this data directory is an older copy") {
			told.Store(true)
		}
	}})
	leader, followers := c.Lineup()
	n := followers[0]
	n.Kill()
	older := t.TempDir()
	if err := n.Image(older); err != nil {
		t.Fatal(err)
	}
	n.Start()
	createAll(c, 20, 0)
	last := leader.LastIndex()
	harness.Await(t, "the leader knows how far the node is", func() bool { return leader.KnownIndex(n.Incarnation()) >= last })
	n.Kill()
	n.Wipe()
	if err := os.Rename(older, n.Dir()); err != nil {
		t.Fatal(err)
	}
	n.Start()
	harness.Await(t, "the node has caught up, and votes", func() bool { return n.LastIndex() >= last && n.Vote() == nil })
	if !told.Load() {
		t.Error("the node took an older copy of its folder for the latest")
	}
}

// TestRestartIsNoOlderCopy: entries that arrive during the startup comparison do not make a node
// look like an old copy.
func TestRestartIsNoOlderCopy(t *testing.T) {
	t.Parallel()
	var told atomic.Bool
	c := harness.Start(t, harness.Options{Nodes: 3, Logged: func(_ *harness.Node, message string) {
		if strings.HasPrefix(message, "this data directory is an older copy") {
			told.Store(true)
		}
	}})
	leader, followers := c.Lineup()
	n := followers[0]
	writing, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for writing.Err() == nil {
			if r, err := leader.Propose(ctx, newToken(c, 0)); err != nil || r.Err() != nil {
				t.Errorf("a write at the leader: %+v, %v", r, err)
				return
			}
		}
	})
	for range 5 {
		n.Kill()
		n.Start()
		harness.Await(t, "the node votes", func() bool { return n.Vote() == nil })
	}
	stop()
	writer.Wait()
	if told.Load() {
		t.Error("a node that was started again took its folder for an older copy")
	}
}

// TestDamagedLogIsNoOlderCopy: a node that has detected damage to its log does not also report an
// old copy.
func TestDamagedLogIsNoOlderCopy(t *testing.T) {
	t.Parallel()
	var told atomic.Bool
	c := harness.Start(t, harness.Options{Nodes: 3, Logged: func(_ *harness.Node, message string) {
		if strings.HasPrefix(message, "this data directory is an older copy") {
			told.Store(true)
		}
	}})
	leader, followers := c.Lineup()
	n := followers[0]
	createAll(c, 20, 0)
	last := leader.LastIndex()
	harness.Await(t, "the leader knows how far the node is", func() bool { return leader.KnownIndex(n.Incarnation()) >= last })
	n.Kill()
	damageLatest(t, filepath.Join(n.Dir(), "wal", "00000000000000000001-0000000000000000.wal"))
	n.Start()
	harness.Await(t, "the node has caught up, and votes", func() bool { return n.LastIndex() >= last && n.Vote() == nil })
	if told.Load() {
		t.Error("the node took a damaged folder for an older copy")
	}
}

// TestOnlyNodeWithDamagedLog: a single node with a damaged log refuses to start. The error names
// the file and a remedy that works.
func TestOnlyNodeWithDamagedLog(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1})
	n := c.Nodes[0]
	create(c, n, 0)
	addr := n.Addr()
	n.Kill()
	damageLatest(t, filepath.Join(n.Dir(), "wal", "00000000000000000001-0000000000000000.wal"))
	peers := filepath.Join(n.Dir(), "raft", "peers.json")
	open := func() (*cluster.Node, error) {
		return cluster.Open(cluster.Config{DataDir: n.Dir(), ClusterAddr: "127.0.0.1:0", Tune: cluster.Tuning{NoGossip: true}})
	}
	if nd, err := open(); err == nil || !strings.Contains(err.Error(), filepath.Join(n.Dir(), "wal")) || !strings.Contains(err.Error(), peers) {
		t.Errorf("starting with a damaged log: %v, want the file and what to do", err)
		if err == nil {
			nd.Close()
		}
	}
	if err := errors.Join(os.MkdirAll(filepath.Dir(peers), 0o700), os.WriteFile(peers, []byte(`[{"id":"n1","address":"`+addr+`"}]`), 0o600)); err != nil {
		t.Fatal(err)
	}
	n.Start()
	create(c, n, 0)
}

// TestOnlyNodeWithoutSnapshots: the log is intact, but the lost snapshot held the entries before
// it.
func TestOnlyNodeWithoutSnapshots(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Tune: manySnapshots})
	n := c.Nodes[0]
	createAll(c, 40, 0)
	awaitSnapshots(c)
	n.Kill()
	lost := filepath.Join(n.Dir(), "snapshots")
	if err := os.RemoveAll(lost); err != nil {
		t.Fatal(err)
	}
	nd, err := cluster.Open(cluster.Config{DataDir: n.Dir(), ClusterAddr: "127.0.0.1:0", Tune: cluster.Tuning{NoGossip: true}})
	if err == nil {
		nd.Close()
	}
	if err == nil || !strings.HasPrefix(err.Error(), lost+": damaged") || !strings.Contains(err.Error(), "peers.json") {
		t.Errorf("starting without snapshots: %v, want the folder and what to do", err)
	}
}

// TestConfigurationNotStored: a leader whose disk stalls while it writes a change of the
// configuration must not go on with a configuration that is in no log.
func TestConfigurationNotStored(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 3})
	leader, followers := c.Lineup()
	_, release := leader.StallDisk()
	defer release()
	if err := leader.DemoteAndPromote(followers[0].ID()); err == nil {
		t.Error("a change that could not be written has succeeded")
	}
	select {
	case <-leader.Failed():
	case <-time.After(harness.Patience):
		t.Fatal("the node counts with a configuration that is in no log")
	}
	release()
	leader.Kill()
	leader.Start()
	for _, n := range c.Nodes {
		awaitToken(t, n, create(c, n, 0), n.Name+" serves")
	}
	if v, _ := serverIDs(leader); len(strings.Fields(v)) != 3 {
		t.Errorf("voters %s, want all three", v)
	}
}

// TestLogIsBoundedInBytes: a few large entries, rewritten again and again, do not fill the disk.
func TestLogIsBoundedInBytes(t *testing.T) {
	t.Parallel()
	const limit = 24 << 20
	c := harness.Start(t, harness.Options{Nodes: 1, Tune: cluster.Tuning{MaxLogBytes: limit, SnapshotInterval: 20 * time.Millisecond}})
	n := c.Nodes[0]
	for i := range 100 {
		value := make([]byte, 1<<20)
		value[0] = byte(i)
		r, err := n.Propose(ctx, &fsm.WriteCubbyhole{Caller: fsm.Caller{Token: c.Root, Epoch: 1}, Path: "large", Value: value, Replaces: i > 0})
		if err != nil || r.Err() != nil {
			t.Fatalf("write %d: %+v, %v", i, r, err)
		}
	}
	harness.Await(t, "the log is no larger than it may be", func() bool {
		size := int64(0)
		names, _ := filepath.Glob(filepath.Join(n.Dir(), "wal", "*.wal"))
		for _, name := range names {
			if info, err := os.Stat(name); err == nil {
				size += info.Size()
			}
		}
		return size <= limit
	})
	n.Kill()
	n.Start()
	create(c, n, 0)
}

// TestDamageWhileRunning: the leader's disk damages entries that a follower needs. The follower
// gets a snapshot instead, and no node stops.
func TestDamageWhileRunning(t *testing.T) {
	t.Parallel()
	var told atomic.Bool
	c := harness.Start(t, harness.Options{Nodes: 3, Logged: func(_ *harness.Node, message string) {
		if message == "a log entry cannot be read" {
			told.Store(true)
		}
	}})
	leader, followers := c.Lineup()
	behind := followers[0]
	behind.Kill()
	missed := create(c, leader, 0)
	segment := filepath.Join(leader.Dir(), "wal", "00000000000000000001-0000000000000000.wal")
	b, err := os.ReadFile(segment)
	if err != nil {
		t.Fatal(err)
	}
	begin := int64(len(strings.TrimRight(string(b), "\x00")))
	createAll(c, 600, 0) // the latest 512 entries are in memory
	f, err := os.OpenFile(segment, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte(strings.Repeat("damage", 500)), begin); err != nil {
		t.Fatal(err)
	}
	behind.Start()
	awaitToken(t, behind, missed, "the node that was down has what it missed")
	if !told.Load() {
		t.Error("the leader has not read what is damaged")
	}
	for _, n := range c.Nodes {
		create(c, n, 0)
		select {
		case err := <-n.Failed():
			t.Errorf("%s has stopped: %v", n.Name, err)
		default:
		}
	}
}

// TestDamageBeforeApplying: the disk damages an entry that is not applied yet. The node stops with
// a message, and its next start repairs the log.
func TestDamageBeforeApplying(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 3})
	hashes := createAll(c, 20, 0)
	damaged := c.Nodes[0]
	for _, n := range c.Nodes {
		n.Kill()
	}
	damaged.Start()
	damageLatest(t, filepath.Join(damaged.Dir(), "wal", "00000000000000000001-0000000000000000.wal"))
	c.Nodes[1].Start()
	c.Nodes[2].Start()
	select {
	case err := <-damaged.Failed():
		if !strings.Contains(err.Error(), damaged.Dir()) || !strings.Contains(err.Error(), "Start the node again") {
			t.Errorf("the node has stopped: %v, want the file and what to do", err)
		}
	case <-time.After(harness.Patience):
		t.Fatal("the node goes on without an entry")
	}
	damaged.Kill()
	damaged.Start()
	for _, h := range hashes {
		awaitToken(t, damaged, h, "the node has all entries again")
	}
}

// damageLatest damages the latest entries in a file of the log: more bytes than the library ignores
// between two entries.
func damageLatest(t *testing.T, segment string) {
	t.Helper()
	for i := range 64 {
		if err := damage.FlipBit(segment, func(written int) int { return written - 100 - i }); err != nil {
			t.Fatal(err)
		}
	}
}
