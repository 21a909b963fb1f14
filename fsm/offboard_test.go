package fsm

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
	"github.com/tokengrove/grove/fsm/token"
)

func TestOffboard(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	ldap, lab := b.enableAuthMount("ldap"), b.enableAuthMount("lab")
	first, amy := b.logIn(ldap, "amy")
	second, merged := b.logIn(lab, "amy")
	other, bob := b.logIn(ldap, "bob")
	child := b.createToken(second, nil)
	batchOf := func(entity identity.ID) *core.BatchToken {
		return &core.BatchToken{Path: "auth/lab/login", Created: b.at, TTL: time.Hour, Issued: b.m.StateVersion(), Login: token.Login{Entity: entity.String()}}
	}
	batches := []*core.BatchToken{batchOf(amy), batchOf(merged), batchOf(bob)}
	b.mustApply(&entity.MergeEntities{Merge: identity.Merge{To: amy, From: []identity.ID{merged}}})

	b.wantRefused(core.Conflict, "3 tokens", &entity.Offboard{Entity: amy, Disable: true, Expect: new(uint64(2))})
	b.wantRefused(core.Invalid, "not found", &entity.Offboard{Entity: merged})
	b.wantRefused(core.Invalid, "not found", &entity.Offboard{Entity: nthID(7), Disable: true})
	b.wantStanding(identity.Active, first, second, child)

	b.mustApply(&entity.Offboard{Entity: amy, Disable: true, Expect: new(uint64(3))})
	b.snapshotAndRestore()
	b.wantAlive(false, first, second, child)
	b.wantAlive(true, other)
	b.wantRefused(core.Forbidden, "permission denied", b.entityLogin(lab, "amy"))
	b.setDisabled(amy, false)
	for i, batch := range append(batches, batchOf(amy)) {
		if got, want := b.m.BatchAlive(batch, b.at), i >= 2; got != want {
			t.Errorf("batch token %d: got alive %v, want %v", i, got, want)
		}
	}
}

func TestOffboardEndsTokensWithoutAStoredEntity(t *testing.T) {
	b := newFixture(t)
	b.mustApply(&core.SetClusterVersion{Version: core.IdentityVersion - 1})
	h := b.earlierLogin(b.enableAuthMount("ldap"), "amy")
	b.wantRefused(core.Invalid, "cluster version 5", &entity.Offboard{Entity: derivedID("amy")})
	b.upgradeCluster()
	b.mustApply(&entity.Offboard{Entity: derivedID("amy")})
	b.wantAlive(false, h)
}

