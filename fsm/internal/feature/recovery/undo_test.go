package recovery_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/storage"
)

// undoLab plans and applies the undo of one mistake. The fixture's machine is also the history.
type undoLab struct {
	*fsmtest.Fixture
	rw *restore.Rewind
}

func afterMistake(b *fsmtest.Fixture, c core.Command) undoLab {
	rw := b.MarkMoment(restore.RewindConfig{Before: "mistake", Mode: restore.RewindForUndo})
	b.MustApply(b.ForRequest("mistake", c))
	for b.M.ReclaimPending() {
		b.MustApply(&core.Tick{})
	}
	return undoLab{b, rw}
}

func (l undoLab) steps() (steps []core.Command) {
	for _, t := range recovery.PlanUndo(l.rw) {
		steps = append(steps, t.Steps...)
	}
	return steps
}

// wantUndo applies all steps, and compares the name of each thing and its reason.
func (l undoLab) wantUndo(want ...string) {
	l.Helper()
	var got []string
	for _, t := range recovery.PlanUndo(l.rw) {
		got = append(got, t.Name+": "+cmp.Or(string(t.Away), "returns"))
		for _, step := range t.Steps {
			l.MustApply(step)
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		l.Errorf("got %q, want %q", got, want)
	}
	l.Check()
}

func putPolicy(text string) core.Command {
	return &core.PutPolicy{Policy: policy.Policy{Name: "p", Text: text}}
}

func TestUndoOfAPolicy(t *testing.T) {
	deletion, nothing := &core.DeletePolicy{Name: "p"}, &core.Tick{}
	for name, c := range map[string]struct {
		mistake, later core.Command
		verdict, text  string
	}{
		"deleted":                 {deletion, nothing, "returns", "old"},
		"deleted twice":           {deletion, deletion, "ended", ""},
		"created again":           {deletion, putPolicy("new"), "name_taken", "new"},
		"written back":            {deletion, putPolicy("old"), "already_back", "old"},
		"overwritten":             {putPolicy("bad"), nothing, "returns", "old"},
		"overwritten twice":       {putPolicy("bad"), putPolicy("bad"), "name_taken", "bad"},
		"overwritten and deleted": {putPolicy("bad"), deletion, "ended", ""},
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewCurrentFixture(t)
			b.MustApply(putPolicy("old"))
			l := afterMistake(b, c.mistake)
			b.MustApply(c.later)
			l.wantUndo("p: " + c.verdict)
			if p, _ := b.M.Rules.Policy("p"); p.Text != c.text {
				t.Errorf("got the text %q, want %q", p.Text, c.text)
			}
		})
	}
}

func TestUndoOfAPolicyAfterAnExpiry(t *testing.T) {
	put := func(ttl time.Duration, cas int64) core.Command {
		return &core.PutPolicy{Policy: policy.Policy{Name: "p", CASRequired: true}, TTL: ttl, CAS: &cas}
	}
	for name, c := range map[string]struct {
		before, mistake core.Command
		verdict         string
	}{
		"the mistake has expired":    {put(0, -1), put(time.Minute, 1), "returns"},
		"the mistake has not":        {put(0, -1), put(24*time.Hour, 1), "returns"},
		"the old policy has expired": {put(time.Minute, -1), &core.DeletePolicy{Name: "p"}, "expired"},
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewCurrentFixture(t)
			b.MustApply(c.before)
			l := afterMistake(b, c.mistake)
			b.At = b.At.Add(time.Hour)
			b.MustApply(&core.Tick{})
			l.wantUndo("p: " + c.verdict)
			if p, exists := b.M.Rules.Policy("p"); exists != (c.verdict == "returns") || p.Expiration != 0 {
				t.Errorf("got %+v and exists = %v after the verdict %s", p, exists, c.verdict)
			}
		})
	}
}

func changeVersions(b *fsmtest.Fixture, name string, a kv.Action, numbers ...uint64) core.Command {
	return &kvstore.ChangeSecretVersions{Caller: b.As(b.Root), Path: fsmtest.SecretAt(name), Action: a, Versions: numbers}
}

func secretRows(b *fsmtest.Fixture) []kv.Row {
	return slices.Collect(kvstore.Of(b.M).Table(fsmtest.SecretAt("").UUID).Rows)
}

