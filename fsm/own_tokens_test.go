package fsm

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/holder"
	"github.com/tokengrove/grove/fsm/token"
)

// holderFixture has a login with two children, and a second login of the same entity.
type holderFixture struct {
	*fixture
	login, otherLogin, child, sibling token.Record
	count                             int
}

func newHolderFixture(t *testing.T) *holderFixture {
	f := &holderFixture{fixture: newFixture(t)}
	f.upgradeCluster()
	login := token.Login{Mount: "mount", Entity: "entity"}
	f.login, f.otherLogin = f.insert(token.Hash{}, login), f.insert(token.Hash{}, login)
	f.child, f.sibling = f.insert(f.login.Hash, login.ForChild("")), f.insert(f.login.Hash, login.ForChild(""))
	return f
}

func (f *holderFixture) insert(parent token.Hash, login token.Login) token.Record {
	f.count++
	rec := token.Record{
		Hash: nthHash(f.count), Accessor: token.Accessor(fmt.Sprintf("%024d", f.count)), Type: token.Service, Path: "auth/test",
		Created: f.at, TTL: time.Hour, Deadline: f.at.Add(time.Hour), Login: login,
	}
	if _, err := f.m.Tokens.Forest.Insert(&rec, f.m.Tokens.Forest.Find(parent)); err != nil {
		f.Fatal(err)
	}
	return rec
}

func (f *holderFixture) locked(m *core.Machine, rec token.Record) bool {
	return len(m.Tokens.Status(rec.Hash, f.at).Locks) > 0
}

func TestApplyIgnoresForeignTargetsOfAHolder(t *testing.T) {
	f := newHolderFixture(t)
	all := []token.Accessor{f.login.Accessor, f.otherLogin.Accessor, f.child.Accessor, f.sibling.Accessor}
	for _, c := range []core.Command{
		&holder.LockOwn{Caller: f.as(f.child.Hash), Entity: true, Targets: all, Name: "a"},
		&holder.RevokeOwn{Caller: f.as(f.child.Hash), Entity: true, Targets: all},
		&holder.RevokeOwn{Caller: f.as(f.otherLogin.Hash), Targets: all},
		&holder.RevokeOwn{Entity: true, Targets: all},
	} {
		if r := f.mustApply(c); r.Count != 0 {
			t.Errorf("%+v reached %d tokens, want 0", c, r.Count)
		}
	}
	if r := f.mustApply(&holder.RevokeOwn{Caller: f.as(f.otherLogin.Hash), Entity: true, Targets: all}); r.Count != 3 {
		t.Errorf("a login revoked %d tokens of its entity, want 3", r.Count)
	}
}

func TestLargeTreeDoesNotProtectAChild(t *testing.T) {
	f := newHolderFixture(t)
	for range core.MaxOwnTokens {
		f.insert(f.sibling.Hash, f.sibling.Login)
	}
	members, complete := f.m.Tokens.OwnTokens(core.OwnScope{Token: f.login.Hash, Entity: true}, "", f.at)
	if len(members) != core.MaxOwnTokens || complete || members[1].Hash != f.otherLogin.Hash || members[3].Hash != f.child.Hash {
		t.Errorf("got %d tokens, complete %v; want %d, starting with the logins and their children", len(members), complete, core.MaxOwnTokens)
	}
	targets := []token.Accessor{f.sibling.Accessor}
	if r := f.apply(&holder.LockOwn{Caller: f.as(f.login.Hash), Targets: targets, Name: "a"}); r.Code != core.Invalid || f.locked(f.m, f.sibling) {
		t.Errorf("locking the tree has the result %+v, want a refusal", r)
	}
	if r := f.mustApply(&holder.RevokeOwn{Caller: f.as(f.login.Hash), Targets: targets}); r.Count != 1 {
		t.Errorf("revoked %d trees, want 1", r.Count)
	}
}

func TestRestoreKeepsTheLocksOfHolders(t *testing.T) {
	f := newHolderFixture(t)
	grandchild := f.insert(f.child.Hash, f.child.Login)
	f.mustApply(&holder.LockOwn{Caller: f.as(f.login.Hash), Targets: []token.Accessor{f.sibling.Accessor}, Name: "before"})
	restored := f.clone()
	f.mustApply(&holder.LockOwn{Caller: f.as(f.login.Hash), Targets: []token.Accessor{f.child.Accessor}, Name: "after"})
	restored.MergeClusterState(f.m)
	if !f.locked(restored, grandchild) || !f.locked(restored, f.sibling) || f.locked(restored, f.login) {
		t.Errorf("the restored state has the locks %+v, want both", restored.Tokens.OwnLocks(core.OwnScope{Token: f.login.Hash}, f.at))
	}
	if err := restored.Check(); err != nil {
		t.Error(err)
	}
}
