package fsm

import (
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/mfa"
)

func TestPruningSparesEntitiesThatMatter(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	ci, ids := b.enableAuthMount("ci"), map[string]identity.ID{}
	for _, user := range []string{"unused", "has a token", "disabled", "named", "in a group", "locked", "enrolled", "enforced", "returns"} {
		login := b.entityLogin(ci, user)
		login.Transact.Login.Token.TTL = 100 * time.Hour
		if h := b.mustApply(login).Token.Hash; user != "has a token" {
			b.mustApply(&core.RevokeToken{Target: core.Target{Token: h}})
		}
		ids[user] = login.Claim.Entity
	}
	b.setDisabled(ids["disabled"], true)
	b.mustApply(&entity.PutEntity{Change: identity.EntityChange{ID: ids["named"], Name: new("amy")}})
	b.mustApply(&entity.PutGroup{Change: identity.GroupChange{ID: idOf("g"), Create: true, Members: &[]identity.ID{ids["in a group"]}}})
	b.mustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: entity.OwnerFilter(ids["locked"]), Dialect: filter.Current}})
	b.mustApply(b.putMFAMethod("m"))
	b.mustApply(b.addMFASecret(ids["enrolled"].String(), "s"))
	b.mustApply(&loginmfa.PutMFAEnforcement{Enforcement: mfa.Enforcement{ID: "e", Name: "e", Methods: []string{"m"}, Entities: []string{ids["enforced"].String()}}})
	b.at = b.at.Add(3 * time.Hour)
	before := b.at.Add(-entity.MinUnusedTime)

	if got := entity.UnusedEntities(b.m.Freeze(), before, b.at, "auth_other"); len(got) > 0 {
		t.Errorf("got %d entities at another mount, want none", len(got))
	}
	candidates := entity.UnusedEntities(b.m.Freeze(), before, b.at, ci.Accessor)
	if !slices.Contains(candidates, ids["returns"]) {
		t.Fatal("the user who logs in after the scan is no candidate")
	}
	b.logIn(ci, "returns")
	if r := b.mustApply(&entity.PruneEntities{IDs: candidates, Before: before, Pruned: 10}); r.Count != 11 {
		t.Errorf("got the count %d, want 11", r.Count)
	}
	for user, id := range ids {
		if _, got := b.m.Identities().Entity(id); got != (user != "unused") {
			t.Errorf("%s: got stored %v", user, got)
		}
	}
	b.wantRefused(core.Invalid, "at most", &entity.PruneEntities{IDs: firstIDs(identity.MaxBatch + 1)})
}