// A server of the previous release cannot parse the fields, so the refusals must be equal.
func TestOwnerFieldsAreInvalidBeforeTheUpgrade(t *testing.T) {
	b := newFixture(t)
	b.mustApply(&core.SetClusterVersion{Version: core.IdentityVersion - 1})
	for _, command := range []func(text string) core.Command{
		func(text string) core.Command { return &search.RevokeByFilter{Filter: text, Dialect: filter.Current} },
		func(text string) core.Command {
			return &core.PutLock{Lock: core.Lock{Name: "l", Filter: text, Dialect: filter.Current}}
		},
		func(text string) core.Command {
			return &notice.PutNotice{Notice: notice.Notice{Name: "n", Filter: text, Before: time.Hour, Dialect: filter.Current}}
		},
	} {
		want := b.apply(command(`unknown == "a"`))
		for _, text := range []string{`owner == "a"`, `group is empty`} {
			if got := b.apply(command(text)); got.Code == 0 || got.Code != want.Code || got.Message != want.Message {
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
		`group == "` + idOf("dev").String() + `" or owner == "amy"`, `locked == true`,
	}
	revoked, fullScans := 0, 0
	const runs = 160
	for seed := range uint64(runs) {
		w := newOwnerWorld(t, seed)
		revoke := &search.RevokeByFilter{Filter: texts[seed%uint64(len(texts))], Dialect: filter.Current}
		preselect(t, w.m, revoke, w.at)
		for range w.rand.IntN(4) {
			w.change()
		}
		f, _ := filter.Parse(revoke.Filter)
		matches := slices.DeleteFunc(slices.Clone(w.tokens), func(h token.Hash) bool {
			if f.Uses(filter.Locked) {
				return len(w.m.Tokens.Status(h, w.at).Locks) == 0
			}
			return !w.m.Tokens.WouldLock(f, h, nil, w.at)
		})
		if got, err := search.CountMatches(w.m.Freeze(), f, w.at); got != len(matches) || err != nil {
			t.Errorf("seed %d, %s: a scan finds %d tokens, %v, want %d", seed, f, got, err, len(matches))
		}
		unprepared := &fixture{T: t, m: w.clone(), at: w.at, index: w.index}
		if got, want := w.mustApply(revoke), unprepared.mustApply(revoke); got.Report != want.Report || got.Count != uint64(len(matches)) {
			t.Errorf("seed %d, %s: revoked %d with the preselection and %d without, want %d", seed, f, got.Count, want.Count, len(matches))
		}
		w.wantAlive(false, matches...)
		revoked, fullScans = revoked+len(matches), fullScans+int(w.m.Metrics().FullScans)
	}
	if revoked < runs || fullScans == 0 || fullScans > runs*3/4 {
		t.Errorf("got %d revoked tokens and %d full scans in %d runs, want both ways to be used", revoked, fullScans, runs)
	}
}

// ownerWorld has users in the external groups ops and dev. The group all contains ops.
type ownerWorld struct {
	*fixture
	rand     *rand.Rand
	logIn    func()
	tokens   []token.Hash
	entities []identity.ID
}

func newOwnerWorld(t *testing.T, seed uint64) *ownerWorld {
	w := &ownerWorld{fixture: newFixture(t), rand: rand.New(rand.NewPCG(seed, 0))}
	w.upgradeCluster()
	ldap, lab := w.enableAuthMount("ldap"), w.enableAuthMount("lab")
	w.tokens = []token.Hash{w.root}
	for i, name := range []string{"ops", "dev"} {
		w.mustApply(w.externalGroup(i, ldap, name))
		w.mustApply(&entity.PutGroup{Change: identity.GroupChange{ID: idOf(name), Name: &name}})
	}
	w.mustApply(&entity.PutGroup{Change: identity.GroupChange{ID: idOf("all"), Create: true, Name: new("all"), Subgroups: &[]identity.ID{idOf("ops")}}})
	w.mustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: `group == "dev" or owner == "amy"`, Dialect: filter.Current}})
	w.logIn = func() {
		mt := ldap
		if w.rand.IntN(3) == 0 {
			mt = lab
		}
		h, id := w.fixture.logIn(mt, fmt.Sprint("user", w.rand.IntN(4)), []string{"ops", "dev", "none"}[w.rand.IntN(3)])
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
	entity := func() identity.ID { return w.entities[w.rand.IntN(len(w.entities))] }
	switch w.rand.IntN(7) {
	case 0:
		w.logIn()
	case 1, 2:
		w.apply(&entity.PutEntity{Change: identity.EntityChange{ID: entity(), Name: new([]string{"amy", "amy", "bob"}[w.rand.IntN(3)])}})
	case 3:
		w.apply(&entity.MergeEntities{Merge: identity.Merge{To: entity(), From: []identity.ID{entity()}}})
	case 4:
		w.apply(&entity.PutGroup{Change: identity.GroupChange{ID: idOf("all"), Members: &[]identity.ID{entity()}}})
	case 5:
		w.apply(&entity.DeleteEntities{IDs: []identity.ID{entity()}})
	case 6:
		if r := w.apply(w.createCommand(w.tokens[w.rand.IntN(len(w.tokens))], nil)); r.Token != nil {
			w.tokens = append(w.tokens, r.Token.Hash)
		}
	}
}
