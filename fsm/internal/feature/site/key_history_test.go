package site_test

import (
	"reflect"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/keyring"
)

// newKeyFixture returns a cluster with a seal key.
func newKeyFixture(t *testing.T, seal byte) *fsmtest.Fixture {
	b := fsmtest.NewCurrentFixture(t)
	b.MustApply(&core.AddKey{Key: keyring.Key{Term: 1, Seal: keyring.SealID{seal}, Sealed: []byte("k")}})
	return b
}

// unsealKeysWithID returns keys for the present seal key.
func unsealKeysWithID(b *fsmtest.Fixture, id byte) site.UnsealKeys {
	k, ring := fsmtest.SampleUnsealKeys(id, 2), b.M.Keyring()
	k.Fingerprints[0] = site.ShareFingerprint{id}
	k.Escrow = keyring.Escrow{PublicKey: []byte{id}, ID: ring.Last().Seal, Generation: ring.SealKey.Generation, Data: []byte{1}}
	return k
}

func rekey(b *fsmtest.Fixture, id byte) {
	b.MustApply(&site.PutUnsealKeys{Caller: b.As(b.Root), Keys: unsealKeysWithID(b, id)})
}

func rotateSealKey(b *fsmtest.Fixture, seal byte) {
	ring := b.M.Keyring()
	c := &site.RotateSealKey{
		Keys: ring.Keys, Escrow: site.UnsealKeysOf(b.M).Escrow,
		Next: keyring.Key{Term: ring.Last().Term + 1, Seal: keyring.SealID{seal}, Sealed: []byte("k")},
	}
	c.Escrow.ID, c.Escrow.Generation = c.Next.Seal, ring.SealKey.Generation+1
	b.MustApply(c)
}

func keyIDs(firstBytes ...byte) (ids []keyring.SealID) {
	for _, b := range firstBytes {
		ids = append(ids, keyring.SealID{b})
	}
	return ids
}

func wantKeyHistory(t *testing.T, m *core.Machine, want site.KeyHistory) {
	t.Helper()
	if got := site.OpeningKeysOf(m).KeyHistory; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestARotationRetiresAllKeysButThePresentUnsealKeys(t *testing.T) {
	b := newKeyFixture(t, 1)
	rekey(b, 11)
	rekey(b, 12)
	// The node holds the present key and the next one too.
	b.MustApply(&site.PutArchive{Config: fsmtest.FolderArchive, Setup: site.ArchiveSetup{HeldKeys: keyIDs(1, 2, 9)}})
	b.MustApply(&site.PutArchive{Config: site.ArchiveConfig{Revision: 1}})
	wantKeyHistory(t, b.M, site.KeyHistory{Linked: keyIDs(11, 12), Retired: keyIDs(2, 9)})
	rotateSealKey(b, 2)
	b.SnapshotAndRestore()
	wantKeyHistory(t, b.M, site.KeyHistory{Linked: keyIDs(12), Retired: keyIDs(1, 9, 11)})
}

func TestRetiredKeysOutlastRestoresAndPromotions(t *testing.T) {
	primary, other := newKeyFixture(t, 1), newKeyFixture(t, 5)
	rekey(primary, 11)
	past := primary.Clone()
	rekey(primary, 12)
	rotateSealKey(primary, 2)
	rekey(primary, 13)
	rekey(other, 15)

	restore.Merge(past, primary.M, core.Way{})
	wantKeyHistory(t, past, site.OpeningKeysOf(primary.M).KeyHistory)
	restored, promoted := primary.Clone(), primary.Clone()
	restore.Merge(restored, other.M, core.Way{})
	wantKeyHistory(t, restored, site.KeyHistory{Linked: keyIDs(12, 15), Retired: keyIDs(1, 11)})
	takeRole(other, site.RoleStandby)
	site.MergePromoted(promoted, other.M, site.Succession{Setup: site.ArchiveSetup{Retired: keyIDs(2, 12)}, Claimed: true})
	wantKeyHistory(t, promoted, site.KeyHistory{Linked: keyIDs(15), Retired: keyIDs(1, 2, 11, 12)})
}

func TestRetiredUnsealKeysAreNotAdopted(t *testing.T) {
	b := newKeyFixture(t, 1)
	rekey(b, 11)
	rekey(b, 12)
	rotateSealKey(b, 2)
	b.MustApply(&site.PutUnsealKeys{Caller: b.As(b.Root)})
	for _, id := range []byte{11, 13} {
		b.MustApply(&site.AdoptUnsealKeys{Keys: unsealKeysWithID(b, id)})
		if got, want := site.UnsealKeysOf(b.M).Exist(), id == 13; got != want {
			t.Errorf("set %d: adopted %v, want %v", id, got, want)
		}
	}
}
