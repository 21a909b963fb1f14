package entity_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/token"
)

func TestOffboard(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	ldap, lab := b.EnableAuthMount("ldap"), b.EnableAuthMount("lab")
	first, amy := b.LogIn(ldap, "amy")
	second, merged := b.LogIn(lab, "amy")
	other, bob := b.LogIn(ldap, "bob")
	child := b.CreateToken(second, nil)
	batchOf := func(entity identity.ID) *core.BatchToken {
		return &core.BatchToken{Path: "auth/lab/login", Created: b.At, TTL: time.Hour, Issued: b.M.StateVersion(), Login: token.Login{Entity: entity.String()}}
	}
	batches := []*core.BatchToken{batchOf(amy), batchOf(merged), batchOf(bob)}
	b.MustApply(&entity.MergeEntities{Merge: identity.Merge{To: amy, From: []identity.ID{merged}}})

	b.WantRefused(core.Conflict, "3 tokens", &entity.Offboard{Entity: amy, Disable: true, Expect: new(uint64(2))})
	b.WantRefused(core.Invalid, "not found", &entity.Offboard{Entity: merged})
	b.WantRefused(core.Invalid, "not found", &entity.Offboard{Entity: fsmtest.NthID(7), Disable: true})
	b.WantStanding(identity.Active, first, second, child)

	b.MustApply(&entity.Offboard{Entity: amy, Disable: true, Expect: new(uint64(3))})
	b.SnapshotAndRestore()
	b.WantAlive(false, first, second, child)
	b.WantAlive(true, other)
	b.WantRefused(core.Forbidden, "permission denied", b.EntityLogin(lab, "amy"))
	b.SetDisabled(amy, false)
	for i, batch := range append(batches, batchOf(amy)) {
		if got, want := b.M.BatchAlive(batch, b.At), i >= 2; got != want {
			t.Errorf("batch token %d: got alive %v, want %v", i, got, want)
		}
	}
}

func TestOffboardEndsTokensWithoutAStoredEntity(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.MustApply(&core.SetClusterVersion{Version: core.IdentityVersion - 1})
	h := earlierLogin(b, b.EnableAuthMount("ldap"), "amy")
	b.WantRefused(core.Invalid, "cluster version 5", &entity.Offboard{Entity: fsmtest.DerivedID("amy")})
	b.UpgradeCluster()
	b.MustApply(&entity.Offboard{Entity: fsmtest.DerivedID("amy")})
	b.WantAlive(false, h)
}

// A server of the previous release cannot parse the fields, so the refusals must be equal.
func TestOwnerFieldsAreInvalidBeforeTheUpgrade(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.MustApply(&core.SetClusterVersion{Version: core.IdentityVersion - 1})
	for _, command := range []func(text string) core.Command{
		func(text string) core.Command { return &search.RevokeByFilter{Filter: text, Dialect: filter.Current} },
		func(text string) core.Command {
			return &core.PutLock{Lock: core.Lock{Name: "l", Filter: text, Dialect: filter.Current}}
		},
		func(text string) core.Command {
			return &notice.PutNotice{Notice: notice.Notice{Name: "n", Filter: text, Before: time.Hour, Dialect: filter.Current}}
		},
	} {
		want := b.Apply(command(`unknown == "a"`))
		for _, text := range []string{`owner == "a"`, `group is empty`} {
			if got := b.Apply(command(text)); got.Code == 0 || got.Code != want.Code || got.Message != want.Message {
				t.Errorf("%T with %s: got %q, want %q", command(text), text, got.Message, want.Message)
			}
		}
	}
}

