package fsm

import (
	"reflect"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/keyring"
)

// newKeyFixture returns a cluster with a seal key.
func newKeyFixture(t *testing.T, seal byte) *fixture {
	b := newCurrentFixture(t)
	b.mustApply(&core.AddKey{Key: keyring.Key{Term: 1, Seal: keyring.SealID{seal}, Sealed: []byte("k")}})
	return b
}

// unsealKeysWithID returns keys for the present seal key.
func (b *fixture) unsealKeysWithID(id byte) site.UnsealKeys {
	k, ring := sampleUnsealKeys(id, 2), b.m.Keyring()
	k.Fingerprints[0] = site.ShareFingerprint{id}
	k.Escrow = keyring.Escrow{PublicKey: []byte{id}, ID: ring.Last().Seal, Generation: ring.SealKey.Generation, Data: []byte{1}}
	return k
}

func (b *fixture) rekey(id byte) {
	b.mustApply(&site.PutUnsealKeys{Caller: b.as(b.root), Keys: b.unsealKeysWithID(id)})
}

func (b *fixture) rotateSealKey(seal byte) {
	ring := b.m.Keyring()
	c := &site.RotateSealKey{
		Keys: ring.Keys, Escrow: site.UnsealKeysOf(b.m).Escrow,
		Next: keyring.Key{Term: ring.Last().Term + 1, Seal: keyring.SealID{seal}, Sealed: []byte("k")},
	}
	c.Escrow.ID, c.Escrow.Generation = c.Next.Seal, ring.SealKey.Generation+1
	b.mustApply(c)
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
	b.rekey(11)
	b.rekey(12)
	// The node holds the present key and the next one too.
	b.mustApply(&site.PutArchive{Config: folderArchive, Setup: site.ArchiveSetup{HeldKeys: keyIDs(1, 2, 9)}})
	b.mustApply(&site.PutArchive{Config: site.ArchiveConfig{Revision: 1}})
	wantKeyHistory(t, b.m, site.KeyHistory{Linked: keyIDs(11, 12), Retired: keyIDs(2, 9)})
	b.rotateSealKey(2)
	b.snapshotAndRestore()
	wantKeyHistory(t, b.m, site.KeyHistory{Linked: keyIDs(12), Retired: keyIDs(1, 9, 11)})
}

func TestRetiredKeysOutlastRestoresAndPromotions(t *testing.T) {
	primary, other := newKeyFixture(t, 1), newKeyFixture(t, 5)
	primary.rekey(11)
	past := primary.clone()
	primary.rekey(12)
	primary.rotateSealKey(2)
	primary.rekey(13)
	other.rekey(15)

	past.MergeClusterState(primary.m)
	wantKeyHistory(t, past, site.OpeningKeysOf(primary.m).KeyHistory)
	restored, promoted := primary.clone(), primary.clone()
	restored.MergeClusterState(other.m)
	wantKeyHistory(t, restored, site.KeyHistory{Linked: keyIDs(12, 15), Retired: keyIDs(1, 11)})
	other.takeRole(site.RoleStandby)
	site.MergePromoted(promoted, other.m, site.Succession{Setup: site.ArchiveSetup{Retired: keyIDs(2, 12)}, Claimed: true})
	wantKeyHistory(t, promoted, site.KeyHistory{Linked: keyIDs(15), Retired: keyIDs(1, 2, 11, 12)})
}

func TestRetiredUnsealKeysAreNotAdopted(t *testing.T) {
	b := newKeyFixture(t, 1)
	b.rekey(11)
	b.rekey(12)
	b.rotateSealKey(2)
	b.mustApply(&site.PutUnsealKeys{Caller: b.as(b.root)})
	for _, id := range []byte{11, 13} {
		b.mustApply(&site.AdoptUnsealKeys{Keys: b.unsealKeysWithID(id)})
		if got, want := site.UnsealKeysOf(b.m).Exist(), id == 13; got != want {
			t.Errorf("set %d: adopted %v, want %v", id, got, want)
		}
	}
}
