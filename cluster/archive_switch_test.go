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

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/damage"
	"github.com/tokengrove/grove/test/harness"
)

// changeArchive changes the configuration of the archive of a node's cluster.
func changeArchive(t *testing.T, n *harness.Node, change func(*fsm.ArchiveConfig)) {
	t.Helper()
	harness.Await(t, "the change", func() bool { // the leader of a standby changes the configuration too
		var config fsm.ArchiveConfig
		n.View(func(m *fsm.Machine) { config = m.Maintenance().Archive() })
		change(&config)
		r, err := n.Propose(ctx, &fsm.PutArchive{Config: config})
		if err := errors.Join(err, r.Err()); err != nil && !r.Stale {
			t.Fatal(err)
		}
		return !r.Stale
	})
}

func demote(t *testing.T, n *harness.Node) {
	t.Helper()
	changeArchive(t, n, func(c *fsm.ArchiveConfig) { c.Role = fsm.RoleDemoting })
	harness.Await(t, "the demotion", func() bool { return n.LocalArchiveStatus().Demoted })
}

func promote(t *testing.T, n *harness.Node) {
	t.Helper()
	if _, err := n.PromoteStandby(ctx, fsm.PromotionRequest{}); err != nil {
		t.Fatal(err)
	}
	if err := n.FlushArchive(ctx); err != nil {
		t.Fatal(err)
	}
}

// rejoin makes a former primary ready for its next promotion, as its operator does.
func rejoin(t *testing.T, primary, standby *harness.Node) {
	t.Helper()
	shareKeys(t, primary, standby)
	if err := standby.RotateSealKey(ctx, false); err != nil {
		t.Fatal(err)
	}
}

// startSwitched returns two sites after a planned switch from a to b. a has the keys of b, but has not rotated.
func startSwitched(t *testing.T) (c *archivedCluster, a, b *harness.Node) {
	t.Helper()
	c = startArchived(t, harness.Options{Nodes: 1})
	a, b = c.Leader(), c.startStandby(new(atomic.Int32))
	demote(t, a)
	promote(t, b)
	shareKeys(t, b, a)
	return c, a, b
}

// rotateAndShareKeys rotates the seal key of the primary, and lets the standby follow with the new one.
func rotateAndShareKeys(t *testing.T, primary, standby *harness.Node) {
	t.Helper()
	rotate(t, primary)
	shareKeys(t, primary, standby)
}

func shareKeys(t *testing.T, primary, standby *harness.Node) {
	t.Helper()
	var access fsm.ArchiveAccess
	for _, key := range archiveKeys(t, primary) {
		access.SealKeys = append(access.SealKeys, key.Text())
	}
	sealKeys, err := standby.UnlockArchive(ctx, access)
	if err != nil {
		t.Fatal(err)
	}
	changeArchive(t, standby, func(c *fsm.ArchiveConfig) { c.SealKeys = sealKeys })
	standby.CatchUpStandby(ctx, token.Hash{}) // the callers check the outcome
}

func wantServing(t *testing.T, n *harness.Node) {
	t.Helper()
	if err := n.CheckServing(ctx); err != nil {
		t.Errorf("got %v, want the primary to serve", err)
	}
}

func wantReplaced(t *testing.T, n *harness.Node) {
	t.Helper()
	n.FlushArchive(ctx) // one step, which fails unless an earlier one has changed the role
	checkError(t, n.CheckServing(ctx), "was replaced")
}

func TestALostClaimDoesNotStopThePrimaryAfterASwitchBack(t *testing.T) {
	t.Parallel()
	c, a, b := startSwitched(t)
	rejoin(t, b, a)
	demote(t, b)
	promote(t, a)
	if err := os.Remove(c.lastObject("claim/*[0-9]")); err != nil {
		t.Fatal(err)
	}
	c.flush()
	wantServing(t, a)
	rejoin(t, a, b)
	promote(t, b)
	harness.Await(t, "a new claim to stop it", func() bool { return a.CheckServing(ctx) != nil })
}

func TestAReturningPrimaryStopsAlthoughTheClaimIsLost(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	a, b := c.Leader(), c.startStandby(new(atomic.Int32))
	a.Kill()
	promote(t, b)
	// Nothing that the seal key of a opens is left.
	earlier, _ := filepath.Glob(filepath.Join(c.location.PathPrefix, "log/*/0*"))
	rotate(t, b)
	for _, name := range earlier {
		os.Remove(name)
	}
	c.damage("claim/*", os.Remove)
	restartAlone(t, a)
	wantReplaced(t, a)
	if prepareArchive(a, fsm.ArchiveAccess{Location: c.location}, true) == nil {
		t.Error("the replaced primary may take the archive over")
	}
	wantServing(t, b)
}

