package cluster_test

import (
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/test/harness"
)

// archiveKeys returns the seal keys with which a cluster opens its archive.
func archiveKeys(t *testing.T, n *harness.Node) []seal.Key {
	t.Helper()
	a, err := n.OpenArchive(ctx, fsm.ArchiveAccess{})
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	return a.SealKeys()
}

func (c *archivedCluster) wantLockedOut(keys ...seal.Key) {
	c.t.Helper()
	store, _ := archive.OpenStore(c.location, "", nil) // a folder has no error
	a, err := archive.Open(ctx, store, archive.Keys{Seal: keys})
	if err == nil {
		_, err = a.End(ctx)
	}
	if !errors.Is(err, archive.ErrLocked) {
		c.t.Errorf("got %v, want the old keys to be locked out", err)
	}
}

// rotate returns when the archive of a primary has a new seal key.
func rotate(t *testing.T, primary *harness.Node) {
	t.Helper()
	if err := errors.Join(primary.RotateSealKey(ctx, false), primary.FlushArchive(ctx)); err != nil {
		t.Fatal(err)
	}
}

// initUnsealKeys gives a cluster one unseal key.
func initUnsealKeys(t *testing.T, n *harness.Node) []string {
	t.Helper()
	keys, err := n.InitUnsealKeys(ctx, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	return []string{hex.EncodeToString(keys[0])}
}

// switchAfterRotation switches to a standby that must first rotate its seal key.
func switchAfterRotation(t *testing.T, primary, standby *harness.Node) {
	t.Helper()
	harness.Await(t, "the status to ask for a rotation", func() bool {
		return strings.Contains(standby.LocalArchiveStatus().Error, "rotate-seal-key")
	})
	_, err := standby.PromoteStandby(ctx, fsm.PromotionRequest{})
	checkError(t, err, "not promoted", "rotate-seal-key")
	if err := primary.FlushArchive(ctx); err != nil {
		t.Fatalf("the refused promotion has stopped the primary: %v", err)
	}
	if err := standby.RotateSealKey(ctx, false); err != nil {
		t.Fatal(err)
	}
	harness.Await(t, "a status without an error", func() bool { return standby.LocalArchiveStatus().Error == "" })
	demote(t, primary)
	promote(t, standby)
}

func TestASwitchBackKeepsOldKeysLockedOut(t *testing.T) {
	t.Parallel()
	c, a, b := startSwitched(t)
	leaked := archiveKeys(t, b)
	switchAfterRotation(t, b, a)
	c.wantLockedOut(leaked...)
}

// startWithLockedOutKey returns a primary that has rotated a seal key before it enabled its archive, and a standby
// that still has that key.
func startWithLockedOutKey(t *testing.T, old seal.Key) (c *archivedCluster, standby *harness.Node) {
	t.Helper()
	c = &archivedCluster{Cluster: startWith(t, harness.Options{Nodes: 1, SealKey: old}), t: t}
	harness.Await(t, "the rotation", func() bool { return c.Any().RotateSealKey(ctx, false) == nil })
	c.archiveTo(fsm.ArchiveLocation{PathPrefix: t.TempDir()})
	standby = c.follow(startWith(t, harness.Options{Nodes: 1, SealKey: old}).Leader())
	initUnsealKeys(t, standby)
	return c, standby
}

func TestAKeyFromBeforeTheArchiveStaysLockedOut(t *testing.T) {
	t.Parallel()
	c, standby := startWithLockedOutKey(t, seal.Key{1})
	switchAfterRotation(t, c.Leader(), standby)
	c.wantLockedOut(seal.Key{1})
}

func TestAForcedPromotionWithALockedOutKeyStopsThePrimaryAndWaitsForARotation(t *testing.T) {
	t.Parallel()
	c, standby := startWithLockedOutKey(t, seal.Key{1})
	if p, err := standby.PromoteStandby(ctx, fsm.PromotionRequest{Force: true}); err != nil || !strings.Contains(strings.Join(p.Warnings, ""), "NOT ARCHIVED") {
		t.Fatalf("got %+v, %v, want a warning", p, err)
	}
	wantReplaced(t, c.Leader())
	checkError(t, standby.FlushArchive(ctx), "rotate-seal-key")
	elsewhere := fsm.ArchiveAccess{Location: fsm.ArchiveLocation{PathPrefix: t.TempDir()}}
	checkError(t, prepareArchive(standby, elsewhere, false), "rotate-seal-key")
	rotate(t, standby)
	c.wantLockedOut(seal.Key{1})
}

func TestOldKeysStayLockedOutAfterAMove(t *testing.T) {
	t.Parallel()
	c, a, b := startSwitched(t)
	leaked := archiveKeys(t, b)
	if err := b.RotateSealKey(ctx, false); err != nil {
		t.Fatal(err)
	}
	c.location = fsm.ArchiveLocation{PathPrefix: t.TempDir()}
	enableArchive(t, b, c.location)
	if err := b.FlushArchive(ctx); err != nil {
		t.Fatal(err)
	}
	changeArchive(t, a, func(config *fsm.ArchiveConfig) { config.Location = c.location })
	shareKeys(t, b, a)
	switchAfterRotation(t, b, a)
	c.wantLockedOut(leaked...)
}

func TestOldKeysStayLockedOutIfTheStoreLosesTheirFiles(t *testing.T) {
	t.Parallel()
	c, a, b := startSwitched(t)
	leaked := archiveKeys(t, b)
	rotateAndShareKeys(t, b, a)
	harness.Await(t, "the rotation to arrive", func() bool { return a.LocalArchiveStatus().Error != "" })
	c.damage("key/*", os.Remove)
	if err := prepareArchive(b, fsm.ArchiveAccess{Location: c.location}, true); err != nil {
		t.Fatal(err)
	}
	_, err := a.PromoteStandby(ctx, fsm.PromotionRequest{})
	checkError(t, err, "not promoted", "rotate-seal-key")
	c.wantLockedOut(leaked...)
}

func TestAKeyStaysLockedOutAfterARestoreOnItsCluster(t *testing.T) {
	t.Parallel()
	c, other := startWithLockedOutKey(t, seal.Key{1})
	changeArchive(t, other, func(c *fsm.ArchiveConfig) { c.Location = fsm.ArchiveLocation{} })
	access := fsm.ArchiveAccess{Location: c.location}
	for _, key := range archiveKeys(t, c.Leader()) {
		access.SealKeys = append(access.SealKeys, key.Text())
	}
	if _, err := other.RestoreMoment(ctx, fsm.ArchiveRestore{ArchiveRewind: fsm.ArchiveRewind{Access: access}, Force: true}); err != nil {
		t.Fatal(err)
	}
	elsewhere := fsm.ArchiveAccess{Location: fsm.ArchiveLocation{PathPrefix: t.TempDir()}}
	checkError(t, prepareArchive(other, elsewhere, false), "rotate-seal-key")
}

func TestAClusterFromAnOlderDiskRecallsItsRotation(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	initUnsealKeys(t, c.Any())
	access, leaked := fsm.ArchiveAccess{Location: c.location}, archiveKeys(t, c.Leader())
	n := c.returnToOlderDisk(func() {
		n := c.Leader()
		apply(t, n, &fsm.PutUnsealKeys{})
		rotate(t, n)
		for _, key := range archiveKeys(t, n) {
			access.SealKeys = append(access.SealKeys, key.Text())
		}
	}, func() {})
	harness.Await(t, "the status", func() bool { return strings.Contains(n.LocalArchiveStatus().Error, "its log lacks") })
	elsewhere := fsm.ArchiveAccess{Location: fsm.ArchiveLocation{PathPrefix: t.TempDir()}}
	checkError(t, prepareArchive(n, elsewhere, false), "grove operator rekey")
	if err := n.RotateSealKey(ctx, false); err != nil {
		t.Fatal(err)
	}
	checkError(t, prepareArchive(n, access, true), "grove operator rekey")
	apply(t, n, &fsm.PutUnsealKeys{})
	if err := errors.Join(n.RotateSealKey(ctx, false), prepareArchive(n, access, true), n.FlushArchive(ctx)); err != nil {
		t.Fatal(err)
	}
	c.wantLockedOut(leaked...)
}

func TestAFormerPrimaryRotatesAlthoughItsSuccessorHasArchivedNothing(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 1})
	a, b := c.Leader(), c.startStandby(new(atomic.Int32))
	demote(t, a)
	harness.Await(t, "the demotion", func() bool { return b.LocalArchiveStatus().Demoted })
	rollBack := c.copyStore()
	resume := c.interrupt(filepath.Join(c.location.PathPrefix, "base")) // b cannot begin its timeline
	if _, err := b.PromoteStandby(ctx, fsm.PromotionRequest{Force: true}); err != nil {
		t.Fatal(err)
	}
	leaked := archiveKeys(t, b)
	b.Kill()
	resume()
	harness.Await(t, "the trace of b", func() (retired bool) {
		a.View(func(m *fsm.Machine) { retired = m.OpeningKeys().Retires(m.OpeningKeys().Seal) })
		return retired
	})
	a.Kill()
	rollBack()
	restartAlone(t, a)
	harness.Await(t, "a state", func() bool { return a.LocalArchiveStatus().Last.Index != 0 })
	_, err := a.PromoteStandby(ctx, fsm.PromotionRequest{})
	checkError(t, err, "not promoted", "rotate-seal-key")
	if err := a.RotateSealKey(ctx, false); err != nil {
		t.Fatal(err)
	}
	promote(t, a)
	c.wantLockedOut(leaked...)
}

