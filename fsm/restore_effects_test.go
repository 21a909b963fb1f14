package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/failedlogin"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/lockout"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/token"
)

// restore makes past the state of the fixture, and returns the report. A preview must give the same
// effects.
func (b *fixture) restore(past *core.Machine, limit int) restore.RestoreReport {
	b.Helper()
	present := b.m.Freeze()
	previewed := restoreFrozen(b.T, past.Freeze())
	previewed.SetLayouts(sampleLayouts())
	past.SetLayouts(sampleLayouts())
	preview := previewed.MergeConfiguration(b.m)
	restore.DescribeRestore(previewed, &preview, present, b.at, limit)
	report := past.MergeClusterState(b.m)
	restore.DescribeRestore(past, &report, present, b.at, limit)
	if got, want := fmt.Sprint(preview.Returned, *preview.Effects), fmt.Sprint(report.Returned, *report.Effects); got != want {
		b.Errorf("the preview says %s, the restore %s", got, want)
	}
	b.m = past
	b.check()
	b.snapshotAndRestore()
	return report
}

func wantChanges(t *testing.T, report restore.RestoreReport, want ...string) {
	t.Helper()
	var got []string
	for _, c := range report.Effects.Changes {
		got = append(got, fmt.Sprint(c.Kind, " ", c.Effect, " ", strings.Join(c.Names, ",")))
	}
	if !slices.Equal(got, want) {
		t.Errorf("changes:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestRestoreKeepsProtections(t *testing.T) {
	for _, c := range []struct {
		version     uint32
		locks, keys string
		lockedOut   bool
		changes     []string
	}{
		{core.keptProtectionsVersion, "changed:new later:new lifted:old", "added:new rotated:new", true, []string{
			"lock kept changed,later", "lock returns lifted", "signing_key kept added,rotated", "signing_key omitted deleted",
		}},
		{core.keptProtectionsVersion - 1, "changed:old lifted:old", "deleted:old rotated:old", false, []string{
			"lock removed later", "lock returns lifted", "lock reverts changed",
			"signing_key removed added", "signing_key returns deleted", "signing_key reverts rotated",
		}},
	} {
		t.Run(fmt.Sprint("cluster version ", c.version), func(t *testing.T) {
			b := newFixture(t)
			b.mustApply(&core.SetClusterVersion{Version: c.version})
			lock := func(name, reason string) {
				b.mustApply(&core.PutLock{Lock: core.Lock{Name: name, Filter: `meta.team == "a"`, Reason: reason}})
			}
			key := func(name, value string) {
				b.mustApply(&core.PutSetting{Entry: setting.Entry{Key: setting.SigningKeyPrefix + name, Value: []byte(value)}})
			}
			amy := lockout.User{Mount: b.enableAuthMount("a").UUID, Alias: "amy"}
			lock("changed", "old")
			lock("lifted", "old")
			key("rotated", "old")
			key("deleted", "old")
			past := b.clone()
			lock("changed", "new")
			lock("later", "new")
			b.mustApply(&core.DeleteLock{Name: "lifted"})
			key("rotated", "new")
			key("added", "new")
			key("deleted", "")
			failedlogin.Of(b.m).failures.Fail(amy, lockout.Rule{}, b.m.Now(0))

			wantChanges(t, b.restore(past, 10), c.changes...)
			var locks, keys []string
			for _, l := range b.m.Tokens.Locks(b.at) {
				locks = append(locks, l.Name+":"+l.Reason)
			}
			for name, value := range b.m.Settings().Below(setting.SigningKeyPrefix) {
				keys = append(keys, name+":"+string(value))
			}
			got := fmt.Sprint(locks, keys, failedlogin.Of(b.m).failures.Has(amy))
			if want := fmt.Sprintf("[%s] [%s] %v", c.locks, c.keys, c.lockedOut); got != want {
				t.Errorf("locks, keys and lockout are %s, want %s", got, want)
			}
		})
	}
}

// TestRestoreLocksReturningDescendants checks that a kept lock of descendants covers the tokens of
// the snapshot, not those for which it was compiled.
func TestRestoreLocksReturningDescendants(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	team := b.createToken(b.root, func(r *token.Record) { r.Meta = map[string]string{"team": "a"} })
	b.createToken(team, nil)
	past := b.clone()
	b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: team}})
	b.mustApply(&core.PutLock{Lock: core.Lock{Name: "a", Filter: `meta.team == "a"`, Dialect: b.m.FilterDialect(), Descendants: true}})
	if got := b.restore(past, 10).Effects.Returned; len(got) != 2 || !got[0].Locked || !got[1].Locked {
		t.Errorf("returned %+v, want the team's token and its child, both locked", got)
	}
}