// copyStore returns a function that puts the present content of the store back.
func (c *archivedCluster) copyStore() (rollBack func()) {
	dir, saved := c.location.PathPrefix, filepath.Join(c.t.TempDir(), "saved")
	if err := damage.Copy(saved, dir); err != nil {
		c.t.Fatal(err)
	}
	return func() {
		if err := errors.Join(os.Rename(dir, saved+".lost"), os.Rename(saved, dir)); err != nil {
			c.t.Fatal(err)
		}
	}
}

func TestAPrimaryClaimsAgainIfTheStoreLosesItsWholeTenure(t *testing.T) {
	t.Parallel()
	c, a, b := startSwitched(t)
	rejoin(t, b, a)
	demote(t, b)
	rollBack := c.copyStore()
	promote(t, a)
	last := c.write()
	c.flush()
	rollBack()
	c.flush()
	wantServing(t, a)
	if got, err := c.replayAsNewCluster(); err != nil || got.index < last.index {
		t.Errorf("got the index %d and %v, want at least %d", got.index, err, last.index)
	}
}

func TestTheSitesSwitchAfterARollbackUnderABusyPrimary(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	a, b := c.Leader(), c.startStandby(new(atomic.Int32))
	a.Kill()
	before, _ := filepath.Glob(filepath.Join(c.location.PathPrefix, "log/*/0*"))
	promote(t, b)
	// The primary has added an object before it could notice the rollback.
	lost, _ := filepath.Glob(filepath.Join(c.location.PathPrefix, "log/*/0*"))
	c.damage("key/*-key-*", os.Remove)
	kept := create(c.Cluster, b, 0)
	harness.Await(t, "an object", func() bool { return b.LocalArchiveStatus().LagEntries == 0 })
	for _, name := range lost[len(before):] {
		os.Remove(name)
	}
	if err := b.FlushArchive(ctx); err != nil {
		t.Fatal(err)
	}
	demote(t, b)
	restartAlone(t, a)
	wantReplaced(t, a)
	rejoin(t, b, a)
	if promote(t, a); !hasToken(a, kept) {
		t.Error("the switch has lost a token")
	}
}

func TestASuccessorStopsAPrimaryThatHasReturnedToAnEarlierStore(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	a, b := c.Leader(), c.startStandby(new(atomic.Int32))
	a.Kill()
	rollBack := c.copyStore()
	promote(t, b)
	b.Kill()
	rollBack()
	restartAlone(t, a)
	c.write()
	c.flush()
	restartAlone(t, b)
	if err := b.FlushArchive(ctx); err != nil {
		t.Fatal(err)
	}
	wantServing(t, b)
	wantReplaced(t, a)
}

func TestAPromotionKeepsTheWritesThatOnlyTheClusterItselfHas(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	a := c.Leader()
	a.Kill()
	rollBack := c.copyStore()
	restartAlone(t, a)
	kept := create(c.Cluster, a, 0)
	demote(t, a)
	a.Kill()
	rollBack()
	restartAlone(t, a)
	promote(t, a)
	wantServing(t, a)
	if !hasToken(a, kept) {
		t.Error("the promotion has lost a token")
	}
	last := c.write()
	c.flush()
	c.wantRestorable(2, last)
}

func TestAFormerPrimaryKeepsItsWritesAtAnotherPathOfTheArchive(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	a, other := c.Leader(), fsm.ArchiveLocation{PathPrefix: filepath.Join(t.TempDir(), "copy")}
	file := saveSnapshot(t, a)
	c.flush()
	if err := damage.Copy(other.PathPrefix, c.location.PathPrefix); err != nil {
		t.Fatal(err)
	}
	kept := create(c.Cluster, a, 0)
	demote(t, a)
	changeArchive(t, a, func(c *fsm.ArchiveConfig) { c.Location = other })
	_, err := a.RestoreSnapshot(ctx, bytes.NewReader(file), false)
	checkError(t, err, "this cluster is a standby")
	if p, err := a.PromoteStandby(ctx, fsm.PromotionRequest{}); err != nil || !p.Resumed || !hasToken(a, kept) {
		t.Errorf("got %+v, %v, want the cluster's own state", p, err)
	}
}

func TestAnArchiveThatIsEnabledAgainOutranksEarlierPromotions(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	a, b := c.Leader(), c.startStandby(new(atomic.Int32))
	demote(t, a)
	rollBack := c.copyStore()
	promote(t, b)
	rejoin(t, b, a)
	demote(t, b)
	promote(t, a)
	changeArchive(t, a, func(c *fsm.ArchiveConfig) { c.Location = fsm.ArchiveLocation{} })
	rollBack()
	c.archiveTo(c.location)
	kept := create(c.Cluster, a, 0)
	demote(t, a)
	rejoin(t, a, b)
	if p, err := b.PromoteStandby(ctx, fsm.PromotionRequest{Force: true}); err != nil || p.Resumed || !hasToken(b, kept) {
		t.Errorf("got %+v, %v, want the state of the archive", p, err)
	}
}

