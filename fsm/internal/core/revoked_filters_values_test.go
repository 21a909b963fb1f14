package core_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// revokeIn revokes by a filter in a namespace, and returns RevocationReport.FiltersMerged.
func revokeIn(b *fsmtest.Fixture, home namespace.ID, text string) (merged bool) {
	b.Helper()
	var c core.Command = b.RevokeByFilter(filter.Confine(home, text))
	if home != namespace.Root {
		c = b.InNamespace(home, c)
	}
	r := b.ApplyEntry(c)[0]
	report, err := r.RevocationReport()
	if r.Code != 0 || err != nil {
		b.Fatalf("%s: code %d %s, %v; want it applied", text, r.Code, r.Message, err)
	}
	return report.FiltersMerged
}

func batchOfUser(b *fsmtest.Fixture, home namespace.ID, user string) *core.BatchToken {
	batch := batchOfTeam(b, "a")
	batch.Path, batch.Meta["user"] = home.Key(batch.Path), user
	return batch
}

func TestRevocationsByValueEndNoOtherBatchToken(t *testing.T) {
	for _, home := range []namespace.ID{namespace.Root, fsmtest.NamespaceID(1)} {
		b := fsmtest.NewFixture(t)
		b.UpgradeCluster()
		b.MustApply(fsmtest.NewNamespace(1))
		first, innocent := batchOfUser(b, home, "u0"), batchOfUser(b, home, "innocent")
		for i := range core.MaxRevokedFilterCost / 16 { // a search counts 17 times, so one list would overflow
			if revokeIn(b, home, fmt.Sprintf(`meta.team == "a" and meta.user == "u%d" and path contains "ci"`, i)) {
				t.Fatalf("revocation %d in %s has merged filters", i, home)
			}
		}
		for range 2 {
			b.Check()
			wantBatchAlive(b, false, first)
			wantBatchAlive(b, true, innocent)
			b.SnapshotAndRestore()
		}
		revokeIn(b, home, `role contains "x"`)
		b.MustApply(&core.DeleteNamespace{ID: fsmtest.NamespaceID(1)})
		for range 20 {
			b.MustApply(&core.Tick{})
		}
	}
}

func TestOverflowOfRevokedFiltersIsReported(t *testing.T) {
	const searches, fitting = 60, core.MaxRevokedFilterCost / 1100
	team := fsmtest.NamespaceID(1)
	for _, tt := range []struct {
		name, required string
		sparesOthers   bool
	}{
		{"the list of a value", `meta.user == "amy"`, true},
		{"the list of a team", `meta.user != "eve"`, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			b := fsmtest.NewFixture(t)
			b.UpgradeCluster()
			b.MustApply(fsmtest.NewNamespace(1))
			amy, bob, ofRoot := batchOfUser(b, team, "amy"), batchOfUser(b, team, "bob"), batchOfUser(b, namespace.Root, "amy")
			costly := tt.required + " and (" + strings.Repeat(`role contains "x" or `, searches) + `role == "%d")`
			n := 0
			for ; n < 2*fitting && !revokeIn(b, team, fmt.Sprintf(costly, n)); n++ {
				wantBatchAlive(b, true, amy, bob)
			}
			if n < fitting || n == 2*fitting {
				t.Errorf("got %d revocations without a report of the overflow, want about %d", n, fitting)
			}
			wantBatchAlive(b, false, amy)
			wantBatchAlive(b, tt.sparesOthers, bob)
			wantBatchAlive(b, true, ofRoot)
		})
	}
}

func TestRevocationByValueUsesTheListOfTheTeamWhenMemoryIsFull(t *testing.T) {
	b := fsmtest.NewBudgetFixture(t, 1<<20)
	amy, bob := batchOfUser(b.Fixture, namespace.Root, "amy"), batchOfUser(b.Fixture, namespace.Root, "bob")
	b.Fill(func() core.Command { return b.Child(4000) })
	revokeIn(b.Fixture, namespace.Root, `meta.user == "amy"`)
	if rows := b.M.RevokedFilterRows(); len(rows) != 1 || rows[0].Holder.Value != "" {
		t.Errorf("got the entries %+v, want one without a value", rows)
	}
	wantBatchAlive(b.Fixture, false, amy)
	wantBatchAlive(b.Fixture, true, bob)
}

func TestRevocationByValueMayHaveStoppedABatchToken(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	revokeIn(b, namespace.Root, `meta.user == "amy"`)
	for range 2 {
		if at := b.M.Meta.At; !b.M.MayHaveStoppedBatchToken("own", "", at) || b.M.MayHaveStoppedBatchToken("own", "", at+1) {
			t.Error("want true at the time of the revocation, and false after it")
		}
		b.SnapshotAndRestore()
	}
}

