package cluster_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/damage"
	"github.com/tokengrove/grove/test/harness"
)

const (
	firstSegment = "wal/00000000000000000001-0000000000000000.wal"
	olderCopy    = "this data directory is an older copy"
)

// startWatching starts three nodes. logged is set when one logs a message with the prefix.
func startWatching(t *testing.T, multiplier float64, prefix string) (c *harness.Cluster, logged *atomic.Bool) {
	logged = new(atomic.Bool)
	return startWith(t, harness.Options{Nodes: 3, Multiplier: multiplier, Logged: func(_ *harness.Node, message string) {
		if strings.HasPrefix(message, prefix) {
			logged.Store(true)
		}
	}}), logged
}

// advance writes some entries, and returns the last index once the leader knows that n has it.
func advance(c *harness.Cluster, n *harness.Node) uint64 {
	createAll(c, 20, 0)
	last := c.Leader().LastIndex()
	harness.Await(c.T, "the leader knows how far the node is", func() bool { return c.Leader().KnownIndex(n.Incarnation()) >= last })
	return last
}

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

// TestLostLogBehindSnapshot: two nodes have acknowledged a write that the third has missed. One of
// the two loses its log, or has an older one, and the other is down. The write must not be lost:
// the damaged node must not help the third to lead.
func TestLostLogBehindSnapshot(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(t *testing.T, n *harness.Node, older string){
		"the log is gone": func(_ *testing.T, n *harness.Node, _ string) { n.Wipe("wal") },
		"the log and its list": func(_ *testing.T, n *harness.Node, _ string) {
			n.Wipe("wal/wal-meta.db", firstSegment)
		},
		"an older copy of the log": replaceLog,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startWith(t, harness.Options{Nodes: 3, Tune: manySnapshots})
			createAll(c, 60, 0)
			awaitSnapshots(c)
			leader, followers := c.Lineup()
			damaged, behind := followers[0], followers[1]
			damaged.Kill()
			older := copyData(t, damaged)
			damaged.Start()
			harness.Await(t, "the node is back", func() bool { return damaged.LastIndex() >= leader.LastIndex() })
			behind.Kill()
			acknowledged := create(c, leader, 0)
			damaged.Kill()
			leader.Kill()
			damage(t, damaged, older)
			damaged.Start()
			behind.Start()
			checkError(t, damaged.Vote(), "does not vote")
			leader.Start()
			for _, n := range c.Nodes {
				awaitTokens(t, n, acknowledged)
			}
			harness.Await(t, "the node votes again", func() bool { return damaged.Vote() == nil })
		})
	}
}

// replaceLog replaces a node's log by that of another data directory.
func replaceLog(t *testing.T, n *harness.Node, from string) {
	t.Helper()
	n.Wipe("wal")
	if err := os.CopyFS(filepath.Join(n.Dir(), "wal"), os.DirFS(filepath.Join(from, "wal"))); err != nil {
		t.Fatal(err)
	}
}

// TestOlderCopy: a node starts with an old copy of its data directory. Only the leader can detect
// that, and the node does not vote until it has caught up.
func TestOlderCopy(t *testing.T) {
	t.Parallel()
	c, told := startWatching(t, 3, olderCopy)
	n := c.Followers()[0]
	n.Kill()
	older := copyData(t, n)
	n.Start()
	last := advance(c, n)
	n.Crash(older)
	harness.Await(t, "the node has caught up, and votes", func() bool { return n.LastIndex() >= last && n.Vote() == nil })
	if !told.Load() {
		t.Error("the node took an older copy of its folder for the latest")
	}
}

// TestRestartIsNoOlderCopy: entries that arrive during the startup comparison do not make a node
// look like an old copy.
func TestRestartIsNoOlderCopy(t *testing.T) {
	t.Parallel()
	c, told := startWatching(t, 3, olderCopy)
	leader, followers := c.Lineup()
	n := followers[0]
	clients := newLoad(t)
	for range 4 {
		clients.createTokens(c, leader.Node)
	}
	for range 5 {
		n.Kill()
		n.Start()
		harness.Await(t, "the node votes", func() bool { return n.Vote() == nil })
	}
	if told.Load() {
		t.Error("a node that was started again took its folder for an older copy")
	}
}

// TestDamagedLogIsNoOlderCopy: a node that has detected damage to its log does not also report an
// old copy.
func TestDamagedLogIsNoOlderCopy(t *testing.T) {
	t.Parallel()
	c, told := startWatching(t, 3, olderCopy)
	n := c.Followers()[0]
	last := advance(c, n)
	n.Kill()
	damageLatest(t, n)
	n.Start()
	harness.Await(t, "the node has caught up, and votes", func() bool { return n.LastIndex() >= last && n.Vote() == nil })
	if told.Load() {
		t.Error("the node took a damaged folder for an older copy")
	}
}

