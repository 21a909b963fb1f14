package fsm

import (
	"slices"
	"testing"
)

func TestWrappersNestInOneOrder(t *testing.T) {
	wrap := func(outer, inner Kind) error {
		_, body, err := EncodeCommand(filled(inner))
		if err != nil {
			t.Fatal(err)
		}
		return map[Kind]afterDecoder{
			KindForRequest: &ForRequest{Request: "r", Inner: inner, Body: body},
			KindWrap:       &Wrap{Inner: inner, Body: body},
			KindOnce:       &Once{Inner: inner, Body: body},
			KindByBatch:    &ByBatch{Inner: inner, Body: body},
		}[outer].afterDecode()
	}
	mayContain := map[Kind][]Kind{
		KindForRequest: {KindWrap, KindOnce, KindByBatch},
		KindWrap:       {KindOnce, KindByBatch},
		KindOnce:       nil,
		KindByBatch:    nil,
	}
	for outer, allowed := range mayContain {
		for inner := range mayContain {
			if err, want := wrap(outer, inner), slices.Contains(allowed, inner); (err == nil) != want {
				t.Errorf("kind %d inside of kind %d: error %v, want accepted %v", inner, outer, err, want)
			}
		}
	}
}

// The traits decide results, so a change needs a new cluster version.
func TestTraitsOfReleasedCommands(t *testing.T) {
	for name, tc := range map[string]struct {
		has  func(traits) bool
		want []Kind
	}{
		"anyEpoch":     {func(t traits) bool { return t.anyEpoch }, []Kind{KindUseToken, KindCommitLease}},
		"uncharged":    {func(t traits) bool { return t.uncharged }, []Kind{KindBeginLease, KindPrepare}},
		"allowsLocked": {func(t traits) bool { return t.allowsLocked }, []Kind{KindDeleteLock}},
		"needsStoredCaller": {func(t traits) bool { return t.needsStoredCaller }, []Kind{
			KindCreateToken, KindWriteCubbyhole, KindDeleteCubbyhole, KindIssueBatch, KindBeginLease, KindCommitLease, KindIssueLease,
		}},
		"revokesOthers": {func(t traits) bool { return t.revokesOthers }, []Kind{
			KindRevokeToken, KindRevokeOrphan, KindRevokePrefix, KindDisableMount, KindMoveMount, KindRevokeForce, KindUnwrap, KindRevokeByFilter,
		}},
	} {
		got := slices.DeleteFunc(kinds(), func(k Kind) bool { return k > KindPutSetting || !tc.has(traitsOf(filled(k))) })
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: got the kinds %v, want %v", name, got, tc.want)
		}
	}
}
