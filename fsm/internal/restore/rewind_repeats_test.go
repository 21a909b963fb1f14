package restore_test

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/setting"
)

// A mistake takes something away, and a later request asks for the same, which changes nothing then.
func TestRewindKeepsARepeatOfAnUndoneRemoval(t *testing.T) {
	type fx = *fsmtest.RightsFixture
	rename := func(b fx) *entity.PutEntityAlias {
		return &entity.PutEntityAlias{Change: identity.AliasChange{ID: b.AliasOfAmy(), Entity: b.Amy, Mount: b.Mount.Accessor, Name: "x"}}
	}
	renameGroup := func(b fx) *entity.PutGroupAlias {
		return &entity.PutGroupAlias{Change: identity.GroupAliasChange{
			ID: fsmtest.NthID(1), Group: fsmtest.IDOf("ldap"), Mount: b.Mount.Accessor, Name: "x", Key: fsmtest.IDOf("new key"),
		}}
	}
	for name, c := range map[string]struct{ mistake, repeat func(fx) core.Command }{
		"policy":          {mistake: func(fx) core.Command { return &core.DeletePolicy{Name: "p"} }},
		"role":            {mistake: func(fx) core.Command { return &core.DeleteRole{Name: "r"} }},
		"gateway":         {mistake: func(fx) core.Command { return &core.PutSetting{Entry: setting.Entry{Key: "gateway/g"}} }},
		"mount":           {mistake: func(b fx) core.Command { return &core.DisableMount{Path: b.Mount.Path} }},
		"entity policy":   {mistake: func(b fx) core.Command { return b.EntityPolicies() }},
		"member":          {mistake: func(b fx) core.Command { return b.Members() }},
		"external member": {mistake: func(b fx) core.Command { return b.EntityLogin(b.Mount, "amy") }},
		"group alias":     {mistake: func(fx) core.Command { return &entity.DeleteGroupAlias{ID: fsmtest.NthID(1)} }},
		"group policy": {mistake: func(b fx) core.Command {
			return b.Group(identity.GroupChange{ID: fsmtest.IDOf("team"), Policies: &[]string{}})
		}},
		"subgroup": {mistake: func(b fx) core.Command {
			return b.Group(identity.GroupChange{ID: fsmtest.IDOf("all"), Subgroups: &[]identity.ID{}})
		}},
		"enforcement": {mistake: func(b fx) core.Command { return b.Enforce(mfa.Enforcement{MountTypes: []string{"userpass"}}) }},
		"renamed alias": {
			func(b fx) core.Command { return rename(b) }, func(b fx) core.Command { c := rename(b); c.Repeats = true; return c },
		},
		"renamed and deleted alias": {
			func(b fx) core.Command { return rename(b) }, func(b fx) core.Command { return &entity.DeleteEntityAlias{ID: b.AliasOfAmy()} },
		},
		"renamed group alias": {
			func(b fx) core.Command { return renameGroup(b) },
			func(b fx) core.Command { c := renameGroup(b); c.Repeats = true; return c },
		},
		"entity by name": {
			func(b fx) core.Command { return &entity.DeleteEntities{IDs: []identity.ID{b.Amy}} },
			func(fx) core.Command { return &entity.DeleteEntities{Name: "amy"} },
		},
		"group by name": {
			func(fx) core.Command { return &entity.DeleteGroup{ID: fsmtest.IDOf("team")} }, func(fx) core.Command { return &entity.DeleteGroup{Name: "team"} },
		},
	} {
		if c.repeat == nil {
			c.repeat = c.mistake
		}
		for _, undo := range [][]string{{"mistake"}, {"mistake", "repeat"}} {
			t.Run(name+" without "+undo[len(undo)-1], func(t *testing.T) {
				b := fsmtest.NewRightsFixture(t)
				b.MustApply(&entity.PutEntity{Change: identity.EntityChange{ID: b.Amy, Name: new("amy")}})
				b.MustApply(b.Group(identity.GroupChange{ID: fsmtest.IDOf("team"), Name: new("team")}))
				want, rw := b.Rights(), b.MarkMoment(restore.RewindConfig{Undo: undo})
				b.MustApply(b.ForRequest("mistake", c.mistake(b)))
				b.MustApply(b.ForRequest("repeat", c.repeat(b)))
				if len(undo) == 1 {
					want = b.Rights()
				}
				if l := b.Rewind(rw).Later.Listed; len(l) != 2 {
					t.Errorf("got the later changes %+v, want two", l)
				}
				if got := b.Rights(); got != want {
					t.Errorf("got %s, want %s", got, want)
				}
			})
		}
	}
}

