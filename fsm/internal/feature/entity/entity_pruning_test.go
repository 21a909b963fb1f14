package entity_test

import (
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/namespace"
)

func TestPruningSparesEntitiesThatMatter(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	ci, ids := b.EnableAuthMount("ci"), map[string]identity.ID{}
	for _, user := range []string{"unused", "has a token", "disabled", "named", "in a group", "locked", "enrolled", "enforced", "returns"} {
		login := b.EntityLogin(ci, user)
		login.Transact.Login.Token.TTL = 100 * time.Hour
		if h := b.MustApply(login).Token.Hash; user != "has a token" {
			b.MustApply(&core.RevokeToken{Target: core.Target{Token: h}})
		}
		ids[user] = login.Claim.Entity
	}
	b.SetDisabled(ids["disabled"], true)
	b.MustApply(&entity.PutEntity{Change: identity.EntityChange{ID: ids["named"], Name: new("amy")}})
	b.MustApply(&entity.PutGroup{Change: identity.GroupChange{ID: fsmtest.IDOf("g"), Create: true, Members: &[]identity.ID{ids["in a group"]}}})
	b.MustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: entity.OwnerFilter(ids["locked"]), Dialect: filter.Current}})
	b.MustApply(b.PutMFAMethod("m"))
	b.MustApply(b.AddMFASecret(ids["enrolled"].String(), "s"))
	b.MustApply(&loginmfa.PutMFAEnforcement{Enforcement: mfa.Enforcement{ID: "e", Name: "e", Methods: []string{"m"}, Entities: []string{ids["enforced"].String()}}})
	b.At = b.At.Add(3 * time.Hour)
	before := b.At.Add(-entity.MinUnusedTime)

	if got := entity.UnusedEntities(b.M.Freeze(), namespace.Root, before, b.At, "auth_other"); len(got) > 0 {
		t.Errorf("got %d entities at another mount, want none", len(got))
	}
	candidates := entity.UnusedEntities(b.M.Freeze(), namespace.Root, before, b.At, ci.Accessor)
	if !slices.Contains(candidates, ids["returns"]) {
		t.Fatal("the user who logs in after the scan is no candidate")
	}
	b.LogIn(ci, "returns")
	if r := b.MustApply(&entity.PruneEntities{IDs: candidates, Before: before, Pruned: 10}); r.Count != 11 {
		t.Errorf("got the count %d, want 11", r.Count)
	}
	for user, id := range ids {
		if _, got := b.M.Identities().Entity(id); got != (user != "unused") {
			t.Errorf("%s: got stored %v", user, got)
		}
	}
	b.WantRefused(core.Invalid, "at most", &entity.PruneEntities{IDs: fsmtest.FirstIDs(identity.MaxBatch + 1)})
}
