package upgrade

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/snapshot"
	"github.com/tokengrove/grove/test/grovetest"
)

// roundsPerStage is the number of rounds of the load between two changes of the cluster.
const roundsPerStage = 6

// TestRollingUpgrade upgrades two of three nodes under load, rolls them back, and then upgrades all three. The
// cluster version, and the rules that depend on it, must wait for the last node.
func TestRollingUpgrade(t *testing.T) {
	t.Parallel()
	c := startRelease(t, previousRelease)
	c.load.prepare()
	stopLoad := c.load.start()
	defer stopLoad()
	c.verify("the previous release", c.previousVersion)
	beforeBackup := c.load.expected()
	backup := c.saveBackup(c.Nodes[0])

	c.restart(1, c.current)
	c.moveLeadershipTo(c.previous)
	c.verify("one node upgraded, the previous release leads", c.previousVersion)
	c.restart(0, c.current)
	c.moveLeadershipTo(c.current)
	c.verify("two nodes upgraded, this release leads", c.previousVersion)
	c.restart(2, c.previous)
	c.verify("the previous release has caught up from this one", c.previousVersion)

	c.restart(0, c.previous)
	c.restart(1, c.previous)
	c.verifyAll("rolled back", c.previousVersion)

	c.restart(2, c.current)
	c.restart(1, c.current)
	c.verify("two nodes upgraded again", c.previousVersion)
	c.restart(0, c.current)
	c.await("the cluster has the version of this release", func() bool {
		return c.clusterVersion(c.saveBackup(c.Nodes[0])) == fsm.ClusterVersion
	})
	c.verify("all nodes upgraded", fsm.ClusterVersion)
	if c.previousVersion == fsm.ClusterVersion {
		c.restart(1, c.previous)
		c.verify("one node rolled back after the whole upgrade", fsm.ClusterVersion)
	}
	c.restart(1, c.current)
	c.verifyAll("restarted after the upgrade", fsm.ClusterVersion)
	stopLoad()
	c.t.Logf("%d requests of the load and %d reads of the checks, none failed", c.load.requests.Load(), c.reads)

	c.run(c.current, c.Nodes[0], "operator", "raft", "snapshot", "restore", "-revive-credentials", backup)
	c.verifyReplicas()
	c.verifyExpectations(afterRestore(beforeBackup))
}

// afterRestore returns the expectations for a restored backup. Every restore ends the open access requests.
func afterRestore(atBackup []expectation) []expectation {
	restored := slices.Clone(atBackup)
	for i, e := range restored {
		if e.what == approvedRequest {
			restored[i] = expectation{what: approvedRequest + " after a restore", read: e.read, status: 404}
		}
	}
	return restored
}

// cluster is the cluster under test with its load.
type cluster struct {
	*grovetest.Cluster
	t                 *testing.T
	load              *load
	previous, current string // the binaries
	previousVersion   uint32 // the cluster version of the previous release
	verified          int    // number of expectations that have been verified
	reads             int
}

// The variables that name the binaries of earlier releases.
const (
	previousRelease = "GROVE_PREVIOUS_RELEASE"
	release050      = "GROVE_RELEASE_050" // the last one whose JWTs name no cluster
	release020      = "GROVE_RELEASE_020" // the last one without entities, templates and seals
)

// releaseBinary returns the binary that a variable names, or skips the test.
func releaseBinary(t *testing.T, variable string) string {
	binary := os.Getenv(variable)
	if binary == "" {
		t.Skip(variable + " names no binary: run scripts/upgrade")
	}
	return binary
}

// build compiles the working tree once for all tests of the package.
var build = sync.OnceValues(func() (string, error) { return grovetest.Build(buildDir) })

var buildDir string

func TestMain(m *testing.M) {
	var err error
	if buildDir, err = os.MkdirTemp("", "grove-upgrade"); err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(buildDir)
	m.Run()
}