func TestAPromotionLocksOutTheKeysOfARotationThatTheStoreHasLost(t *testing.T) {
	t.Parallel()
	for name, demoted := range map[string]bool{"after a loss": false, "after a demotion that was called off": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startArchived(t, harness.Options{Nodes: 1})
			a, b := c.Leader(), c.follow(startWith(t, harness.Options{Nodes: 1}).Leader())
			if b.Kill(); demoted {
				demote(t, a)
			}
			leaked, rollBack := archiveKeys(t, a), c.copyStore()
			var leakedDataKey keyring.Key
			if a.View(func(m *fsm.Machine) { leakedDataKey = m.Keyring().Last() }); demoted {
				promote(t, a)
			}
			apply(t, a, &fsm.PutUnsealKeys{})
			newKeys := initUnsealKeys(t, a)
			rotate(t, a)
			a.Kill()
			rollBack()
			restartAlone(t, b)
			harness.Await(t, "a state", func() bool { return b.LocalArchiveStatus().Last.Index != 0 })
			_, err := b.UnlockArchive(ctx, fsm.ArchiveAccess{UnsealKeys: newKeys})
			checkError(t, err, "the store has lost their rekey or rotation")
			_, err = b.PromoteStandby(ctx, fsm.PromotionRequest{})
			checkError(t, err, "not promoted", "grove operator rekey", "ONLY THE SEAL KEY")
			initUnsealKeys(t, b)
			promote(t, b)
			c.wantLockedOut(leaked...)
			b.View(func(m *fsm.Machine) {
				if m.Keyring().Last().SameTerm(leakedDataKey) {
					t.Error("a data key that the old keys open encrypts the new secrets")
				}
			})
		})
	}
}

func TestAStandbyRotatesAnImportedSealKey(t *testing.T) {
	t.Parallel()
	for name, key := range map[string]seal.Key{"of the primary": {1}, "that the archive has never seen": {2}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startArchived(t, harness.Options{Nodes: 1, SealKey: seal.Key{1}})
			standby := c.follow(startWith(t, harness.Options{Nodes: 1, SealKey: key}).Leader())
			initUnsealKeys(t, standby)
			switchAfterRotation(t, c.Leader(), standby)
			c.wantLockedOut(key)
		})
	}
}

func TestAForcedPromotionWithoutTheStoreWarnsOfLockedOutKeys(t *testing.T) {
	t.Parallel()
	c, a, _ := startSwitched(t)
	c.interruptStore()
	p, err := a.PromoteStandby(ctx, fsm.PromotionRequest{Force: true})
	if err != nil || !strings.Contains(strings.Join(p.Warnings, ""), "rotate-seal-key") {
		t.Errorf("got %+v, %v, want a warning that names the rotation", p, err)
	}
}