func TestRewindListsNoRepeatOfARemovalThatHolds(t *testing.T) {
	b := fsmtest.NewRightsFixture(t)
	rw := b.MarkMoment(restore.RewindConfig{})
	for range 3 {
		b.MustApply(b.Members())
		b.LogIn(b.Mount, "amy")
		b.MustApply(b.Enforce(mfa.Enforcement{MountTypes: []string{"userpass"}}))
	}
	if l := b.Rewind(rw).Later; l.Kept != 3 {
		t.Errorf("got %+v, want three changes", l)
	}
}

func TestRewindKeepsDeletionsByNameOfAnotherTimeline(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	start := b.Clone()
	first := b.EnableAuthMount("people")
	b.EnableAuthMount("gone")
	b.MountKV()
	b.MustApplyAll([]core.Command{
		b.Transaction(first, fsmtest.Put("crl/a", "1"), fsmtest.Put("user/amy", "1"), fsmtest.Put("user/bob", "1")), b.WriteSecret("leaked"),
		&entity.PutEntity{Change: identity.EntityChange{ID: fsmtest.NthID(1), Create: true, Name: new("amy")}},
		&entity.PutGroup{Change: identity.GroupChange{ID: fsmtest.NthID(2), Create: true, Name: new("team")}},
		&notice.PutNotice{Notice: notice.Notice{Name: "n", Before: time.Hour}},
	})
	rw := b.MarkMoment(restore.RewindConfig{})
	b.Restore(start, 10)
	rw.Continue(b.M, false)
	second, secrets := b.EnableAuthMount("people"), mount.Mount{Path: "secret/", Type: core.SecretsMountType, UUID: "new", Accessor: "new"}
	b.EnableAuthMount("gone")
	b.MustApply(&core.EnableMount{Mount: secrets})
	b.MustApply(b.Transaction(second, core.Write{Kind: core.WriteDelete, Key: "user/amy"}, core.Write{Kind: core.WriteDelete, Key: "crl/a"}))
	b.MustApply(&kvstore.ChangeSecretVersions{Caller: b.As(b.Root), Path: kvstore.SecretPath{Mount: "secret/", UUID: "new", Name: "leaked"}, Action: kv.Destroy, Versions: []uint64{1}})
	b.MustApplyAll([]core.Command{
		&entity.DeleteEntities{Name: "amy"}, &entity.DeleteGroup{Name: "team"}, &notice.DeleteNotice{Name: "n"},
		&core.DisableMount{Path: "auth/gone/"}, &core.DisableMount{Path: "secret/"},
	})
	fsmtest.WantLater(t, b.Rewind(rw),
		"deletion of auth/people/user/amy: 0 tokens, undone false",
		"destruction of secret/leaked, versions [1]: 0 tokens, undone false",
		"deletion of entity amy: 0 tokens, undone false", "deletion of group team: 0 tokens, undone false",
		"deletion of notice n: 0 tokens, undone false", "disable of mount auth/gone/: 0 tokens, undone false",
		"revocation of prefix secret: 0 tokens, undone false")
	b.WantStorage(first, "crl/a=1", "user/bob=1")
	_, hasEntity := b.M.Identities().Entity(fsmtest.NthID(1))
	if _, hasNotice := notice.Of(b.M).Get("n"); hasEntity || hasNotice || b.M.Identities().Group(fsmtest.NthID(2)) != nil {
		t.Error("the entity, the group or the notice has returned")
	}
}

