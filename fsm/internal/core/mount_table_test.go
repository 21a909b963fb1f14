package core_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
)

func TestAccessorFollowsItsMount(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableAuthMount("m")
	wantPath := func(want string) {
		t.Helper()
		for _, in := range []namespace.ID{namespace.All, namespace.Root} {
			if got, found := b.M.Mounts.ByAccessorIn(in, mt.Accessor); got.Path != want || found != (want != "") {
				t.Errorf("got the mount at %q in %s (found: %v), want %q", got.Path, in, found, want)
			}
		}
		if got, found := b.M.Mounts.ByAccessorIn("other", mt.Accessor); found {
			t.Errorf("got the mount at %q in another namespace, want none", got.Path)
		}
	}
	wantPath("auth/m/")
	b.MustApply(&core.MoveMount{Caller: b.As(b.Root), From: mt.Path, To: "auth/b/"})
	wantPath("auth/b/")

	twin := mount.Mount{Path: "auth/a/", Type: mt.Type, Accessor: mt.Accessor, UUID: "twin"}
	b.MustApply(&core.PutMount{Caller: b.As(b.Root), Mount: twin})
	wantPath("auth/a/")
	b.MustApply(&core.DisableMount{Caller: b.As(b.Root), Path: twin.Path})
	wantPath("auth/b/")

	before := b.M.Mounts.Enabled
	b.M.Mounts.Enabled = ordered.Delete(before, "auth/b/") // as amid an entry
	wantPath("")
	b.M.Mounts.Enabled = before
	b.MustApply(&core.DisableMount{Caller: b.As(b.Root), Path: "auth/b/"})
	wantPath("")
}
