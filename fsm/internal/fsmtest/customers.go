package fsmtest

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/customer"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// NewCustomerFixture has the plans free and pro, and the role keys with the former.
func NewCustomerFixture(t *testing.T) *Fixture {
	b := NewFixture(t)
	b.UpgradeCluster()
	b.MustApply(&customer.PutPlan{Name: "free", Requests: new(uint64(5))})
	b.MustApply(&customer.PutPlan{Name: "pro"})
	b.MustApply(&core.PutRole{Role: role.Role{Name: "keys", KeyPlan: "free"}})
	return b
}

func (b *Fixture) Spend(key token.Hash, cost uint64) {
	b.Helper()
	b.MustApply(&core.SpendBudget{Caller: b.As(key), Cost: cost})
}

// NextMonth moves the time to the start of the next month, and returns the month that has ended.
func (b *Fixture) NextMonth() budget.Month {
	ended := budget.MonthOf(b.At.Time())
	b.At = ended.End()
	return ended
}

// CreatePlainKey creates a token that belongs to no customer.
func (b *Fixture) CreatePlainKey(creator token.Hash, meta map[string]string, limits ...budget.Limits) *token.Record {
	b.Helper()
	c := b.CreateCommand(creator, func(rec *token.Record) {
		rec.Policies, rec.Meta, rec.TTL = []string{"default"}, meta, 5*365*24*time.Hour
	})
	c.Budgets = limits
	return b.MustApply(c).Token
}
