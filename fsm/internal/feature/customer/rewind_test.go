package customer_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/customer"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
)

func TestRewindKeepsARevivedKeyInItsCustomer(t *testing.T) {
	b := fsmtest.NewCustomerFixture(t)
	key := b.CreatePlainKey(b.Root, nil)
	rw := b.MarkMoment(restore.RewindConfig{Undo: []string{"mistake"}})
	b.MustApply(joinCommand(key, "acme"))
	b.MustApply(b.ForRequest("mistake", &core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: key.Hash}}))
	b.M.Tokens.Forest.Reclaim(100)
	b.Rewind(rw)
	if rec, alive := b.M.Lookup(key.Hash, b.At); !alive || rec.Budget == 0 || rec.Meta["customer"] != "acme" {
		t.Errorf("got alive %v, the budget %s and the metadata %v, want a key of acme", alive, rec.Budget, rec.Meta)
	}
}

func TestRewindKeepsTheDeletionOfACustomer(t *testing.T) {
	b := fsmtest.NewCustomerFixture(t)
	gone, stays := createKey(b, "gone"), createKey(b, "stays")
	rw := b.MarkMoment(restore.RewindConfig{Before: "mistake"})
	b.MustApply(b.ForRequest("mistake", b.RevokeByFilter(`role == "keys"`)))
	b.MustApply(&core.Tick{})
	b.MustApply(&customer.DeleteCustomer{ID: budget.CustomerID("gone"), Name: "gone"})
	b.Rewind(rw)
	b.WantAlive(false, gone)
	b.WantAlive(true, stays)
	if _, exists := b.M.TokenBudgets().Account(budget.CustomerID("gone"), b.At); exists {
		t.Error("the customer has returned")
	}
}
