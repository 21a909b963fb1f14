package cluster_test

import (
	"context"
	"crypto/rand"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/harness"
	"github.com/tokengrove/grove/test/poll"
)

var ctx = context.Background()

// newToken makes the command for a child of root.
func newToken(c *harness.Cluster, uses uint32) *fsm.CreateToken {
	var h token.Hash
	rand.Read(h[:])
	a, err := token.NewAccessor(rand.Reader)
	if err != nil {
		c.T.Fatal(err)
	}
	return &fsm.CreateToken{Caller: fsm.Caller{Token: c.Root, Epoch: 1}, Token: token.Record{
		Hash: h, Accessor: a, Type: token.Service, Parent: c.Root, Path: "auth/token/create",
		TTL: time.Hour, NumUses: uses, Policies: []string{"default"},
	}}
}

// create makes a token through n.
func create(c *harness.Cluster, n *harness.Node, uses uint32) token.Hash {
	c.T.Helper()
	command := newToken(c, uses)
	n.View(func(m *fsm.Machine) { command.Caller.Epoch = max(command.Caller.Epoch, m.Epoch()) })
	return apply(c.T, n, command).Token.Hash
}

func revoke(c *harness.Cluster, n *harness.Node, h token.Hash) {
	c.T.Helper()
	if r := apply(c.T, n, &fsm.RevokeToken{Caller: fsm.Caller{Token: c.Root, Epoch: 1}, Target: fsm.Target{Token: h}}); r.Count != 1 {
		c.T.Fatalf("%d tokens revoked, want 1", r.Count)
	}
}

// lookup is one attempt of a linearizable read.
func lookup(n *harness.Node, h token.Hash) (bool, error) {
	err := n.Barrier(ctx)
	return err == nil && hasToken(n, h), err
}

func TestWriteAnywhereReadEverywhere(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	for i := range 30 {
		h := create(c, c.Nodes[i%3], 0)
		for _, n := range c.Nodes {
			if ok, err := lookup(n, h); !ok || err != nil {
				t.Fatalf("token %d made on n%d, read on %s at once: %v %v", i, i%3+1, n.Name, ok, err)
			}
		}
		revoke(c, c.Nodes[(i+1)%3], h)
		if ok, err := lookup(c.Nodes[(i+2)%3], h); ok || err != nil {
			t.Fatalf("token %d lives on another node after its revocation was acknowledged (%v)", i, err)
		}
	}
}

func TestExpiryIsSwept(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	cmd := newToken(c, 0)
	cmd.Token.TTL = 300 * time.Millisecond
	apply(t, c.Nodes[0], cmd)
	harness.Await(t, "the leader sweeps what expired", func() bool {
		var next token.Instant
		var pending bool
		c.Nodes[0].View(func(m *fsm.Machine) { next, pending = m.Tokens().NextDeadline(), m.ReclaimPending() })
		return next == 0 && !pending
	})
}

// TestCloseUnderLoad: a node that is closed with proposals and reads under way ends in time;
// a future that Raft never answers must not hold it up.
func TestCloseUnderLoad(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	n := c.Nodes[0]
	for range 5 {
		node := n.Node
		c.Leader()
		create(c, n, 0)
		running, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		for range 16 {
			wg.Go(func() {
				// Both calls fail at once when the node is closed.
				for err := error(nil); err == nil && running.Err() == nil; err = node.Barrier(ctx) {
					node.Propose(ctx, newToken(c, 0))
				}
			})
		}
		closed := make(chan struct{})
		go func() {
			n.Kill()
			close(closed)
		}()
		select {
		case <-closed:
		case <-time.After(poll.Patience):
			t.Fatal("the node did not close")
		}
		stop()
		wg.Wait()
		restartAlone(t, n)
	}
}

// TestDataDirectoryIsPrivate: only the node's user can access the data directory, including new
// snapshots and files that were readable before the start.
func TestDataDirectoryIsPrivate(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 1, Tune: cluster.Tuning{SnapshotThreshold: 1, SnapshotInterval: 50 * time.Millisecond}})
	n := c.Nodes[0]
	check := func(when string) {
		t.Helper()
		harness.Await(t, "a snapshot", func() bool {
			found, err := filepath.Glob(filepath.Join(n.Dir(), "snapshots", "*-*-*[0-9]", "state.bin"))
			return err == nil && len(found) > 0
		})
		n.Kill() // so that no snapshot is half made
		err := filepath.WalkDir(n.Dir(), func(path string, d fs.DirEntry, err error) error {
			if st, e := d.Info(); e == nil && st.Mode().Perm()&0o077 != 0 {
				t.Errorf("%s: %s has mode %v", when, path, st.Mode())
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	}
	create(c, n, 0)
	check("first start")
	for _, name := range []string{"", "credentials.json", "grove.json", "snapshots", "wal"} {
		if err := os.Chmod(filepath.Join(n.Dir(), name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	n.Start()
	check("started again")
}

// TestCanceledCallToLeader checks that a call is not retried after its context has ended.
func TestCanceledCallToLeader(t *testing.T) {
	t.Parallel()
	_, followers := startSteady(t, 2).Lineup()
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := followers[0].TrustStatus(canceled); !isRefusal(err, fsm.Unavailable, "") {
		t.Errorf("got %v, want an error with the code Unavailable", err)
	}
}
