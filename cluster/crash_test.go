package cluster_test

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/harness"
	"github.com/tokengrove/grove/test/poll"
)

// crashImages copies a running node's data directory at each log message that marks a step.
type crashImages struct {
	*testing.T
	first string // copying starts at this message
	steps []string
	// before, if set, is called before each copy.
	before func(n *harness.Node, step string)

	mu    sync.Mutex
	node  *harness.Node // nil: no images are taken
	begun bool
	taken []crashImage
}

// crashImage is the data directory as a crash at a step leaves it.
type crashImage struct{ name, step, dir string }

func newCrashImages(t *testing.T, first string, steps ...string) *crashImages {
	return &crashImages{T: t, first: first, steps: steps}
}

// logged is harness.Options.Logged. The node waits for it, so that nothing is written meanwhile.
func (c *crashImages) logged(n *harness.Node, message string) {
	if !slices.Contains(c.steps, message) && message != c.first {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.node != n || !c.begun && message != c.first {
		return
	}
	if c.begun = true; !slices.Contains(c.steps, message) || len(c.taken) == 20 {
		return
	}
	if c.before != nil {
		c.before(n, message)
	}
	name := fmt.Sprintf("%d %s", len(c.taken), message)
	image := crashImage{name, message, filepath.Join(c.TempDir(), "image")}
	if err := n.Image(image.dir); err != nil {
		c.Errorf("image at %q: %v", message, err)
	}
	c.taken = append(c.taken, image)
}

// arm takes images of n from now on.
func (c *crashImages) arm(n *harness.Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.node, c.begun = n, false
}

// collect stops copying and returns the images. Each step must have at least one.
func (c *crashImages) collect(steps ...string) []crashImage {
	c.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.node = nil
	for _, s := range steps {
		if !slices.ContainsFunc(c.taken, func(i crashImage) bool { return i.step == s }) {
			c.Fatalf("there is no image of a crash at %q", s)
		}
	}
	return c.taken
}

// crashPoint simulates a crash at one step: it isolates the node and copies its data directory.
type crashPoint struct {
	*testing.T
	*harness.Cluster

	mu    sync.Mutex
	node  *harness.Node // nil: no node is to crash
	at    func(n *harness.Node, message string) bool
	image chan string // the data directory that the crash leaves
}

// logged is harness.Options.Logged.
func (p *crashPoint) logged(n *harness.Node, message string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.node == nil || !p.at(n, message) {
		return
	}
	p.Isolate(p.node)
	dir := filepath.Join(p.TempDir(), "image")
	if err := p.node.Image(dir); err != nil {
		p.Errorf("image at %q: %v", message, err)
	}
	p.node = nil
	p.image <- dir
}

// arm crashes n when at returns true for a log message of any node.
func (p *crashPoint) arm(n *harness.Node, at func(n *harness.Node, message string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.node, p.at, p.image = n, at, make(chan string, 1)
}

// crashed waits for the crash, and returns the image to start the node from.
func (p *crashPoint) crashed() string {
	p.Helper()
	select {
	case image := <-p.image:
		return image
	case <-time.After(poll.Patience):
		p.Fatal("the node does not get to the step at which it is to crash")
		return ""
	}
}

// write creates a token through n, authorized against n's state.
func write(t *testing.T, c *harness.Cluster, n *harness.Node) (h token.Hash) {
	t.Helper()
	harness.Await(t, "a write through "+n.Name, func() bool {
		cmd := newToken(c, 0)
		if n.Barrier(ctx) != nil {
			return false
		}
		n.View(func(m *fsm.Machine) { cmd.Caller.Epoch = m.Epoch() })
		r, err := n.Propose(ctx, cmd)
		h = cmd.Token.Hash
		return err == nil && r.Err() == nil && !r.Stale
	})
	return h
}

// hasToken reports whether the state of a node has a token. It asks no other node, so that an
// election does not matter.
func hasToken(n *harness.Node, h token.Hash) (ok bool) {
	n.View(func(m *fsm.Machine) { _, ok = m.Lookup(h, token.InstantOf(time.Now())) })
	return ok
}

// checkRestart crashes n at each image, and checks that it gets the state of the others, with all
// acknowledged tokens.
func checkRestart(t *testing.T, c *harness.Cluster, n, other *harness.Node, images []crashImage, acknowledged ...token.Hash) {
	for _, image := range images {
		t.Run(image.name, func(t *testing.T) {
			n.Crash(image.dir)
			acknowledged = append(acknowledged, write(t, c, other))
			awaitEqualStates(t, c.Nodes)
			awaitTokens(t, n, acknowledged...)
		})
	}
}

// TestCrashWhileInstallingASnapshot: a follower that missed a restore crashes at each step of
// installing the snapshot.
func TestCrashWhileInstallingASnapshot(t *testing.T) {
	t.Parallel()
	steps := []string{snapshotBegins, snapshotStored, entriesGo, entriesGone, "Installed remote snapshot", entriesCome, entriesWritten}
	images := newCrashImages(t, snapshotBegins, steps...)
	c := startWith(t, harness.Options{Nodes: 3, Logged: images.logged})
	before := create(c, c.Any(), 0)
	leader, others := c.Lineup()
	away := others[0]
	file := saveSnapshot(t, leader)
	awaitEqualStates(t, c.Nodes)
	c.Isolate(away)
	// Retry on the new leader after an election.
	harness.Await(t, "the state is restored", func() bool {
		for _, n := range []*harness.Node{leader, others[1]} {
			if _, err := n.RestoreSnapshot(ctx, bytes.NewReader(file), false); err == nil {
				return true
			}
		}
		return false
	})
	after := write(t, c, leader)
	images.arm(away)
	c.Heal()
	awaitEqualStates(t, c.Nodes)
	checkRestart(t, c, away, others[1], images.collect(steps...), before, after)
}

// TestCrashWhileReplacingEntries: a former leader crashes at each step of replacing its uncommitted
// entries.
func TestCrashWhileReplacingEntries(t *testing.T) {
	t.Parallel()
	images := newCrashImages(t, "clearing log suffix", "clearing log suffix", entriesGo, entriesGone, entriesCome, entriesWritten)
	c := startWith(t, harness.Options{Nodes: 3, Logged: images.logged})
	before := create(c, c.Any(), 0)
	awaitEqualStates(t, c.Nodes)
	old, others, _, lost := isolateWithOwnEntry(t, c)
	after := write(t, c, others[0])
	images.arm(old)
	c.Heal()
	awaitEqualStates(t, c.Nodes)
	checkRestart(t, c, old, others[0], images.collect(entriesGo, entriesGone, entriesCome, entriesWritten), before, after)
	if tokenExists(t, old, lost) {
		t.Error("an entry that was never committed is applied")
	}
}

// TestCrashWhileMembersChange: the leader or the other voter crashes at each step of demoting and
// promoting a node.
func TestCrashWhileMembersChange(t *testing.T) {
	t.Parallel()
	for _, who := range []string{"the leader", "a follower"} {
		t.Run(who, func(t *testing.T) {
			t.Parallel()
			images := newCrashImages(t, entriesCome, entriesCome, entriesWritten)
			c := startWith(t, harness.Options{Nodes: 3, Logged: images.logged})
			before := create(c, c.Any(), 0)
			leader, others := c.Lineup()
			crashes := leader
			if who == "a follower" {
				crashes = others[1]
			}
			images.arm(crashes)
			harness.Await(t, "a node loses its vote and gets it back", func() bool {
				leads := c.Leader() // may have changed in an election
				i := slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return n != leads && n != crashes })
				err := leads.DemoteAndPromote(c.Nodes[i].ID())
				if err != nil {
					t.Logf("%s loses its place: %v", leads.Name, err)
				}
				return err == nil
			})
			after := write(t, c, others[0])
			awaitEqualStates(t, c.Nodes)
			checkRestart(t, c, crashes, others[0], images.collect(entriesCome, entriesWritten), before, after)
			c.AwaitVoters(3)
		})
	}
}