// TestOwnerFiltersAgree changes entities and groups at random between a preselection and its entry.
// A request, a scan of a frozen copy, and revocations with and without the preselection must select
// the same tokens.
func TestOwnerFiltersAgree(t *testing.T) {
	texts := []string{
		`owner == "AMY"`, `owner != "amy"`, `owner is empty`, `group == "all"`, `"ops" not in group`, `group is empty`,
		`group == "` + fsmtest.IDOf("dev").String() + `" or owner == "amy"`, `locked == true`,
	}
	revoked, fullScans := 0, 0
	const runs = 160
	for seed := range uint64(runs) {
		w := newOwnerWorld(t, seed)
		revoke := &search.RevokeByFilter{Filter: texts[seed%uint64(len(texts))], Dialect: filter.Current}
		fsmtest.Preselect(t, w.M, revoke, w.At)
		for range w.rand.IntN(4) {
			w.change()
		}
		f, _ := filter.Parse(revoke.Filter)
		matches := slices.DeleteFunc(slices.Clone(w.tokens), func(h token.Hash) bool {
			if f.Uses(filter.Locked) {
				return len(w.M.Tokens.Status(h, w.At).Locks) == 0
			}
			return !w.M.Tokens.WouldLock(f, h, nil, w.At)
		})
		if got, err := search.CountMatches(w.M.Freeze(), f, w.At); got != len(matches) || err != nil {
			t.Errorf("seed %d, %s: a scan finds %d tokens, %v, want %d", seed, f, got, err, len(matches))
		}
		unprepared := &fsmtest.Fixture{T: t, M: w.Clone(), At: w.At, Index: w.Index}
		if got, want := w.MustApply(revoke), unprepared.MustApply(revoke); got.Report != want.Report || got.Count != uint64(len(matches)) {
			t.Errorf("seed %d, %s: revoked %d with the preselection and %d without, want %d", seed, f, got.Count, want.Count, len(matches))
		}
		w.WantAlive(false, matches...)
		revoked, fullScans = revoked+len(matches), fullScans+int(w.M.Tokens.Preselections.FullScans)
	}
	if revoked < runs || fullScans == 0 || fullScans > runs*3/4 {
		t.Errorf("got %d revoked tokens and %d full scans in %d runs, want both ways to be used", revoked, fullScans, runs)
	}
}

// ownerWorld has users in the external groups ops and dev. The group all contains ops.
type ownerWorld struct {
	*fsmtest.Fixture
	rand     *rand.Rand
	logIn    func()
	tokens   []token.Hash
	entities []identity.ID
}

func newOwnerWorld(t *testing.T, seed uint64) *ownerWorld {
	w := &ownerWorld{Fixture: fsmtest.NewFixture(t), rand: rand.New(rand.NewPCG(seed, 0))}
	w.UpgradeCluster()
	ldap, lab := w.EnableAuthMount("ldap"), w.EnableAuthMount("lab")
	w.tokens = []token.Hash{w.Root}
	for i, name := range []string{"ops", "dev"} {
		w.MustApply(w.ExternalGroup(i, ldap, name))
		w.MustApply(&entity.PutGroup{Change: identity.GroupChange{ID: fsmtest.IDOf(name), Name: &name}})
	}
	w.MustApply(&entity.PutGroup{Change: identity.GroupChange{ID: fsmtest.IDOf("all"), Create: true, Name: new("all"), Subgroups: &[]identity.ID{fsmtest.IDOf("ops")}}})
	w.MustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: `group == "dev" or owner == "amy"`, Dialect: filter.Current}})
	w.logIn = func() {
		mt := ldap
		if w.rand.IntN(3) == 0 {
			mt = lab
		}
		h, id := w.Fixture.LogIn(mt, fmt.Sprint("user", w.rand.IntN(4)), []string{"ops", "dev", "none"}[w.rand.IntN(3)])
		w.tokens, w.entities = append(w.tokens, h), append(w.entities, id)
	}
	for range 5 {
		w.logIn()
		w.change()
	}
	return w
}

// change applies a random command, which may be refused.
func (w *ownerWorld) change() {
	anyEntity := func() identity.ID { return w.entities[w.rand.IntN(len(w.entities))] }
	switch w.rand.IntN(7) {
	case 0:
		w.logIn()
	case 1, 2:
		w.Apply(&entity.PutEntity{Change: identity.EntityChange{ID: anyEntity(), Name: new([]string{"amy", "amy", "bob"}[w.rand.IntN(3)])}})
	case 3:
		w.Apply(&entity.MergeEntities{Merge: identity.Merge{To: anyEntity(), From: []identity.ID{anyEntity()}}})
	case 4:
		w.Apply(&entity.PutGroup{Change: identity.GroupChange{ID: fsmtest.IDOf("all"), Members: &[]identity.ID{anyEntity()}}})
	case 5:
		w.Apply(&entity.DeleteEntities{IDs: []identity.ID{anyEntity()}})
	case 6:
		if r := w.Apply(w.CreateCommand(w.tokens[w.rand.IntN(len(w.tokens))], nil)); r.Token != nil {
			w.tokens = append(w.tokens, r.Token.Hash)
		}
	}
}