func TestRewindKeepsTheFieldsThatARequestRepeats(t *testing.T) {
	for name, c := range map[string]struct{ moment, undone, sets, kept, want string }{
		"field":         {`{"a":1,"b":1}`, `{"a":2,"b":2}`, "a", "", `{"a":2,"b":1}`},
		"stored name":   {`{"hash":"a","unbound":true}`, `{"hash":"x"}`, "bind_secret_id", "", `{"hash":"a"}`},
		"password":      {`{"hash":"a"}`, `{"hash":"x"}`, "password_hash", "", `{"hash":"x"}`},
		"nested field":  {`{"o":{"a":1,"b":1}}`, `{"o":{"a":2,"b":2}}`, "b", "", `{"o":{"a":1,"b":2}}`},
		"object":        {`{"o":{"a":1}}`, `{"o":{"b":2}}`, "o", "", `{"o":{"b":2}}`},
		"wider object":  {`{"o":{"a":1}}`, `{"o":{"b":2}}`, "o", `{"o":{"b":2,"c":3}}`, `{"o":{"a":1,"b":2,"c":3}}`},
		"addresses":     {`{}`, `{"cidrs":["a"]}`, "cidrs", "", `{"cidrs":["a"]}`},
		"other address": {`{"cidrs":["a"]}`, `{"cidrs":["a","x"]}`, "cidrs", `{"cidrs":["x"]}`, `{"cidrs":["x"]}`},
		"lost policy":   {`{"token_policies":["a","b"]}`, `{"token_policies":["a","x"]}`, "policies", "", `{"token_policies":["a"]}`},
		"given policy":  {`{}`, `{"token_policies":["x"]}`, "token_policies", "", `{}`},
		"added policy":  {`{"policies":["a","b"]}`, `{"policies":["a"]}`, "policies", `{"policies":["a","c"]}`, `{"policies":["a","c"]}`},
		"opaque":        {"a", "x", "crl", "", "x"},
		"same bytes":    {`{"z":1,"a":1}`, `{"z":1,"a":2}`, "a", "", `{"z":1,"a":2}`},
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewCurrentFixture(t)
			mt := b.EnableAuthMount("people")
			b.MustApply(b.Transaction(mt, fsmtest.Put("u", c.moment)))
			rw := b.MarkMoment(restore.RewindConfig{Before: "mistake"})
			b.MustApply(b.ForRequest("mistake", b.Transaction(mt, fsmtest.Put("u", c.undone))))
			repeat := b.Transaction(mt, fsmtest.Put("u", cmp.Or(c.kept, c.undone)))
			repeat.Sets = []string{c.sets}
			b.MustApply(repeat)
			b.Rewind(rw)
			b.WantStorage(mt, "u="+c.want)
		})
	}
}

func TestRewindIndexesARepeatedRoleID(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	mt := mount.Mount{Path: "auth/approle/", Type: "approle", Accessor: "a", UUID: "a"}
	b.MustApply(&core.EnableMount{Mount: mt})
	index := func(id string) string { return fmt.Sprintf("role_id/%x", sha256.Sum256([]byte(id))) }
	b.MustApply(b.Transaction(mt, fsmtest.Put(index("old"), "w"), fsmtest.Put("role/w", `{"role_id":"old"}`)))
	rw := b.MarkMoment(restore.RewindConfig{Before: "mistake"})
	write := b.Transaction(mt, fsmtest.Put("role/w", `{"role_id":"new"}`))
	write.Sets = []string{"role_id"}
	b.MustApply(b.ForRequest("mistake", write))
	b.MustApply(write)
	fsmtest.WantLater(t, b.Rewind(rw), "change of auth/approle/role/w: 0 tokens, undone true",
		"change of auth/approle/role/w (repeats the undone role_id): 0 tokens, undone false")
	b.WantStorage(mt, `role/w={"role_id":"new"}`, index("new")+"=w")
}
