package fsm

import (
	"reflect"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/members"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/keyring"
)

func sampleUnsealKeys(id byte, shares int) site.UnsealKeys {
	return site.UnsealKeys{Threshold: 2, Fingerprints: make([]site.ShareFingerprint, shares), Applicant: members.JoinHash{id}, MemberKey: []byte{id}}
}

func TestPutUnsealKeys(t *testing.T) {
	b := newFixture(t)
	put := func(k site.UnsealKeys) core.Command { return &site.PutUnsealKeys{Caller: b.as(b.root), Keys: k} }
	b.m.Meta.Version = site.UnsealVersion - 1
	b.wantRefused(core.Invalid, "needs cluster version 5", put(sampleUnsealKeys(1, 3)))
	b.mustApply(&core.SetClusterVersion{Version: site.UnsealVersion})
	for _, k := range []site.UnsealKeys{sampleUnsealKeys(0, 3), sampleUnsealKeys(1, 1), sampleUnsealKeys(1, site.MaxUnsealKeys+1), {MemberKey: []byte{1}}} {
		b.wantRefused(core.Invalid, "must be complete", put(k))
	}
	for _, want := range []site.UnsealKeys{sampleUnsealKeys(1, 3), sampleUnsealKeys(2, 5), {}} {
		b.mustApply(put(want))
		if got := site.UnsealKeysOf(b.m); !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestRestoreNeverRevivesUnsealKeys(t *testing.T) {
	present := newFixture(t)
	core.AreaOf[*site.unsealArea](present.m).keys = sampleUnsealKeys(2, 3)
	for name, c := range map[string]struct {
		merge core.RestoreMerge
		want  site.UnsealKeys
	}{
		"same cluster":  {core.RestoreMerge{Present: present.m, SameCluster: true, SnapshotHasKeys: true}, sampleUnsealKeys(2, 3)},
		"other cluster": {core.RestoreMerge{Present: present.m, Restored: present.m, SnapshotHasKeys: true}, site.UnsealKeys{}},
	} {
		restored := site.unsealArea{keys: sampleUnsealKeys(1, 3)}
		if restored.Merge(&c.merge); !reflect.DeepEqual(restored.keys, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, restored.keys, c.want)
		}
	}
}

// TestEscrowNeverHoldsAnOutdatedSealKey lets a rotation and a change of the unseal keys race.
func TestEscrowNeverHoldsAnOutdatedSealKey(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	dataKey := func(term uint32, seal byte) keyring.Key {
		return keyring.Key{Term: term, Seal: keyring.SealID{seal}, Sealed: []byte("k")}
	}
	escrow := func(seal byte, generation uint32) keyring.Escrow {
		return keyring.Escrow{PublicKey: []byte("public"), ID: keyring.SealID{seal}, Generation: generation, Data: []byte("data")}
	}
	b.mustApply(&core.AddKey{Key: dataKey(1, 1)})
	rekey := &site.PutUnsealKeys{Caller: b.as(b.root), Keys: sampleUnsealKeys(1, 3)}
	rekey.Keys.Escrow = escrow(1, 0)
	rotation := &site.RotateSealKey{Keys: b.m.Keyring().Keys, Next: dataKey(2, 2)}
	b.mustApply(rekey)
	if r := b.apply(rotation); !r.Stale {
		t.Errorf("a rotation that does not know the unseal keys: got %+v, want it stale", r)
	}
	rotation.Escrow = escrow(2, 1)
	b.mustApply(rotation)
	if r := b.apply(rekey); !r.Stale {
		t.Errorf("unseal keys for the previous seal key: got %+v, want them stale", r)
	}
	if got := site.UnsealKeysOf(b.clone()).Escrow.ID; got != (keyring.SealID{2}) {
		t.Errorf("got the seal key %x in escrow, want the rotated one", got)
	}
}
