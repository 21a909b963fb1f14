package cluster_test

import (
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// changeArchive changes the configuration of the archive of a node's cluster.
func changeArchive(t *testing.T, n *harness.Node, change func(*fsm.ArchiveConfig)) {
	t.Helper()
	var config fsm.ArchiveConfig
	n.View(func(m *fsm.Machine) { config = m.Maintenance().Archive() })
	change(&config)
	apply(t, n, &fsm.PutArchive{Config: config})
}

func demote(t *testing.T, n *harness.Node) {
	t.Helper()
	changeArchive(t, n, func(c *fsm.ArchiveConfig) { c.Role = fsm.RoleDemoting })
	harness.Await(t, "the demotion", func() bool { return n.LocalArchiveStatus().Complete })
}

func promote(t *testing.T, n *harness.Node) {
	t.Helper()
	if _, err := n.PromoteStandby(ctx, false); err != nil {
		t.Fatal(err)
	}
	if err := n.FlushArchive(ctx); err != nil {
		t.Fatal(err)
	}
}

// startSwitched returns two sites after a planned switch from a to b.
func startSwitched(t *testing.T) (c *archivedCluster, a, b *harness.Node) {
	t.Helper()
	c = startArchived(t, harness.Options{Nodes: 1})
	a, b = c.Leader(), c.startStandby(new(atomic.Int32))
	demote(t, a)
	promote(t, b)
	return c, a, b
}

// rotateAndShareKeys rotates the seal key of the primary, and lets the standby follow with the new one.
func rotateAndShareKeys(t *testing.T, primary, standby *harness.Node) {
	t.Helper()
	if err := errors.Join(primary.RotateSealKey(ctx, false), primary.FlushArchive(ctx)); err != nil {
		t.Fatal(err)
	}
	opened, err := primary.OpenArchive(ctx, fsm.ArchiveAccess{})
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	var access fsm.ArchiveAccess
	for _, key := range opened.SealKeys() {
		access.SealKeys = append(access.SealKeys, key.Text())
	}
	sealKeys, err := standby.UnlockArchive(ctx, access)
	if err != nil {
		t.Fatal(err)
	}
	changeArchive(t, standby, func(c *fsm.ArchiveConfig) { c.SealKeys = sealKeys })
}

func TestASwitchBackKeepsOldKeysLockedOut(t *testing.T) {
	t.Parallel()
	_, a, b := startSwitched(t)
	before, err := b.OpenArchive(ctx, fsm.ArchiveAccess{})
	if err != nil {
		t.Fatal(err)
	}
	defer before.Close()
	leaked := archive.Keys{Seal: before.SealKeys()}

	rotateAndShareKeys(t, b, a)
	harness.Await(t, "the status to ask for a rotation", func() bool {
		return strings.Contains(a.LocalArchiveStatus().Error, "rotate-seal-key")
	})
	_, err = a.PromoteStandby(ctx, false)
	checkError(t, err, "not promoted", "rotate-seal-key")
	if err := b.FlushArchive(ctx); err != nil {
		t.Fatalf("the refused promotion has stopped the primary: %v", err)
	}

	if err := a.RotateSealKey(ctx, false); err != nil {
		t.Fatal(err)
	}
	harness.Await(t, "a status without an error", func() bool { return a.LocalArchiveStatus().Error == "" })
	demote(t, b)
	promote(t, a)
	reader, err := before.Reopen(ctx, leaked)
	if err == nil {
		_, err = reader.End(ctx)
	}
	checkError(t, err, archive.ErrLocked.Error())
}

func TestALostClaimDoesNotStopThePrimaryAfterASwitchBack(t *testing.T) {
	t.Parallel()
	c, a, b := startSwitched(t)
	demote(t, b)
	promote(t, a)
	if err := os.Remove(c.lastObject("claim/0*")); err != nil {
		t.Fatal(err)
	}
	c.flush()
	if err := a.CheckServing(ctx); err != nil {
		t.Errorf("got %v, want the primary to serve", err)
	}
	promote(t, b)
	harness.Await(t, "a new claim to stop it", func() bool { return a.CheckServing(ctx) != nil })
}

func TestAReturningPrimaryStopsAlthoughTheClaimIsLost(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	a, b := c.Leader(), c.startStandby(new(atomic.Int32))
	a.Kill()
	promote(t, b)
	c.damage("claim/0*", os.Remove)
	restartAlone(t, a)
	a.FlushArchive(ctx) // one step, which fails unless an earlier one has changed the role
	checkError(t, a.CheckServing(ctx), "was replaced")
}

func TestAPrimaryKeepsServingIfTheStoreLosesItsWholeTimeline(t *testing.T) {
	t.Parallel()
	c, a, b := startSwitched(t)
	demote(t, b)
	kept := c.lastObject("log/*/0*")
	promote(t, a)
	c.damage("claim/0*", os.Remove)
	for last := c.lastObject("log/*/0*"); last != kept; last = c.lastObject("log/*/0*") {
		if err := os.Remove(last); err != nil {
			t.Fatal(err)
		}
	}
	checkError(t, a.FlushArchive(ctx), "another cluster writes")
	if err := a.CheckServing(ctx); err != nil {
		t.Errorf("got %v, want the primary to serve", err)
	}
}

func TestAForcedPromotionClaimsWithTheKeysThatItHasJustReceived(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	a, b := c.Leader(), c.startStandby(new(atomic.Int32))
	harness.Await(t, "a state", func() bool { return b.LocalArchiveStatus().Last.Index != 0 })
	rotateAndShareKeys(t, a, b)
	if p, err := b.PromoteStandby(ctx, true); err != nil || len(p.Warnings) > 0 {
		t.Errorf("got %+v, %v, want a promotion without a warning", p, err)
	}
}
