package fsmtest

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// BudgetFixture has a login method, a secrets engine and an administrator's policy.
type BudgetFixture struct {
	*Fixture
	serial int
}

func NewBudgetFixture(t *testing.T, budget int64) *BudgetFixture {
	b := &BudgetFixture{Fixture: NewFixture(t)}
	b.UpgradeCluster()
	for _, path := range []string{"auth/users/", "db/"} {
		b.MustApply(&core.EnableMount{Caller: b.As(b.Root), Mount: mount.Mount{Path: path, Type: "t", UUID: path, Accessor: path}})
	}
	admin := policy.Policy{Name: "admin", Rules: []policy.Rule{{Glob: true, Capabilities: policy.Update | policy.Sudo}}}
	b.MustApply(&core.PutPolicy{Caller: b.As(b.Root), Policy: admin})
	b.MustApply(&core.DeriveMemoryBudget{Bytes: budget, Node: "a"})
	return b
}

// Name returns a new text of 24 bytes.
func (b *BudgetFixture) Name() string {
	b.serial++
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, b.serial)))[:token.AccessorLength]
}

// Child returns the creation of a child of the root token with metadata of its own, if size > 0.
func (b *BudgetFixture) Child(size int) *core.CreateToken {
	name := b.Name()
	rec := token.Record{
		Hash: sha256.Sum256([]byte(name)), Accessor: token.Accessor(name), Type: token.Service, Parent: b.Root,
		Path: "auth/token/create", TTL: time.Hour, Renewable: true, Policies: []string{policy.Default},
	}
	if size > 0 {
		rec.Meta = map[string]string{name: strings.Repeat("x", size)}
	}
	return &core.CreateToken{Caller: b.As(b.Root), Token: rec}
}

func (b *BudgetFixture) Transact(path string, writes ...core.Write) *core.Transact {
	return &core.Transact{Caller: b.As(b.Root), Mount: path, UUID: path, Writes: writes}
}

func (b *BudgetFixture) Login(policyName string) *core.Transact {
	c, rec := b.Transact("auth/users/"), b.Child(1000).Token
	rec.Parent, rec.Policies, rec.Login.Mount = token.Hash{}, []string{policyName}, c.UUID
	rec.Path = "auth/users/login/" + string(rec.Accessor)
	c.Caller.Token, c.Login = token.Hash{}, &core.Login{Token: rec}
	return c
}

func (b *BudgetFixture) WithKey(c core.Command) core.Command {
	once, err := core.NewOnce(sha256.Sum256([]byte(b.Name())), idempotency.Digest{1}, make([]byte, 100), c)
	if err != nil {
		b.Fatal(err)
	}
	return once
}

// NewCaller creates a token and returns it as a caller.
func (b *BudgetFixture) NewCaller() core.Caller {
	c := b.Child(0)
	b.ApplyEntry(c)
	return b.As(c.Token.Hash)
}

// Fill applies the commands of next until the budget refuses one.
func (b *BudgetFixture) Fill(next func() core.Command) {
	b.Helper()
	for range 100_000 {
		if r := b.ApplyEntry(next())[0]; r.OverBudget() {
			b.Check()
			return
		} else if r.Code != 0 || r.Stale {
			b.Fatalf("got %+v, want it applied or over the budget", r)
		}
	}
	b.Fatalf("no refusal at %d bytes", b.M.MemoryUsed())
}