func writeSecrets(b *fsmtest.Fixture, size int, names ...string) {
	for _, name := range names {
		c := b.WriteSecret(name)
		c.Sealed = fmt.Append(make([]byte, size), b.M.Index())
		b.At = b.At.Add(time.Second)
		b.MustApply(c)
	}
}

func TestUndoOfAFolderJudgesEachSecret(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t).MountKV()
	writeSecrets(b, 1, "a/back", "a/destroyed", "a/erased", "a/sub/x", "a/taken")
	l := afterMistake(b, b.DeleteSecrets("a/"))
	early := l.steps()[0]
	writeSecrets(b, 1, "a/taken", "a/sub/y")
	b.WantStale(early)
	b.MustApply(b.DeleteSecrets("a/sub/"))
	b.MustApply(changeVersions(b, "a/destroyed", kv.Destroy, 1))
	b.MustApply(&kvstore.DeleteSecret{Caller: b.As(b.Root), Path: fsmtest.SecretAt("a/erased")})
	l.wantUndo("secret/a/back: returns", "secret/a/destroyed version 1: ended", "secret/a/destroyed: returns",
		"secret/a/erased: ended", "secret/a/sub/x: ended", "secret/a/taken: name_taken")
	b.WantSecrets("a/back", "a/destroyed", "a/taken")
}

func TestALaterErasureNamesThePlannedSecret(t *testing.T) {
	const name = "a/b/c/d/e/f"
	b := fsmtest.NewCurrentFixture(t).MountKV()
	writeSecrets(b, 1, name)
	planned := recovery.PlanUndo(afterMistake(b, b.DeleteSecrets("a/")).rw)[0].Names
	for selection, want := range map[string]bool{"": true, "a/b/": true, "a/b/c/d/e/": true, name: true, "a/b": false, "b/": false} {
		if got := slices.Contains(planned, recovery.EndedNames(b.M, b.DeleteSecrets(selection))[0]); got != want {
			t.Errorf("erasing %q puts the step off: got %t, want %t", selection, got, want)
		}
	}
}

func TestUndoOfVersions(t *testing.T) {
	for _, action := range []kv.Action{kv.Delete, kv.Destroy} {
		b := fsmtest.NewCurrentFixture(t).MountKV()
		writeSecrets(b, 1, "a", "a", "a")
		third := secretRows(b)[3]
		l := afterMistake(b, changeVersions(b, "a", action, 1, 2, 3))
		b.MustApply(changeVersions(b, "a", kv.Destroy, 2))
		writeSecrets(b, 1, slices.Repeat([]string{"a"}, kv.DefaultMaxVersions-2)...)
		l.wantUndo("secret/a version 1: ended", "secret/a version 2: ended", "secret/a version 3: returns")
		if got := secretRows(b)[2]; got != third {
			t.Errorf("action %d: got %q, want %q", action, got, third)
		}
	}
}

func TestLargeSecretsReturnAcrossInterruptions(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t).MountKV()
	writeSecrets(b, 1<<20, "a", "a", "a", "a", "a")
	want := secretRows(b)
	for _, mistake := range []core.Command{b.DeleteSecrets(""), &core.DisableMount{Path: "secret/"}} {
		l := afterMistake(b, mistake)
		for left := len(l.steps()); left > 0; left-- { // each new plan must continue the earlier one
			b.MustApply(l.steps()[0])
			if err := b.Clone().Check(); err != nil {
				t.Fatal(err)
			}
		}
		if got := secretRows(b); !slices.Equal(got, want) || len(l.steps()) > 0 {
			t.Errorf("%T: got %d rows and %d more steps, want the former %d rows", mistake, len(got), len(l.steps()), len(want))
		}
	}
}

func TestALargeObjectReturnsAtOnce(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t)
	mt, value := b.EnableLeaseMount("db/"), strings.Repeat("v", storage.MaxValue)
	b.MustApply(b.Transaction(mt, fsmtest.Put("kept/a", value), fsmtest.Put("kept/b", value), fsmtest.Put("kept/c", value)))
	before := b.M.MemoryUsed()
	l := afterMistake(b, b.Transaction(mt, core.Write{Kind: core.WriteDeletePrefix, Key: "kept/"}))
	b.MustApply(l.steps()[0])
	b.WantStorage(mt)
	l.wantUndo("db/a: returns", "db/b: returns", "db/c: returns")
	if got := b.M.MemoryUsed(); got != before {
		t.Errorf("got %d bytes, want %d", got, before)
	}
}