func TestRestorePrefersPresentLocksInAFullTable(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	b.mustApply(&core.PutLock{Lock: core.Lock{Name: "old", Filter: `role == "a"`}})
	past := b.clone()
	b.mustApply(&core.DeleteLock{Name: "old"})
	for i := range core.maxLocks {
		b.mustApply(&core.PutLock{Lock: core.Lock{Name: fmt.Sprint(i), Filter: `role == "a"`}})
	}
	changes := b.restore(past, 10).Effects.Changes
	if len(changes) != 2 || changes[0].Count != core.maxLocks || len(changes[0].Names) != core.maxChangeNames || changes[1].Effect != core.RestoreOmits {
		t.Errorf("changes: %v, want %d kept locks and one omitted", changes, core.maxLocks)
	}
}

func TestRestoreReportsWhatItReopens(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	putPolicy := func(name, text string) {
		b.mustApply(&core.PutPolicy{Caller: b.as(b.root), Policy: policy.Policy{Name: name, Text: text}})
	}
	putPolicy("deleted", "a")
	putPolicy("narrowed", "a")
	mt, disabled := b.enableAuthMount("a"), b.enableAuthMount("b")
	b.mustApply(b.transaction(mt, put("user/amy", "1"), put("user/bob", "1"), put("user/eve", "1")))
	b.mustApply(&core.PutSetting{Entry: setting.Entry{Key: "gateway/shop", Value: []byte("1")}})
	past := b.clone()
	b.mustApply(&core.DeletePolicy{Caller: b.as(b.root), Name: "deleted"})
	putPolicy("narrowed", "b")
	putPolicy("denies", "a")
	b.mustApply(b.transaction(mt, put("user/amy", "2"), put("crl/leaked", "1")))
	b.m.Mounts.SetStorage(mt.UUID, b.m.Mounts.Storage(mt.UUID).Delete("user/eve"))
	b.mustApply(&core.DisableMount{Caller: b.as(b.root), Path: disabled.Path})
	b.mustApply(&core.PutSetting{Entry: setting.Entry{Key: "gateway/shop"}})

	var got []string
	for _, c := range b.restore(past, 10).Effects.Changes {
		got = append(got, fmt.Sprint(c.Effect, " ", c.Names))
	}
	for _, want := range []string{
		"returns [deleted]", "reverts [narrowed]", "removed [denies]", "returns [auth/b/]", "returns [gateway/shop]",
		"reverts [auth/a/user/amy]", "returns [auth/a/user/eve]", "removed [auth/a/crl/leaked]",
	} {
		if !slices.Contains(got, want) {
			t.Errorf("%q is missing in %q", want, got)
		}
	}
	if strings.Contains(fmt.Sprint(got), "bob") {
		t.Errorf("an unchanged user is in %q", got)
	}
}

func TestRestoreListsTokens(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	named := func(parent token.Hash, name string, ttl time.Duration, uses uint32) token.Hash {
		return b.createToken(parent, func(r *token.Record) { r.DisplayName, r.TTL, r.NumUses = name, ttl, uses })
	}
	parent := named(b.root, "parent", time.Hour, 0)
	named(parent, "child", time.Hour, 0)
	named(parent, "child", time.Hour, 0)
	locked, expired, limited := named(b.root, "locked", time.Hour, 0), named(b.root, "expired", time.Minute, 0), named(b.root, "limited", time.Hour, 5)
	past := b.clone()
	for _, h := range []token.Hash{parent, locked, expired} {
		b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: h}})
	}
	b.m.Tokens.Forest.Token(b.m.Tokens.Forest.Find(limited)).Charge()
	b.mustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: `display_name == "locked"`}})
	named(b.root, "later", time.Hour, 0)
	b.at = b.at.Add(2 * time.Minute)

	report := b.restore(past, 3)
	var got []string
	for _, r := range slices.Concat(report.Effects.Returned, report.Effects.Extended) {
		got = append(got, fmt.Sprint(r.DisplayName, " ", r.Locked, " ", r.UsesLeft))
	}
	if want := []string{"parent false 0", "locked true 0", "child false 0", "limited false 5"}; !slices.Equal(got, want) {
		t.Errorf("listed %q, want %q", got, want)
	}
	if report.Tokens != 6 || report.Returned != 4 || report.Lost != 1 || report.Effects.ExtendedCount != 1 {
		t.Errorf("%+v, want 6 tokens, 4 returned, 1 lost, 1 extended", report)
	}
}
