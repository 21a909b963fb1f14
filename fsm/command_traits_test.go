package fsm_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/namespace"
)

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
		got := slices.DeleteFunc(fsmtest.Kinds(), func(k core.Kind) bool { return k > core.KindPutSetting || !tc.has(core.TraitsOf(fsmtest.Filled(k))) })
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: got the kinds %v, want %v", name, got, tc.want)
		}
	}
}

// EncodeCommand does not decode a FastCommand again, so it would miss a bad body inside of one.
func TestBodyOfAWrapperIsDecodedBeforeItIsProposed(t *testing.T) {
	for _, k := range fsmtest.Kinds() {
		c := fsmtest.Registry.NewCommand(k)
		if _, isFast := c.(core.FastCommand); isFast && core.TraitsOf(c).Layer > 0 && k != core.KindInNamespace {
			t.Errorf("%T wraps another command, and is a FastCommand", c)
		}
	}
	const id = "0123456789abcdef"
	if _, _, err := fsm.EncodeCommand(&core.InNamespace{ID: id, Inner: core.KindUseToken, Body: []byte{0xff}}); err == nil {
		t.Error("a bad body was encoded")
	}
	for _, guardian := range []namespace.ID{"", namespace.Root} {
		decoded, err := fsm.NewInNamespace(id, &fsm.UseToken{})
		if err != nil {
			t.Fatal(err)
		}
		decoded.Guardian = guardian
		_, got, _ := fsm.EncodeCommand(decoded)
		_, want, err := fsm.EncodeCommand(&core.InNamespace{ID: id, Inner: decoded.Inner, Body: decoded.Body, Guardian: guardian})
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("got %x, want the library's %x, %v", got, want, err)
		}
	}
}
