package fsm

import (
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
)

func TestWrappersNestInOneOrder(t *testing.T) {
	wrap := func(outer, inner core.Kind) error {
		_, body, err := registry.EncodeCommand(filled(inner))
		if err != nil {
			t.Fatal(err)
		}
		return map[core.Kind]core.AfterDecoder{
			core.KindForRequest: &core.ForRequest{Request: "r", Inner: inner, Body: body},
			wrapping.KindWrap:   &wrapping.Wrap{Inner: inner, Body: body},
			core.KindOnce:       &core.Once{Inner: inner, Body: body},
			core.KindByBatch:    &core.ByBatch{Inner: inner, Body: body},
		}[outer].AfterDecode()
	}
	mayContain := map[core.Kind][]core.Kind{
		core.KindForRequest: {wrapping.KindWrap, core.KindOnce, core.KindByBatch},
		wrapping.KindWrap:   {core.KindOnce, core.KindByBatch},
		core.KindOnce:       nil,
		core.KindByBatch:    nil,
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
		has  func(core.Traits) bool
		want []core.Kind
	}{
		"anyEpoch":     {func(t core.Traits) bool { return t.AnyEpoch }, []core.Kind{core.KindUseToken, leases.KindCommitLease}},
		"uncharged":    {func(t core.Traits) bool { return t.Uncharged }, []core.Kind{leases.KindBeginLease, core.KindPrepare}},
		"allowsLocked": {func(t core.Traits) bool { return t.AllowsLocked }, []core.Kind{core.KindDeleteLock}},
		"needsStoredCaller": {func(t core.Traits) bool { return t.NeedsStoredCaller }, []core.Kind{
			core.KindCreateToken, wrapping.KindWriteCubbyhole, wrapping.KindDeleteCubbyhole, core.KindIssueBatch, leases.KindBeginLease, leases.KindCommitLease, leases.KindIssueLease,
		}},
		"revokesOthers": {func(t core.Traits) bool { return t.RevokesOthers }, []core.Kind{
			core.KindRevokeToken, core.KindRevokeOrphan, core.KindRevokePrefix, core.KindDisableMount, core.KindMoveMount, core.KindRevokeForce, wrapping.KindUnwrap, search.KindRevokeByFilter,
		}},
	} {
		got := slices.DeleteFunc(kinds(), func(k core.Kind) bool { return k > core.KindPutSetting || !tc.has(core.TraitsOf(filled(k))) })
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: got the kinds %v, want %v", name, got, tc.want)
		}
	}
}
