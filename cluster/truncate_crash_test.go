package cluster_test

import (
	"testing"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/harness"
)

// The messages of a log between the changes of its files.
const (
	listBegins  = "writing the list of segments"
	listWritten = "wrote the list of segments"
)

// TestCrashWhileReplacingNeededEntries: a former leader crashes at each file change while replacing
// an uncommitted entry. The next leader knows its former log length. Another node is then down, so
// the quorum needs the crashed node.
func TestCrashWhileReplacingNeededEntries(t *testing.T) {
	t.Parallel()
	p := &crashPoint{T: t}
	// the node waits for the channel before it replaces anything
	replaces := make(chan chan struct{}, 1)
	p.Cluster = startWith(t, harness.Options{Nodes: 3, Multiplier: 1, Logged: func(n *harness.Node, message string) {
		if message == "clearing log suffix" {
			select {
			case known := <-replaces:
				<-known
			default:
			}
		}
		p.logged(n, message)
	}})
	var acknowledged, lost []token.Hash
	for _, step := range []string{listBegins, listWritten, entriesWritten} {
		old, others, last, own := isolateWithOwnEntry(t, p.Cluster)
		birth := old.Incarnation()
		lost = append(lost, own)
		acknowledged = append(acknowledged, write(t, p.Cluster, others[0]))
		begun := false
		p.arm(old, func(n *harness.Node, message string) bool {
			begun = begun || n == old && message == "clearing log suffix"
			return begun && n == old && message == step
		})
		known := make(chan struct{})
		replaces <- known
		p.Heal()
		next, gone := others[0], others[1]
		harness.Await(t, "the next leader knows how long the log is", func() bool {
			if gone.RaftLeads() {
				next, gone = gone, next
			}
			return next.KnownIndex(birth) > last
		})
		close(known)
		image := p.crashed()
		gone.Kill()
		harness.Await(t, "the next leader gives up", func() bool { return !next.RaftLeads() })
		old.Crash(image)
		p.Heal()
		acknowledged = append(acknowledged, write(t, p.Cluster, next))
		gone.Start()
		awaitEqualStates(t, p.Nodes)
		awaitTokens(t, old, acknowledged...)
		for _, h := range lost {
			if hasToken(old, h) {
				t.Fatalf("crash at %q: an entry that was never committed is applied", step)
			}
		}
	}
}

// TestCrashWhileCompacting: a node takes a snapshot, cuts its log, and crashes at any step of that.
// The only other node that has the latest acknowledged writes is down afterwards.
func TestCrashWhileCompacting(t *testing.T) {
	t.Parallel()
	for _, who := range []string{"the leader", "a follower"} {
		t.Run(who, func(t *testing.T) {
			t.Parallel()
			steps := []string{snapshotBegins, listBegins, listWritten, "snapshot complete up to"}
			images := newCrashImages(t, snapshotBegins, steps...)
			c := startWith(t, harness.Options{Nodes: 3, Multiplier: 1, Tune: cluster.Tuning{TrailingLogs: 5}, Logged: images.logged})
			acknowledged := createAll(c, 30, 0)
			leader, others := c.Lineup()
			behind, crashes, gone := others[0], leader, others[1]
			if who == "a follower" {
				crashes, gone = others[1], leader
			}
			behind.Kill()
			acknowledged = append(acknowledged, write(t, c, leader), write(t, c, leader))
			awaitEqualStates(t, []*harness.Node{leader, others[1]})
			images.arm(crashes)
			if err := crashes.TakeSnapshot(); err != nil {
				t.Fatal(err)
			}
			taken := images.collect(steps...)
			var before []string // images of the node that is behind, one for each crash
			for range taken {
				before = append(before, copyData(t, behind))
			}
			gone.Kill()
			for i, image := range taken {
				t.Run(image.name, func(t *testing.T) {
					// before the other starts, which must not learn more than the image has
					crashes.Kill()
					c.ForgetElections()
					behind.Crash(before[i])
					crashes.Crash(image.dir)
					write(t, c, behind)
					awaitEqualStates(t, []*harness.Node{crashes, behind})
					awaitTokens(t, behind, acknowledged...)
				})
			}
		})
	}
}
