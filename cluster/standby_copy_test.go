package cluster_test

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster/archiver"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

func awaitCopy(t *testing.T, index uint64, nodes ...*harness.Node) {
	t.Helper()
	for _, n := range nodes {
		harness.Await(t, "the copy of the archive", func() bool {
			site := n.LocalArchiveStatus().Site
			return site != nil && site.Copies[0].Last.Index >= index
		})
	}
}

// forcePromotion promotes a standby, checks that it can read the secrets, and returns its leader. After an
// election or a late answer of a node, it does what the error advises: it promotes again unless the cluster is
// the primary.
func forcePromotion(c *harness.Cluster) (leader *harness.Node) {
	c.T.Helper()
	harness.Await(c.T, "the promotion", func() (promoted bool) {
		if leader = c.Leader(); leader.Barrier(ctx) != nil {
			return false
		}
		leader.View(func(m *fsm.Machine) { promoted = m.Maintenance().Archive().Role == fsm.RolePrimary })
		if promoted {
			return true
		}
		term := leader.Status().Term
		p, err := leader.PromoteStandby(ctx, fsm.PromotionRequest{Force: true})
		if p.Restore.Unreadable || err != nil && !isRefusal(err, fsm.Invalid, "try again") && c.Leader().Status().Term == term {
			c.T.Fatalf("got %+v, %v, want the secrets of the primary, or an election", p, err)
		} else if err != nil {
			c.T.Log("the promotion is repeated:", err)
		}
		return false
	})
	return leader
}

func TestAForcedPromotionCanBeRepeatedAfterAnElection(t *testing.T) {
	t.Parallel()
	var standby *harness.Cluster
	var interrupted atomic.Bool
	standby = startWith(t, harness.Options{Nodes: 3, Logged: func(n *harness.Node, message string) {
		if strings.HasPrefix(message, "restoring a snapshot: it replaces") && !interrupted.Swap(true) {
			standby.Isolate(n)
		}
	}})
	c := startArchived(t, harness.Options{Nodes: 1})
	initUnsealKeys(t, c.follow(standby.Leader()))
	kept, end := create(c.Cluster, c.Any(), 0), c.write()
	c.flush()
	awaitCopy(t, end.index, standby.Nodes...)
	c.Nodes[0].Kill()
	c.interruptStore()
	if found := hasToken(forcePromotion(standby), kept); !found || !interrupted.Load() {
		t.Errorf("got the primary's token: %t, an interruption: %t, want both", found, interrupted.Load())
	}
}

func TestAStandbySurvivesARestartWithoutThePrimaryAndTheStore(t *testing.T) {
	t.Parallel()
	for name, atOnce := range map[string]bool{"promoted at once": true, "after its nodes have shared the copy": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, standby := startArchived(t, harness.Options{Nodes: 1}), start(t, 3)
			initUnsealKeys(t, c.follow(standby.Leader()))
			kept, end := create(c.Cluster, c.Any(), 0), c.write()
			c.flush()
			awaitCopy(t, end.index, standby.Nodes...)
			c.Nodes[0].Kill()
			c.interruptStore()
			lost := time.Now()
			for _, n := range standby.Nodes {
				n.Kill()
			}
			// The two nodes that elect the leader have no copy.
			for _, n := range standby.Nodes[:2] {
				n.Wipe(archiver.CopyFolder)
				n.Start()
			}
			last := standby.Nodes[2]
			harness.Await(t, "a refusal that names the node with the copy", func() bool {
				_, err := standby.Leader().PromoteStandby(ctx, fsm.PromotionRequest{Force: true})
				return isRefusal(err, fsm.Invalid, `the nodes ["`+last.Name+`"] do not answer`)
			})
			last.Start()
			if awaitCopy(t, end.index, last); !atOnce {
				awaitCopy(t, end.index, standby.Nodes...)
				last.Kill()
				harness.Await(t, "a status with the state and its age", func() bool {
					age := time.Since(lost)
					st, _ := standby.Leader().ArchiveStatus(ctx)
					return st.Last.Index >= end.index && st.Lag >= age && st.Site.Copies[0].Lag >= age
				})
			}
			leader := forcePromotion(standby)
			if !hasToken(leader, kept) {
				t.Fatal("the promoted cluster lacks a token of the primary")
			}
			harness.Await(t, "the deletion of the copy", func() bool {
				left, _ := os.ReadDir(filepath.Join(leader.Dir(), archiver.CopyFolder))
				return len(left) == 0
			})
		})
	}
}
