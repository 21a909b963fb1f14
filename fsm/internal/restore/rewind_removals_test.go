package restore_test

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/setting"
)

func TestRewindKeepsRemovalsUnlessTheyAreUndone(t *testing.T) {
	type fx = *fsmtest.RightsFixture
	for name, change := range map[string]func(fx) core.Command{
		"policy":        func(b fx) core.Command { return &core.DeletePolicy{Caller: b.As(b.Root), Name: "p"} },
		"role":          func(b fx) core.Command { return &core.DeleteRole{Caller: b.As(b.Root), Name: "r"} },
		"gateway":       func(fx) core.Command { return &core.PutSetting{Entry: setting.Entry{Key: "gateway/g"}} },
		"cubbyhole":     func(b fx) core.Command { return &wrapping.DeleteCubbyhole{Caller: b.As(b.Root), Path: "c"} },
		"entity policy": func(b fx) core.Command { return b.EntityPolicies() },
		"alias":         func(b fx) core.Command { return &entity.DeleteEntityAlias{Caller: b.As(b.Root), ID: b.AliasOfAmy()} },
		"renamed alias": func(b fx) core.Command {
			return &entity.PutEntityAlias{Change: identity.AliasChange{ID: b.AliasOfAmy(), Entity: b.Amy, Mount: b.Mount.Accessor, Name: "x"}}
		},
		"merge": func(b fx) core.Command {
			b.MustApply(b.NewEntity(7))
			return &entity.MergeEntities{Caller: b.As(b.Root), Merge: identity.Merge{To: fsmtest.NthID(7), From: []identity.ID{b.Amy}}}
		},
		"member":          func(b fx) core.Command { return b.Members() },
		"external member": func(b fx) core.Command { return b.EntityLogin(b.Mount, "amy") },
		"group":           func(b fx) core.Command { return &entity.DeleteGroup{ID: fsmtest.IDOf("team")} },
		"group alias":     func(b fx) core.Command { return &entity.DeleteGroupAlias{Caller: b.As(b.Root), ID: fsmtest.NthID(1)} },
		"group policy": func(b fx) core.Command {
			return b.Group(identity.GroupChange{ID: fsmtest.IDOf("team"), Policies: &[]string{}})
		},
		"subgroup": func(b fx) core.Command {
			return b.Group(identity.GroupChange{ID: fsmtest.IDOf("all"), Subgroups: &[]identity.ID{}})
		},
		"enforcement": func(b fx) core.Command { return b.Enforce(mfa.Enforcement{MountTypes: []string{"userpass"}}) },
	} {
		for _, undo := range [][]string{nil, {"request"}} {
			t.Run(fmt.Sprint(name, undo), func(t *testing.T) {
				b := fsmtest.NewRightsFixture(t)
				want, rw := b.Rights(), b.MarkMoment(restore.RewindConfig{Undo: undo})
				b.MustApply(b.ForRequest("request", change(b)))
				if b.Rights() == want {
					t.Fatal("the command takes nothing away")
				} else if undo == nil {
					want = b.Rights()
				}
				if l := b.Rewind(rw).Later.Listed; len(l) != 1 || l[0].Undone != (undo != nil) {
					t.Errorf("got the later changes %+v, want one", l)
				}
				if got := b.Rights(); got != want {
					t.Errorf("got %s, want %s", got, want)
				}
			})
		}
	}
}

func TestRewindKeepsTheDeletionOfSettingsThatGiveAccess(t *testing.T) {
	for _, key := range []string{"oidc/provider/p", "oidc/client/c", "oidc/assignment/a", "oauth2/resource/r"} {
		for _, undo := range [][]string{nil, {"request"}} {
			b := fsmtest.NewRightsFixture(t)
			b.MustApply(&core.PutSetting{Entry: setting.Entry{Key: key, Value: []byte("{}")}})
			rw := b.MarkMoment(restore.RewindConfig{Undo: undo})
			b.MustApply(b.ForRequest("request", &core.PutSetting{Entry: setting.Entry{Key: key}}))
			b.Rewind(rw)
			if value, _ := b.M.Settings().Get(key); (value != nil) != (undo != nil) {
				t.Errorf("%s, undoing %q: got the value %q, want one only after an undo", key, undo, value)
			}
		}
	}
}

func TestRewindKeepsWhatWasGivenAgain(t *testing.T) {
	for undo, want := range map[string][]string{
		"":        {"all", "external", "own", "team"},
		"again":   {"external", "own"},
		"removal": {"all", "external", "own", "team"},
	} {
		t.Run(undo, func(t *testing.T) {
			b := fsmtest.NewRightsFixture(t)
			rw := b.MarkMoment(restore.RewindConfig{Undo: strings.Fields(undo)})
			b.MustApply(b.ForRequest("removal", b.Members()))
			b.MustApply(b.ForRequest("again", b.Members(b.Amy)))
			b.MustApply(b.EntityPolicies("own", "later"))
			b.MustApply(&core.DeletePolicy{Caller: b.As(b.Root), Name: "p"})
			b.MustApply(&core.PutPolicy{Caller: b.As(b.Root), Policy: policy.Policy{Name: "p", Text: "new"}})
			b.MustApply(b.Enforce(mfa.Enforcement{MountTypes: []string{"userpass"}}))
			b.MustApply(&loginmfa.DeleteMFAEnforcement{Caller: b.As(b.Root), Name: "e"})
			b.Rewind(rw)
			b.WantIdentityPolicies(b.Amy, want...)
			if p, ok := b.M.Rules.Policy("p"); !ok || p.Text != "" || loginmfa.Of(b.M).Enforced() {
				t.Errorf("got the policy %+v and enforcements: %v, want those of the moment", p, loginmfa.Of(b.M).Enforced())
			}
		})
	}
}