func TestAnAbandonedStageLeavesNothing(t *testing.T) {
	for name, abandon := range map[string]func(undoLab){
		"deadline": func(l undoLab) { l.At = l.At.Add(recovery.StageLifetime) },
		"restore":  func(l undoLab) { l.M = fsmtest.RestoreAt(l.T, l.M, l.Clone(), l.At); l.Index = l.M.Index() },
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewCurrentFixture(t)
			a := fsmtest.NewAuthority(b)
			b.MustApply(a.Issue(b.Root, "1"))
			l := afterMistake(b, &core.DisableMount{Path: a.Mount.Path})
			before, steps := b.M.MemoryUsed(), l.steps()
			b.MustApply(steps[0])
			b.SnapshotAndRestore()
			abandon(l)
			b.WantStale(steps[1])
			if got := b.M.MemoryUsed(); got != before {
				t.Errorf("got %d bytes (%v), want %d", got, b.M.MemoryByArea(), before)
			}
		})
	}
}

func TestAMountThatExceedsTheBudgetDoesNotFillIt(t *testing.T) {
	b := fsmtest.NewCurrentFixture(t).MountKV()
	writeSecrets(b, 2<<20, "a", "b")
	steps := afterMistake(b, &core.DisableMount{Path: "secret/"}).steps()
	b.MustApply(&core.DeriveMemoryBudget{Bytes: 3 << 20, Node: "a"})
	b.MustApply(steps[0])
	b.WantRefused(core.TooMany, "does not fit", steps[1])
	if got := b.M.MemoryByArea()["recoveries"]; got != 0 {
		t.Errorf("got %d staged bytes, want none", got)
	}
}

func TestALoginMethodReturnsWithItsLimits(t *testing.T) {
	b, mt := fsmtest.NewIdentityFixture(t)
	link := b.ExternalGroup(1, mt, "contractors")
	b.MustApply(link)
	b.SetGroupPolicies(link.Change.Group, "deny")
	_, amy := b.LogIn(mt, "amy", "contractors")
	_, bob := b.LogIn(mt, "bob", "contractors")
	_, eve := b.LogIn(mt, "eve", "contractors")
	b.MustApply(b.LeaseQuota("logins", quota.Selector{Mount: mt.Path}, 5, 0))
	l := afterMistake(b, &core.DisableMount{Path: mt.Path})

	// This write drops the key of the unlinked group from the entity.
	b.MustApply(&entity.PutGroup{Change: identity.GroupChange{ID: fsmtest.IDOf("team"), Create: true, Members: &[]identity.ID{bob}}})
	e, _ := b.M.Identities().Entity(eve)
	account, _ := e.Aliases.On(mt.Accessor)
	b.MustApply(&entity.DeleteEntityAlias{ID: account.ID})

	elsewhere := b.ExternalGroup(2, b.EnableAuthMount("other"), "contractors")
	elsewhere.Change.Group, elsewhere.Change.CreateGroup = link.Change.Group, false
	b.MustApply(elsewhere)
	l.wantUndo(mt.Path + ": name_taken")
	b.MustApply(&entity.DeleteGroupAlias{ID: elsewhere.Change.ID})
	l.wantUndo(mt.Path + ": returns")
	b.WantIdentityPolicies(amy, "deny")
	b.WantIdentityPolicies(bob, "deny")
	b.WantIdentityPolicies(eve)
	if q, _ := leases.QuotasOf(b.M).Get("logins"); q.Max != 5 {
		t.Errorf("got the quota %+v, want a maximum of 5", q)
	}
}

func TestUndoListsWhatItCannotBringBack(t *testing.T) {
	b, id := fsmtest.NewCurrentFixture(t), fsmtest.IDOf("team")
	b.MustApply(b.ExternalGroup(1, b.EnableAuthMount("up"), "team"))
	b.MustApply(&entity.PutGroup{Change: identity.GroupChange{ID: id, Name: new("team")}})
	afterMistake(b, &entity.DeleteGroupAlias{ID: fsmtest.NthID(1)}).wantUndo("team: unknown")
}