// startRelease starts three nodes of the release that a variable names. They take snapshots and compare
// their states often, so each release loads the snapshots and confirms the state of the other.
func startRelease(t *testing.T, variable string) *cluster {
	c := &cluster{t: t, previous: releaseBinary(t, variable)}
	var err error
	if c.current, err = build(); err != nil {
		t.Fatal(err)
	}
	c.Cluster, err = grovetest.New(c.previous, t.TempDir(), 3, grovetest.Options{NoSealBlock: true, Storage: []string{
		"performance_multiplier = 5", "snapshot_threshold = 100", "trailing_logs = 50", `snapshot_interval = "2s"`, `state_check_interval = "3s"`,
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.stop)
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.load = &load{t: t, root: c.Root, balancer: newBalancer(c.Nodes)}
	c.previousVersion = c.clusterVersion(c.saveBackup(c.Nodes[0]))
	return c
}

// divergenceMessage matches the errors that either release logs if the replicas differ.
var divergenceMessage = regexp.MustCompile(`ALARM|a replica failed the consistency check|the replicas differ`)

// stop ends the nodes, and shows their logs after a failure.
func (c *cluster) stop() {
	c.Kill()
	for _, n := range c.Nodes {
		log, err := os.ReadFile(n.Log())
		if err != nil {
			c.t.Error(err)
		}
		for line := range strings.Lines(string(log)) {
			if divergenceMessage.MatchString(line) || strings.HasPrefix(line, "panic:") {
				c.t.Errorf("%s logged %s", n.Name, line)
			}
		}
		if c.t.Failed() {
			c.t.Logf("the log of %s ends with\n%s", describe(n), log[max(0, len(log)-3000):])
		}
	}
}

// describe names a node and its binary.
func describe(n *grovetest.Node) string {
	return fmt.Sprintf("%s (binary %q)", n.Name, filepath.Base(n.Binary))
}

// await polls until ok. It ends the test after any failure.
func (c *cluster) await(what string, ok func() bool) {
	c.t.Helper()
	if err := grovetest.Await(c.t.Context(), what, func() bool { return c.t.Failed() || ok() }); err != nil {
		c.t.Error(err)
	}
	c.stopIfFailed()
}

func (c *cluster) stopIfFailed() {
	if c.t.Failed() {
		c.t.FailNow()
	}
}

// work lets the load run for some rounds.
func (c *cluster) work(rounds int64) {
	c.t.Helper()
	if err := c.load.awaitRounds(rounds); err != nil {
		c.t.Error(err)
	}
	c.stopIfFailed()
}

// restart restarts a node with a binary, as the manual describes it. The load goes on while the
// node is down, so the node has to catch up.
func (c *cluster) restart(i int, binary string) {
	c.t.Helper()
	n := c.Nodes[i]
	resume := c.load.balancer.drain(i)
	defer resume()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	if err := n.Terminate(ctx); err != nil {
		c.t.Fatal(err)
	}
	c.work(roundsPerStage / 2)
	n.Binary = binary
	if err := n.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.await(describe(n)+" serves, and the cluster is healthy", func() bool {
		if !n.Running() {
			c.t.Errorf("%s has ended", describe(n))
		}
		r, _ := get("sys/storage/raft/autopilot/state", c.Root).sendTo(n) // an error leaves r empty
		state, _ := r.Body["data"].(fields)
		return state["healthy"] == true && c.Serves(c.t.Context(), n)
	})
}

// moveLeadershipTo makes leaders step down until one of them runs the binary.
func (c *cluster) moveLeadershipTo(binary string) {
	c.t.Helper()
	c.await("a node with the binary "+binary+" leads", func() bool {
		leader := c.Leader(c.t.Context())
		if leader != nil && leader.Binary != binary {
			post("sys/step-down", c.Root, nil).sendTo(leader) // the next poll shows the result
		}
		return leader != nil && leader.Binary == binary
	})
}

// verify lets the load run. Then it checks the replicas, the cluster version, the backups of all
// nodes, and the writes since its last call.
func (c *cluster) verify(stage string, version uint32) {
	c.t.Helper()
	c.work(roundsPerStage)
	c.verifyReplicas()
	for _, n := range c.Nodes {
		backup := c.saveBackup(n)
		if got := c.clusterVersion(backup); got != version {
			c.t.Fatalf("%s: %s is at cluster version %d, want %d", stage, describe(n), got, version)
		}
		if version == c.previousVersion { // the backup must be usable after a rollback
			c.run(c.previous, n, "operator", "raft", "snapshot", "inspect", backup)
		}
	}
	expected := c.load.expected()
	c.verifyExpectations(expected[c.verified:])
	c.t.Logf("%s: cluster version %d, equal replicas, %d effects of writes on every node", stage, version, len(expected)-c.verified)
	c.verified = len(expected)
}

// verifyAll is verify for all writes since the start.
func (c *cluster) verifyAll(stage string, version uint32) {
	c.t.Helper()
	c.verified = 0
	c.verify(stage, version)
}

// verifyReplicas requires that all nodes have the same state and that its invariants hold.
func (c *cluster) verifyReplicas() {
	c.t.Helper()
	r := c.load.write("sys/grove/check", nil)
	c.stopIfFailed()
	report, _ := r.Body["data"].(fields)
	nodes, _ := report["nodes"].([]any)
	differs := func(n any) bool { return n.(fields)["state"] != "ok" }
	if report["ok"] != true || len(nodes) != len(c.Nodes) || slices.ContainsFunc(nodes, differs) {
		c.t.Fatalf("sys/grove/check answers %s, want three nodes that are ok", r.Raw)
	}
}

// verifyExpectations sends the read of each expectation to every node. The load pauses meanwhile:
// on a slow machine, it would add expectations faster than they are verified.
func (c *cluster) verifyExpectations(expected []expectation) {
	c.t.Helper()
	c.load.inRound.Lock()
	defer c.load.inRound.Unlock()
	var running sync.WaitGroup
	for _, n := range c.Nodes {
		running.Go(func() {
			for _, e := range expected {
				r, err := e.read.sendTo(n)
				if err == nil {
					err = e.mismatch(r)
				}
				if err != nil {
					c.t.Errorf("%s: %v", describe(n), err)
					return
				}
			}
		})
	}
	running.Wait()
	c.reads += len(expected) * len(c.Nodes)
	c.stopIfFailed()
}

// run runs a command of a binary against a node.
func (c *cluster) run(binary string, n *grovetest.Node, args ...string) {
	c.t.Helper()
	cmd := exec.CommandContext(c.t.Context(), binary, args...)
	cmd.Env = []string{"VAULT_ADDR=" + n.URL, "VAULT_TOKEN=" + c.Root, "HOME=" + c.t.TempDir()}
	if out, err := cmd.CombinedOutput(); err != nil {
		c.t.Fatalf("%s against %s: %v\n%s", cmd, describe(n), err, out)
	}
}

// saveBackup saves a backup through a node and returns its path.
func (c *cluster) saveBackup(n *grovetest.Node) string {
	c.t.Helper()
	path := filepath.Join(c.t.TempDir(), "backup.snap")
	c.run(n.Binary, n, "operator", "raft", "snapshot", "save", path)
	return path
}

// clusterVersion returns the cluster version of the state in a backup.
func (c *cluster) clusterVersion(backup string) uint32 {
	c.t.Helper()
	file, err := os.Open(backup)
	if err != nil {
		c.t.Fatal(err)
	}
	defer file.Close()
	info, _, err := snapshot.ReadInfo(file)
	if err != nil && !errors.Is(err, snapshot.ErrEncrypted) {
		c.t.Fatal(err)
	}
	return info.ClusterVersion
}