// TestOnlyNodeWithDamagedLog: a single node with a damaged log refuses to start. The error names
// the file and a remedy that works. An invalid peers.json gives up nothing.
func TestOnlyNodeWithDamagedLog(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	n := c.Nodes[0]
	create(c, n, 0)
	addr := n.Addr()
	n.Kill()
	damageLatest(t, n)
	checkOpenFails(t, cluster.Config{DataDir: n.Dir()}, filepath.Join(n.Dir(), "wal"), filepath.Join(n.Dir(), "raft", "peers.json"))
	damaged := readFile(t, n.Dir(), firstSegment)
	for _, invalid := range []string{`[{"id":"n1","address":`, `[{"id":"n2","address":"a:1"}]`, `[{"id":"n1","address":"a:1"}]`} {
		writePeers(t, n.Dir(), invalid)
		checkOpenFails(t, cluster.Config{DataDir: n.Dir()}, "nothing was recovered")
	}
	n.Wipe("raft/peers.json")
	checkOpenFails(t, cluster.Config{DataDir: n.Dir()}, "No other node has the log entries")
	if readFile(t, n.Dir(), firstSegment) != damaged {
		t.Error("a refused recovery has changed the log")
	}
	writePeers(t, n.Dir(), `[{"id":"n1","address":"`+addr+`"}]`)
	restartAlone(t, n)
	n.Kill() // the next start must not miss the entries again
	restartAlone(t, n)
	create(c, n, 0)
	readFile(t, n.Dir(), "set-aside/kept-1/"+firstSegment) // nothing has replaced its entries
}

// TestMissingSegmentReturnsOnAllNodes: each node has set the rest of its log aside, so none can lead
// unless it takes that log back.
func TestMissingSegmentReturnsOnAllNodes(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, Tune: cluster.Tuning{SegmentBytes: 64 << 10}})
	for _, path := range []string{"a", "b", "c"} { // each fills a segment
		apply(t, c.Leader(), &fsm.WriteCubbyhole{Caller: fsm.Caller{Token: c.Root, Epoch: 1}, Path: path, Value: make([]byte, 64<<10)})
		for _, n := range c.Nodes { // a follower that lags would store several entries in one segment
			waitForMembership(t, n.Node)
		}
	}
	last := create(c, c.Leader(), 0)
	for _, n := range c.Nodes {
		awaitTokens(t, n, last)
	}
	for _, n := range c.Nodes {
		n.Kill()
	}
	for _, n := range c.Nodes {
		segments, _ := filepath.Glob(filepath.Join(n.Dir(), "wal", "*.wal"))
		if len(segments) < 3 {
			t.Fatalf("got the segments %q, want at least three", segments)
		}
		missing := segments[len(segments)-2]
		if err := os.Rename(missing, missing+".away"); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			n.Start()
			n.Kill()
		}
		if batches, _ := filepath.Glob(filepath.Join(n.Dir(), "set-aside", "*")); len(batches) != 1 {
			t.Errorf("got %q after two starts, want one batch", batches)
		}
		if err := os.Rename(missing+".away", missing); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range c.Nodes {
		n.Start()
	}
	for _, n := range c.Nodes {
		awaitTokens(t, n, last)
		create(c, n, 0)
	}
}

// TestSnapshotFileReturnsOnAllNodes: each node has set the other files of its snapshots aside, so none
// can lead unless it takes them back.
func TestSnapshotFileReturnsOnAllNodes(t *testing.T) {
	t.Parallel()
	cut := func(name string) error { return os.Truncate(name, 10) }
	for name, tc := range map[string]struct {
		file   string
		damage func(name string) error
	}{
		"missing state":    {"state.bin", os.Remove},
		"cut state":        {"state.bin", cut},
		"missing metadata": {"meta.json", os.Remove},
		"cut checksum":     {"meta.checksum", func(name string) error { return os.Truncate(name, 2) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startWith(t, harness.Options{Nodes: 3, Tune: manySnapshots})
			createAll(c, 40, 0)
			last := create(c, c.Leader(), 0)
			awaitSnapshots(c)
			for _, n := range c.Nodes {
				n.Kill()
			}
			for _, n := range c.Nodes {
				intact := map[string]string{}
				files, _ := filepath.Glob(filepath.Join(n.Dir(), "snapshots", "*[0-9]", tc.file))
				for _, file := range files {
					intact[file] = readFile(t, filepath.Dir(file), tc.file)
					if err := tc.damage(file); err != nil {
						t.Fatal(err)
					}
				}
				n.Start()
				n.Kill()
				for file, content := range intact {
					err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(content), 0o600))
					if err != nil {
						t.Fatal(err)
					}
				}
			}
			for _, n := range c.Nodes {
				n.Start()
			}
			for _, n := range c.Nodes {
				awaitTokens(t, n, last)
			}
		})
	}
}

