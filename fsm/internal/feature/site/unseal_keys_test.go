package site_test

import (
	"reflect"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/keyring"
)

func TestPutUnsealKeys(t *testing.T) {
	b := fsmtest.NewFixture(t)
	put := func(k site.UnsealKeys) core.Command { return &site.PutUnsealKeys{Caller: b.As(b.Root), Keys: k} }
	b.M.Meta.Version = site.UnsealVersion - 1
	b.WantRefused(core.Invalid, "needs cluster version 5", put(fsmtest.SampleUnsealKeys(1, 3)))
	b.MustApply(&core.SetClusterVersion{Version: site.UnsealVersion})
	for _, k := range []site.UnsealKeys{fsmtest.SampleUnsealKeys(0, 3), fsmtest.SampleUnsealKeys(1, 1), fsmtest.SampleUnsealKeys(1, site.MaxUnsealKeys+1), {MemberKey: []byte{1}}} {
		b.WantRefused(core.Invalid, "must be complete", put(k))
	}
	for _, want := range []site.UnsealKeys{fsmtest.SampleUnsealKeys(1, 3), fsmtest.SampleUnsealKeys(2, 5), {}} {
		b.MustApply(put(want))
		if got := site.UnsealKeysOf(b.M); !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestRestoreNeverRevivesUnsealKeys(t *testing.T) {
	present := fsmtest.NewFixture(t)
	core.AreaOf[*site.UnsealArea](present.M).SetKeys(fsmtest.SampleUnsealKeys(2, 3))
	for name, c := range map[string]struct {
		merge core.RestoreMerge
		want  site.UnsealKeys
	}{
		"same cluster":  {core.RestoreMerge{Present: present.M, SameCluster: true, SnapshotHasKeys: true}, fsmtest.SampleUnsealKeys(2, 3)},
		"other cluster": {core.RestoreMerge{Present: present.M, Restored: present.M, SnapshotHasKeys: true}, site.UnsealKeys{}},
	} {
		var restored site.UnsealArea
		restored.SetKeys(fsmtest.SampleUnsealKeys(1, 3))
		if restored.Merge(&c.merge); !reflect.DeepEqual(restored.Keys(), c.want) {
			t.Errorf("%s: got %+v, want %+v", name, restored.Keys(), c.want)
		}
	}
}

// TestEscrowNeverHoldsAnOutdatedSealKey lets a rotation and a change of the unseal keys race.
func TestEscrowNeverHoldsAnOutdatedSealKey(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	dataKey := func(term uint32, seal byte) keyring.Key {
		return keyring.Key{Term: term, Seal: keyring.SealID{seal}, Sealed: []byte("k")}
	}
	escrow := func(seal byte, generation uint32) keyring.Escrow {
		return keyring.Escrow{PublicKey: []byte("public"), ID: keyring.SealID{seal}, Generation: generation, Data: []byte("data")}
	}
	b.MustApply(&core.AddKey{Key: dataKey(1, 1)})
	rekey := &site.PutUnsealKeys{Caller: b.As(b.Root), Keys: fsmtest.SampleUnsealKeys(1, 3)}
	rekey.Keys.Escrow = escrow(1, 0)
	rotation := &site.RotateSealKey{Keys: b.M.Keyring().Keys, Next: dataKey(2, 2)}
	b.MustApply(rekey)
	if r := b.Apply(rotation); !r.Stale {
		t.Errorf("a rotation that does not know the unseal keys: got %+v, want it stale", r)
	}
	rotation.Escrow = escrow(2, 1)
	b.MustApply(rotation)
	if r := b.Apply(rekey); !r.Stale {
		t.Errorf("unseal keys for the previous seal key: got %+v, want them stale", r)
	}
	if got := site.UnsealKeysOf(b.Clone()).Escrow.ID; got != (keyring.SealID{2}) {
		t.Errorf("got the seal key %x in escrow, want the rotated one", got)
	}
}