func TestRewindKeepsARecoveredMount(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	mt := b.EnableAuthMount("people")
	b.MustApply(b.Transaction(mt, fsmtest.Put("user/a", "old")))
	h, _ := b.LogIn(mt, "a")
	rw := b.MarkMoment(restore.RewindConfig{})
	b.MustApply(&core.DisableMount{Caller: b.As(b.Root), Path: mt.Path})
	b.MustApply(&core.Tick{})
	b.MustApply(&recovery.RecoverMount{Enable: core.EnableMount{Caller: b.As(b.Root), Mount: mt}, Entries: []core.StorageRow{{Key: "user/a", Value: []byte("old")}}})
	report := b.Rewind(rw)
	b.WantStorage(mt, "user/a=old")
	b.WantAlive(false, h)
	fsmtest.WantLater(t, report, "disable of mount auth/people/ (given again later, and stays): 1 tokens, undone false")
}

func TestRewindRepeatsOnlyTheChangedFields(t *testing.T) {
	for name, c := range map[string]struct{ moment, undone, kept, want, note string }{
		"other field":   {`{"hash":"a"}`, `{"hash":"x"}`, `{"hash":"x","ttl":1}`, `{"hash":"a","ttl":1}`, ""},
		"added field":   {`{"hash":"a"}`, `{"hash":"a","ttl":9}`, `{"hash":"b","ttl":9}`, `{"hash":"b"}`, ""},
		"removed field": {`{"a":1,"b":1}`, `{"b":1}`, `{}`, `{"a":1}`, ""},
		"nested list": {
			`{"o":{"policies":["rd"]}}`, `{"o":{"policies":["adm","rd"]}}`, `{"o":{"policies":["adm","ci","rd"]}}`,
			`{"o":{"policies":["ci","rd"]}}`, "",
		},
		"last address": {`{"cidrs":["a"]}`, `{"cidrs":["a","x"]}`, `{"cidrs":["x"],"n":1}`, `{"cidrs":["a"],"n":1}`, ""},
		"same field":   {`{"hash":"a"}`, `{"hash":"x"}`, `{"hash":"b"}`, `{"hash":"b"}`, " (replaces the undone hash)"},
		"opaque":       {"a", "x", "b", "b", " (replaces the undone entry)"},
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewCurrentFixture(t)
			mt := b.EnableAuthMount("people")
			b.MustApply(b.Transaction(mt, fsmtest.Put("u", c.moment)))
			rw := b.MarkMoment(restore.RewindConfig{Before: "intruder"})
			b.MustApply(b.ForRequest("intruder", b.Transaction(mt, fsmtest.Put("u", c.undone))))
			b.MustApply(b.Transaction(mt, fsmtest.Put("u", c.kept)))
			report := b.Rewind(rw)
			b.WantStorage(mt, "u="+c.want)
			fsmtest.WantLater(t, report, "change of auth/people/u: 0 tokens, undone true",
				"change of auth/people/u"+c.note+": 0 tokens, undone false")
		})
	}
}

func TestRewindKeepsTheIndexesOfAppRole(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	mt := mount.Mount{Path: "auth/approle/", Type: "approle", Accessor: "a", UUID: "a"}
	b.MustApply(&core.EnableMount{Caller: b.As(b.Root), Mount: mt})
	index := func(id string) string { return fmt.Sprintf("role_id/%x", sha256.Sum256([]byte(id))) }
	remove := func(key string) core.Write { return core.Write{Kind: core.WriteDelete, Key: key} }
	setID := func(from, to string) *core.Transact {
		return b.Transaction(mt, remove(index(from)), fsmtest.Put(index(to), "w"), fsmtest.Put("role/w", `{"role_id":"`+to+`"}`))
	}
	b.MustApply(setID("", "first"))
	start := b.Clone()
	b.MustApply(b.Transaction(mt, fsmtest.Put("accessor/w/a", "1"), fsmtest.Put("secret_id/w/1", `{"accessor":"a"}`), fsmtest.Put("secret_id/w/expired", "{}")))

	rw := b.MarkMoment(restore.RewindConfig{Undo: []string{"intruder"}})
	b.MustApply(b.Transaction(mt, remove("secret_id/w/expired"), fsmtest.Put("accessor/w/b", "2"), fsmtest.Put("secret_id/w/2", "{}")))
	b.Restore(start, 10)
	rw.Continue(b.M, false)
	b.MustApply(b.Transaction(mt, remove("secret_id/w/1"))) // this timeline lacks it
	b.MustApply(b.ForRequest("intruder", setID("first", "stolen")))
	b.MustApply(setID("stolen", "second"))
	b.Rewind(rw)
	b.WantStorage(mt, `role/w={"role_id":"second"}`, index("second")+"=w")
}

func TestRewindKeepsDeletedAndRecreatedRolesOfEngines(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	mt := mount.Mount{Path: "pki/", Type: "pki", Accessor: "a", UUID: "a"}
	b.MustApply(&core.EnableMount{Caller: b.As(b.Root), Mount: mt})
	b.MustApply(b.Transaction(mt, fsmtest.Put("role/a", "old"), fsmtest.Put("role/b", "old"), fsmtest.Put("role/c", "old")))
	rw := b.MarkMoment(restore.RewindConfig{})
	b.MustApply(b.Transaction(mt, core.Write{Kind: core.WriteDelete, Key: "role/a"}))
	b.MustApply(b.Transaction(mt, core.Write{Kind: core.WriteDelete, Key: "role/b"}))
	b.MustApply(b.Transaction(mt, fsmtest.Put("role/b", "new")))
	b.MustApply(b.Transaction(mt, fsmtest.Put("role/c", "new")))
	b.Rewind(rw)
	b.WantStorage(mt, "role/b=new", "role/c=old")
}
