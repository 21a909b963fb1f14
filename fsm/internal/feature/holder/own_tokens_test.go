package holder_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/holder"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/token"
)

func newHolderFixture(t *testing.T) *fsmtest.HolderFixture {
	f := &fsmtest.HolderFixture{Fixture: fsmtest.NewFixture(t)}
	f.UpgradeCluster()
	login := token.Login{Mount: "mount", Entity: "entity"}
	f.Login, f.OtherLogin = f.Insert(token.Hash{}, login), f.Insert(token.Hash{}, login)
	f.Child, f.Sibling = f.Insert(f.Login.Hash, login.ForChild("")), f.Insert(f.Login.Hash, login.ForChild(""))
	return f
}

func TestApplyIgnoresForeignTargetsOfAHolder(t *testing.T) {
	f := newHolderFixture(t)
	all := []token.Accessor{f.Login.Accessor, f.OtherLogin.Accessor, f.Child.Accessor, f.Sibling.Accessor}
	for _, c := range []core.Command{
		&holder.LockOwn{Caller: f.As(f.Child.Hash), Entity: true, Targets: all, Name: "a"},
		&holder.RevokeOwn{Caller: f.As(f.Child.Hash), Entity: true, Targets: all},
		&holder.RevokeOwn{Caller: f.As(f.OtherLogin.Hash), Targets: all},
		&holder.RevokeOwn{Entity: true, Targets: all},
	} {
		if r := f.MustApply(c); r.Count != 0 {
			t.Errorf("%+v reached %d tokens, want 0", c, r.Count)
		}
	}
	if r := f.MustApply(&holder.RevokeOwn{Caller: f.As(f.OtherLogin.Hash), Entity: true, Targets: all}); r.Count != 3 {
		t.Errorf("a login revoked %d tokens of its entity, want 3", r.Count)
	}
}

func TestLargeTreeDoesNotProtectAChild(t *testing.T) {
	f := newHolderFixture(t)
	for range core.MaxOwnTokens {
		f.Insert(f.Sibling.Hash, f.Sibling.Login)
	}
	members, complete := f.M.Tokens.OwnTokens(core.OwnTrees{Token: f.Login.Hash, Entity: true}, "", f.At)
	if len(members) != core.MaxOwnTokens || complete || members[1].Hash != f.OtherLogin.Hash || members[3].Hash != f.Child.Hash {
		t.Errorf("got %d tokens, complete %v; want %d, starting with the logins and their children", len(members), complete, core.MaxOwnTokens)
	}
	targets := []token.Accessor{f.Sibling.Accessor}
	if r := f.Apply(&holder.LockOwn{Caller: f.As(f.Login.Hash), Targets: targets, Name: "a"}); r.Code != core.Invalid || f.Locked(f.M, f.Sibling) {
		t.Errorf("locking the tree has the result %+v, want a refusal", r)
	}
	if r := f.MustApply(&holder.RevokeOwn{Caller: f.As(f.Login.Hash), Targets: targets}); r.Count != 1 {
		t.Errorf("revoked %d trees, want 1", r.Count)
	}
}

func TestRestoreKeepsTheLocksOfHolders(t *testing.T) {
	f := newHolderFixture(t)
	grandchild := f.Insert(f.Child.Hash, f.Child.Login)
	f.MustApply(&holder.LockOwn{Caller: f.As(f.Login.Hash), Targets: []token.Accessor{f.Sibling.Accessor}, Name: "before"})
	restored := f.Clone()
	f.MustApply(&holder.LockOwn{Caller: f.As(f.Login.Hash), Targets: []token.Accessor{f.Child.Accessor}, Name: "after"})
	restore.Merge(restored, f.M, core.Way{})
	if !f.Locked(restored, grandchild) || !f.Locked(restored, f.Sibling) || f.Locked(restored, f.Login) {
		t.Errorf("the restored state has the locks %+v, want both", restored.Tokens.OwnLocks(core.OwnTrees{Token: f.Login.Hash}, f.At))
	}
	if err := restored.Check(); err != nil {
		t.Error(err)
	}
}