func TestRestoreToAMomentKeepsAllListsOfAnOwner(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	var batches []*core.BatchToken
	for n := range 3 {
		b.MustApply(b.NewEntity(n))
		batch := batchOfTeam(b, "a")
		batch.Login.Entity = fsmtest.NthID(n).String()
		batches = append(batches, batch)
	}
	b.MustApply(&entity.MergeEntities{Merge: identity.Merge{To: fsmtest.NthID(0), From: []identity.ID{fsmtest.NthID(1)}}})
	rw := b.MarkMoment(restore.RewindConfig{})
	b.MustApply(b.RevokeByFilter(fmt.Sprintf("owner == %q", fsmtest.NthID(0))))
	b.Rewind(rw)
	wantBatchAlive(b, false, batches[:2]...)
	wantBatchAlive(b, true, batches[2])
}

func TestListsOfValuesAgreeWithAllFilters(t *testing.T) {
	texts := []string{"amy", "Amy", "AMY", "ärger", "Ärger", "İ", "i", "\u212a", "k", "a\xff", "a\ufffd", ""}
	keys := []string{"user", "User", "username"}
	homes := []namespace.ID{namespace.Root, namespace.Root, fsmtest.NamespaceID(1), fsmtest.NamespaceID(2)}
	ended, keyed := 0, 0
	for seed := range uint64(150) {
		r := rand.New(rand.NewPCG(seed, 0))
		pick := func(from []string) string { return from[r.IntN(len(from))] }
		b := fsmtest.NewFixture(t)
		b.UpgradeCluster()
		b.MustApplyAll([]core.Command{fsmtest.NewNamespace(1), fsmtest.NewNamespace(2)})
		var ids, accessors []string
		for n, name := range []string{"amy", "bob", "eve"} {
			c := b.NewEntity(n)
			c.Change.Name = &name
			b.MustApply(c)
			ids = append(ids, c.Change.ID.String())
		}
		b.MustApply(&entity.MergeEntities{Merge: identity.Merge{To: fsmtest.NthID(0), From: []identity.ID{fsmtest.NthID(1)}}})
		parent := b.Root
		for range 4 {
			parent = b.CreateToken(parent, nil)
			accessors = append(accessors, string(fsmtest.MustLookup(b, parent).Accessor))
		}

		var batches []*core.BatchToken
		for range 60 {
			batch := batchOfTeam(b, "a")
			batch.Path = homes[r.IntN(len(homes))].Key("auth/up/login/" + pick(texts))
			batch.DisplayName, batch.Role, batch.Meta[pick(keys)] = pick(texts), pick(texts), pick(texts)
			batch.Login = token.Login{Mount: pick([]string{"", "up"}), Entity: pick(append(ids, "")), Creators: pick(append(ids, ""))}
			batch.Parent = token.Accessor(pick(append(accessors, "")))
			batches = append(batches, batch)
		}

		condition := func() string {
			field, value := pick([]string{"display_name", "role", "meta." + pick(keys), "meta." + pick(keys)}), pick(texts)
			switch r.IntN(8) {
			case 0:
				field, value = "path", "auth/up/login/"+value
			case 1:
				field, value = pick([]string{"owner", "entity"}), pick(append(ids, "amy", "AMY", "eve", strings.ToUpper(ids[0])))
			case 2, 3:
				field, value = pick([]string{"parent", "ancestor", "ancestor"}), pick(accessors)
			}
			return fmt.Sprintf(pick([]string{"%s == %q", "%s == %q", "%s == %q", "not (%s != %q)", "%s != %q"}), field, value)
		}
		for range 4 {
			text := condition()
			if r.IntN(2) == 0 {
				text += pick([]string{" and ", " and ", " or "}) + condition()
			}
			if r.IntN(4) == 0 {
				text = pick([]string{`namespace == "team1"`, `within == "root"`}) + " and (" + text + ")"
			}
			if _, err := filter.Current.Parse(text); err == nil {
				revokeIn(b, homes[r.IntN(len(homes))], `type == "batch" and (`+text+")") // the parents stay
			}
		}
		if seed%2 == 0 {
			b.SnapshotAndRestore()
		}
		if slices.ContainsFunc(b.M.RevokedFilterRows(), func(r core.RevokedFilter) bool { return r.Holder.Value != "" }) {
			keyed++
		}

		var dead []*core.BatchToken
		for _, batch := range batches {
			want := !b.M.MatchesAnyRevokedFilter(batch, b.At)
			if got := b.M.BatchAlive(batch, b.At); got != want {
				t.Fatalf("seed %d: %+v is alive: got %v, want %v", seed, batch, got, want)
			} else if !got {
				dead = append(dead, batch)
			}
		}
		ended += len(dead)
		for _, i := range r.Perm(3)[:2] {
			b.MustApply(&core.RevokeOrphan{Caller: b.As(b.Root), Target: core.Target{Accessor: token.Accessor(accessors[i])}})
			wantBatchAlive(b, false, dead...)
		}
	}
	if ended < 500 || keyed < 100 {
		t.Errorf("got %d ended tokens and %d runs with a list of a value, want at least 500 and 100", ended, keyed)
	}
}
