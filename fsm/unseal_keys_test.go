package fsm

import (
	"reflect"
	"testing"
)

func sampleUnsealKeys(id byte, shares int) UnsealKeys {
	return UnsealKeys{Threshold: 2, Fingerprints: make([]ShareFingerprint, shares), Applicant: JoinHash{id}, MemberKey: []byte{id}}
}

func TestPutUnsealKeys(t *testing.T) {
	b := newFixture(t)
	put := func(k UnsealKeys) Command { return &PutUnsealKeys{Caller: b.as(b.root), Keys: k} }
	b.m.meta.version = UnsealVersion - 1
	b.wantRefused(Invalid, "needs cluster version 5", put(sampleUnsealKeys(1, 3)))
	b.mustApply(&SetClusterVersion{Version: UnsealVersion})
	for _, k := range []UnsealKeys{sampleUnsealKeys(0, 3), sampleUnsealKeys(1, 1), sampleUnsealKeys(1, MaxUnsealKeys+1), {MemberKey: []byte{1}}} {
		b.wantRefused(Invalid, "must be complete", put(k))
	}
	for _, want := range []UnsealKeys{sampleUnsealKeys(1, 3), sampleUnsealKeys(2, 5), {}} {
		b.mustApply(put(want))
		if got := b.m.UnsealKeys(); !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestRestoreNeverRevivesUnsealKeys(t *testing.T) {
	present := newFixture(t)
	areaOf[*unsealArea](present.m).keys = sampleUnsealKeys(2, 3)
	for name, c := range map[string]struct {
		merge restoreMerge
		want  UnsealKeys
	}{
		"same cluster":  {restoreMerge{present: present.m, sameCluster: true, snapshotHasKeys: true}, sampleUnsealKeys(2, 3)},
		"other cluster": {restoreMerge{present: present.m, snapshotHasKeys: true}, UnsealKeys{}},
	} {
		restored := unsealArea{sampleUnsealKeys(1, 3)}
		if restored.merge(&c.merge); !reflect.DeepEqual(restored.keys, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, restored.keys, c.want)
		}
	}
}