// TestOnlyNodeWithoutSnapshots: the log is intact, but the lost snapshot held the entries before
// it. A recovery has nothing to begin with, so the errors name the files and other remedies.
func TestOnlyNodeWithoutSnapshots(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 1, Tune: manySnapshots})
	n := c.Nodes[0]
	createAll(c, 40, 0)
	awaitSnapshots(c)
	addr, cfg := n.Addr(), cluster.Config{DataDir: n.Dir()}
	n.Kill()
	states, _ := filepath.Glob(filepath.Join(n.Dir(), "snapshots", "*[0-9]", "state.bin"))
	for _, state := range states {
		if err := os.Truncate(state, 10); err != nil {
			t.Fatal(err)
		}
	}
	_, err := tryOpen(t, cfg)
	checkError(t, err, states[0], "files back", "restore a backup")
	if err != nil && (strings.Contains(err.Error(), "peers.json") || strings.Contains(err.Error(), "\n")) {
		t.Errorf("got %v, want one line, and no advice to recover", err)
	}
	writePeers(t, n.Dir(), `[{"id":"n1","address":"`+addr+`"}]`)
	cfg.ClusterAddr = addr
	checkOpenFails(t, cfg, "nothing was recovered", states[0], "files back", "restore a backup")
	n.Wipe("raft/peers.json", "snapshots")
	checkOpenFails(t, cfg, filepath.Join(n.Dir(), "snapshots")+": damaged", "files back", "restore a backup")
}

// TestMissingFileMayBePutBack: a node that cannot start without a file offers the remedy that loses nothing.
func TestMissingFileMayBePutBack(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"grove.json", "raft.db"} {
		n := start(t, 1).Nodes[0]
		n.Kill()
		n.Wipe(file)
		checkOpenFails(t, cluster.Config{DataDir: n.Dir()}, file, "Put the file back")
	}
}

// TestLeaderOutlastsAStalledConfiguration: the write of a configuration must not fail, so the leader keeps
// waiting for its disk, and hands over meanwhile.
func TestLeaderOutlastsAStalledConfiguration(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	leader, followers := c.Lineup()
	_, release := leader.StallDisk()
	defer release()
	changed := make(chan error, 1)
	go func() { changed <- leader.RewriteConfiguration() }()
	harness.Await(t, "the write passes its deadline", func() bool { return leader.Status().Fault.Cause == fsm.CauseDiskFailed })
	awaitService(c, followers)
	release()
	<-changed // either outcome is right
	harness.Await(t, "the node serves again", func() bool { return leader.CheckHealth(ctx) == nil })
	for _, n := range c.Nodes {
		awaitTokens(t, n, create(c, n, 0))
	}
}

// TestLogIsBoundedInBytes: a few large entries, rewritten again and again, do not fill the disk.
func TestLogIsBoundedInBytes(t *testing.T) {
	t.Parallel()
	const limit = 24 << 20
	c := startWith(t, harness.Options{Nodes: 1, Tune: cluster.Tuning{MaxLogBytes: limit, SnapshotInterval: 20 * time.Millisecond}})
	n := c.Nodes[0]
	for i := range 100 {
		value := make([]byte, 1<<20)
		value[0] = byte(i)
		apply(t, n, &fsm.WriteCubbyhole{Caller: fsm.Caller{Token: c.Root, Epoch: 1}, Path: "large", Value: value, Replaces: i > 0})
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
	restartAlone(t, n)
	create(c, n, 0)
}

// TestDamageWhileRunning: the leader's disk damages entries that a follower needs. The follower
// gets a snapshot instead, and no node stops.
func TestDamageWhileRunning(t *testing.T) {
	t.Parallel()
	c, told := startWatching(t, steadyMultiplier, "a log entry cannot be read")
	leader, followers := c.Lineup()
	behind := followers[0]
	behind.Kill()
	for range 128 { // the leader may hold the first batch of 64 in a request while it dials
		logToken(t, c, leader)
	}
	create(c, leader, 0)
	begin := damage.Written([]byte(readFile(t, leader.Dir(), firstSegment)))
	for range 600 { // the latest 512 entries are in memory
		logToken(t, c, leader)
	}
	missed := create(c, leader, 0)
	overwriteLog(t, leader, begin, 3000)
	behind.Start()
	awaitTokens(t, behind, missed)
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
	c := start(t, 3)
	hashes := createAll(c, 20, 0)
	damaged := c.Nodes[0]
	for _, n := range c.Nodes {
		n.Kill()
	}
	damaged.Start()
	damageLatest(t, damaged)
	c.Nodes[1].Start()
	c.Nodes[2].Start()
	awaitFailure(t, damaged, damaged.Dir(), "Start the node again")
	damaged.Kill()
	damaged.Start()
	awaitTokens(t, damaged, hashes...)
}

// damageLatest damages the latest entries in a file of the log: more bytes than the library ignores
// between two entries.
func damageLatest(t *testing.T, n *harness.Node) {
	t.Helper()
	overwriteLog(t, n, damage.Written([]byte(readFile(t, n.Dir(), firstSegment)))-164, 64)
}

// overwriteLog overwrites a part of the first file of a node's log.
func overwriteLog(t *testing.T, n *harness.Node, offset, length int) {
	t.Helper()
	f, err := os.OpenFile(filepath.Join(n.Dir(), firstSegment), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt(bytes.Repeat([]byte("d"), length), int64(offset)); err != nil {
		t.Fatal(err)
	}
}
