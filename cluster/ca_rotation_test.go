package cluster_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// currentAuthority returns the CA that all nodes trust when no rotation is in progress.
func currentAuthority(t *testing.T, n *harness.Node) fsm.AuthorityStatus {
	t.Helper()
	var st fsm.TrustStatus
	retryChange(t, "the state of the trust", func() (err error) {
		st, err = n.TrustStatus(ctx)
		return err
	})
	if st.Rotating || len(st.Authorities) != 1 || !st.Authorities[0].Signs {
		t.Fatalf("trust %+v", st)
	}
	return st.Authorities[0]
}

// waitForRotation waits until the rotation is over, and returns the new authority.
func waitForRotation(t *testing.T, c *harness.Cluster, old fsm.AuthorityStatus) (now fsm.AuthorityStatus) {
	t.Helper()
	harness.Await(t, "the rotation is over", func() bool {
		st, err := c.Any().TrustStatus(ctx)
		if err != nil || st.Rotating || len(st.Authorities) != 1 {
			return false
		}
		now = st.Authorities[0]
		return now.Signs && now.Fingerprint != old.Fingerprint
	})
	for _, n := range c.Nodes {
		if n.Up() {
			harness.Await(t, n.Name+" has followed", func() bool { return n.Signer() == now.Fingerprint && n.Authorities() == 1 })
		}
	}
	return now
}

// TestRotation: clients are not affected, old certificates are refused afterwards, and new nodes
// can join.
func TestRotation(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	old := currentAuthority(t, c.Nodes[0])
	h := create(c, c.Any(), 1_000_000)
	clients := newLoad(t)
	for _, n := range c.Nodes {
		clients.repeat(func() error { // Polling the rotation status must not fail either.
			_, err := n.TrustStatus(ctx)
			return err
		})
		clients.repeat(func() error {
			res, err := n.Propose(ctx, &fsm.UseToken{Caller: fsm.Caller{Token: h, Epoch: 1}})
			return errors.Join(err, res.Err(), n.Barrier(ctx))
		})
	}
	if err := c.Followers()[0].RotateCA(ctx); err != nil {
		t.Fatal(err)
	}
	if err := c.Leader().RotateCA(ctx); err != nil {
		t.Fatalf("a rotation while one is under way: %v", err)
	}
	now := waitForRotation(t, c, old)
	clients.stop()
	for _, n := range c.Nodes {
		harness.Await(t, n.Name+" has no links of before the last step", func() bool { return n.OldLinks() == 0 })
	}
	c.Add("n4")
	c.AwaitVoters(4)
	harness.Await(t, "gossip goes on under the new key", func() bool { return c.Nodes[0].Gossips() == 4 && c.Nodes[3].Gossips() == 4 })
	again := c.Followers()[0]
	again.Kill()
	again.Start()
	waitForMembership(t, again.Node)
	if got := again.Signer(); got != now.Fingerprint {
		t.Errorf("after a restart the certificate is of %s, want %s", got, now.Fingerprint)
	}
}

// TestRotationWaits: a server that is down blocks a rotation, across leader changes, until it
// returns. A removed node stays removed.
func TestRotationWaits(t *testing.T) {
	t.Parallel()
	c := startWith(t, harness.Options{Nodes: 3, NoKey: true})
	gone := startOutsideNode(t, "gone", cluster.Join{})
	checkJoins(t, gone, c.Nodes[0].API(), c.JoinToken(time.Hour))
	waitForMembership(t, gone)
	removePeer(c, "gone")
	old := currentAuthority(t, c.Nodes[0])
	away := c.Followers()[0]
	away.Kill()
	if err := c.Leader().RotateCA(ctx); err != nil {
		t.Fatal(err)
	}
	waits := func() bool {
		st, err := c.Any().TrustStatus(ctx)
		return err == nil && st.Rotating && len(st.Authorities) == 2 && len(st.Waiting) == 1 && st.Waiting[0] == away.Name
	}
	harness.Await(t, "the rotation waits for the node that is down", waits)
	c.HandOver()
	harness.Await(t, "it waits under another leader", waits)
	away.Start()
	waitForRotation(t, c, old)
	create(c, away, 0)
	err := gone.Join(ctx, c.Leader().API(), "", false)
	if err == nil || gone.Signer() != old.Fingerprint {
		t.Errorf("a node that was taken out before: %v", err)
	}
	back := startOutsideNode(t, "gone", cluster.Join{})
	checkJoins(t, back, c.Leader().API(), c.JoinToken(time.Hour))
	waitForMembership(t, back)
}

// TestCredentialsOfBeforeARotation: a node that enrolled before a rotation and joins after it needs
// a new certificate.
func TestCredentialsOfBeforeARotation(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	api := c.Leader().API()
	bearer, keeper := startOutsideNode(t, "bearer", cluster.Join{}), startOutsideNode(t, "keeper", cluster.Join{Key: harness.Key})
	for n, text := range map[*cluster.Node]string{bearer: c.JoinToken(time.Hour), keeper: ""} {
		harness.Await(t, "it has credentials", func() bool {
			err := n.Enroll(ctx, api, text)
			if err != nil {
				t.Log(err)
			}
			return err == nil
		})
	}
	old := currentAuthority(t, c.Nodes[0])
	away := c.Followers()[0]
	away.Kill()
	l, followers := c.Lineup()
	if err := l.RotateCA(ctx); err != nil {
		t.Fatal(err)
	}
	harness.Await(t, "the first step is taken, whoever leads", func() bool { return l.Authorities() == 2 && followers[0].Authorities() == 2 })
	checkRefused(t, "credentials of before", "join with a new join token", func() error { return bearer.Join(ctx, l.API(), "", false) })
	checkJoins(t, bearer, l.API(), c.JoinToken(time.Hour))
	checkJoins(t, keeper, l.API(), "") // with the cluster key
	away.Start()
	now := waitForRotation(t, c, old)
	for _, n := range []*cluster.Node{bearer, keeper} {
		waitForMembership(t, n)
		harness.Await(t, "the nodes that joined meanwhile have followed", func() bool { return n.Signer() == now.Fingerprint && n.Authorities() == 1 })
	}
}

// TestRotationWithoutItsKey: if the new CA's key is lost with its leader, another CA is generated.
func TestRotationWithoutItsKey(t *testing.T) {
	t.Parallel()
	c := startSteady(t, 3)
	old := currentAuthority(t, c.Nodes[0])
	lost, err := c.Leader().LoseAuthority()
	if err != nil {
		t.Fatal(err)
	}
	if now := waitForRotation(t, c, old); now.Fingerprint == lost {
		t.Error("an authority signs of which nobody has the key")
	}
	create(c, c.Nodes[0], 0)
}

// TestRemovedNodesAreServedNothing: the leader refuses calls of a removed node, although its
// certificate is still valid.
func TestRemovedNodesAreServedNothing(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	gone := c.Followers()[0]
	removePeer(c, gone.Name)
	// The leader may have changed.
	harness.Await(t, "the leader says why it serves nothing", func() bool {
		for _, err := range gone.CallEverything(c.Leader().Addr()) {
			if err == nil {
				t.Fatal("a call of a node that was taken out was served")
			}
			if !strings.Contains(err.Error(), "not a member") {
				t.Log(err)
				return false
			}
		}
		return true
	})
}
