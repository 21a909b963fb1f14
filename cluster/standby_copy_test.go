package cluster_test

import (
	"os"
	"path/filepath"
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
			standby.Leader()
			last := standby.Nodes[2]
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
			leader := standby.Leader()
			if p, err := leader.PromoteStandby(ctx, fsm.PromotionRequest{Force: true}); err != nil || p.Restore.Unreadable || !hasToken(leader, kept) {
				t.Fatalf("got %+v, %v, want the tokens and the secrets of the primary", p, err)
			}
			harness.Await(t, "the deletion of the copy", func() bool {
				left, _ := os.ReadDir(filepath.Join(leader.Dir(), archiver.CopyFolder))
				return len(left) == 0
			})
		})
	}
}