func TestJunkAtTheEndDoesNotStopAReturningPrimary(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	a := c.Leader()
	changeArchive(t, a, func(c *fsm.ArchiveConfig) { c.HasStandby = true })
	a.Kill()
	if err := os.WriteFile(filepath.Join(c.location.PathPrefix, "log/000000000/000000000900"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	restartAlone(t, a)
	harness.Await(t, "service", func() bool { return a.CheckServing(ctx) == nil })
}

func TestAForcedPromotionClaimsWithTheKeysThatItHasJustReceived(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	a, b := c.Leader(), c.startStandby(new(atomic.Int32))
	harness.Await(t, "a state", func() bool { return b.LocalArchiveStatus().Last.Index != 0 })
	rotateAndShareKeys(t, a, b)
	if p, err := b.PromoteStandby(ctx, fsm.PromotionRequest{Force: true}); err != nil || len(p.Warnings) > 0 {
		t.Errorf("got %+v, %v, want a promotion without a warning", p, err)
	}
}

func TestAPromotionLongAfterTheDemotionWarnsOfALoss(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	standby := c.startStandby(new(atomic.Int32))
	demote(t, c.Leader())
	standby.Shift(2 * time.Hour)
	p, err := standby.PromoteStandby(ctx, fsm.PromotionRequest{})
	// A standby that has timed the arrival of an entry rightly tells a shifted clock from time that has passed.
	if err != nil && strings.Contains(err.Error(), "the clocks of this site are 2h") {
		p, err = standby.PromoteStandby(ctx, fsm.PromotionRequest{Force: true})
	}
	if err != nil || !p.Complete || !strings.Contains(strings.Join(p.Warnings, ""), "the store has lost its writes") {
		t.Errorf("got %+v, %v, want a complete promotion with a warning", p, err)
	}
}

func TestAPromotionIsNotCompleteIfTheDemotedClusterMayHaveServed(t *testing.T) {
	t.Parallel()
	type sites struct {
		store          *archivedCluster
		demoted, third *harness.Node
	}
	for name, afterDemotion := range map[string]func(*testing.T, sites){
		"it is down": func(_ *testing.T, s sites) { s.demoted.Kill() },
		"it has disabled the archive without a mark": func(t *testing.T, s sites) {
			changeArchive(t, s.demoted, func(c *fsm.ArchiveConfig) { *c = fsm.ArchiveConfig{Revision: c.Revision} })
		},
		"the store has lost its next tenure": func(t *testing.T, s sites) {
			rollBack := s.store.copyStore()
			promote(t, s.demoted)
			demote(t, s.demoted)
			rollBack()
		},
		"the store has lost its first successor": func(t *testing.T, s sites) {
			rollBack := s.store.copyStore()
			promote(t, s.third)
			s.third.Kill()
			rollBack()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startArchived(t, harness.Options{Nodes: 1})
			a, b, third := c.Leader(), c.startStandby(new(atomic.Int32)), c.startStandby(new(atomic.Int32))
			demote(t, a)
			harness.Await(t, "the demotion", func() bool { return b.LocalArchiveStatus().Demoted })
			b.Kill()
			afterDemotion(t, sites{c, a, third})
			restartAlone(t, b)
			p, err := b.PromoteStandby(ctx, fsm.PromotionRequest{})
			if err != nil || p.Complete || p.Missing == 0 || !strings.Contains(strings.Join(p.Warnings, ""), "has not answered") {
				t.Errorf("got %+v, %v, want a promotion that may lack writes, and says why", p, err)
			}
		})
	}
}

func TestAFormerPrimaryTrustsNoOldRootTokenAfterTheStoreHasLostItsSuccessor(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	a, b := c.Leader(), c.startStandby(new(atomic.Int32))
	demote(t, a)
	if err := a.CatchUpStandby(ctx, token.Hash{}); err != nil {
		t.Errorf("got %v, want the former primary to find no revocation in the archive", err)
	}
	rollBack := c.copyStore()
	promote(t, b)
	checkError(t, a.CatchUpStandby(ctx, token.Hash{}), "standby follow -keys-file")
	a.Kill()
	b.Kill()
	rollBack()
	restartAlone(t, a)
	checkError(t, a.CatchUpStandby(ctx, token.Hash{}), "has had a successor")
}

func TestARequestWithoutALeaderWaitsBeforeItsLookAtTheClaims(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 2})
	c.Nodes[1].Kill()
	harness.Await(t, "a refusal", func() bool { return c.Nodes[0].AdmitRequest(ctx) != nil })
	wantServing(t, c.Nodes[0]) // stale reads go on
}
