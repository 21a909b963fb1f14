package core_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/failedlogin"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

func TestTransactIsStaleAfterChange(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt, other := b.EnableAuthMount("a"), b.EnableAuthMount("b")
	b.MustApply(b.Transaction(mt, fsmtest.Put("users/amy", "1"), fsmtest.Put("users/bob", "1")))
	version := b.M.Mounts.Storage(mt.UUID).Find("users/amy").Version
	listed := core.Listing{Prefix: "users/", Sum: storage.SumNames([]string{"amy", "bob"})}
	before := b.Transaction(mt, fsmtest.Put("x", "y"))
	before.Reads = []core.Read{{Key: "users/amy", Version: version}, {Key: "users/eve"}}
	before.Listed = []core.Listing{listed}
	for name, change := range map[string]core.Command{
		"a value":   b.Transaction(mt, fsmtest.Put("users/amy", "1")),
		"a new key": b.Transaction(mt, fsmtest.Put("users/eve", "1")),
		"a name":    b.Transaction(mt, fsmtest.Put("users/zoe", "1")),
		"the mount": &core.TuneMount{Caller: b.As(b.Root), Mount: mt},
		"its end":   &core.DisableMount{Caller: b.As(b.Root), Path: mt.Path},
	} {
		t.Run(name, func(t *testing.T) {
			c := &fsmtest.Fixture{T: t, M: b.Clone(), At: b.At, Index: b.Index, Root: b.Root}
			c.MustApply(before) // caches the digest of the listing
			c.MustApply(change)
			c.WantStale(before)
			c.MustApply(c.Transaction(other, fsmtest.Put("k", "v"))) // other mounts are unaffected
		})
	}
}

func TestTransactDoesAllOrNothing(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableAuthMount("a")
	c := b.Login(mt, "amy")
	c.Writes = []core.Write{fsmtest.Put("uses", "4")}
	first := b.MustApply(c).Token
	b.WantStorage(mt, "uses=4")
	b.WantAlive(true, first.Hash)
	if first.Login.Entity != "e-amy" || first.Created != b.At || first.Deadline != b.At.Add(time.Hour) {
		t.Errorf("token %+v", first)
	}
	again := b.Login(mt, "amy")
	again.Login.Token.Hash = first.Hash // the effect is refused, and with it the write
	again.Writes = []core.Write{fsmtest.Put("uses", "3")}
	b.WantRefused(core.Invalid, "duplicate ID", again)
	b.WantStorage(mt, "uses=4")
	for text, c := range map[string]func(c *core.Transact){
		"has no parent":        func(c *core.Transact) { c.Login.Token.Parent = b.Root },
		"names its mount":      func(c *core.Transact) { c.Login.Token.Login.Mount = "" },
		"source path below":    func(c *core.Transact) { c.Login.Token.Path = "auth/ab/login" },
		"root tokens may not":  func(c *core.Transact) { c.Login.Token.Policies = []string{"root"} },
		"has one effect":       func(c *core.Transact) { c.Renew = &core.Renewal{} },
		"has no empty segment": func(c *core.Transact) { c.Writes = []core.Write{fsmtest.Put("a//b", "")} },
		"at most 1048576 bytes": func(c *core.Transact) {
			c.Writes = []core.Write{fsmtest.Put("a", strings.Repeat("x", storage.MaxValue+1))}
		},
		"1 to 1024 bytes":            func(c *core.Transact) { c.Writes = []core.Write{fsmtest.Put(strings.Repeat("x", 1025), "")} },
		"unknown kind 9":             func(c *core.Transact) { c.Writes = []core.Write{{Kind: 9, Key: "a"}} },
		"at most 4096 reads":         func(c *core.Transact) { c.Writes = make([]core.Write, 4097) },
		"writes at most 8388608":     func(c *core.Transact) { c.Writes = many(9, storage.MaxValue) },
		"a source path below":        func(c *core.Transact) { c.Login.Token.Path = "" },
		"only root tokens may live ": func(c *core.Transact) { c.Login.Token.TTL = 0 },
	} {
		one := b.Login(mt, "bob")
		c(one)
		b.WantRefused(core.Invalid, text, one)
	}
	b.WantRefused(core.Invalid, "only a login", &core.CreateToken{Token: b.Login(mt, "x").Login.Token})
}

func many(n, size int) []core.Write {
	ws := make([]core.Write, n)
	for i := range ws {
		ws[i] = fsmtest.Put(fmt.Sprint("k", i), strings.Repeat("x", size))
	}
	return ws
}

func TestTransactFullMount(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableAuthMount("a")
	shared := bytes.Repeat([]byte("x"), storage.MaxValue) // shared to save memory
	var full storage.Store
	for i := range storage.MaxBytes/storage.MaxValue - 1 {
		full = full.Put(fmt.Sprintf("0/%d", i), storage.Entry{Value: shared, Version: 1})
	}
	b.M.Mounts.SetStorage(mt.UUID, full)
	b.WantRefused(core.Invalid, "is full", b.Transaction(mt, fsmtest.Put("x", string(shared))))
	b.MustApply(b.Transaction(mt, fsmtest.Put("x", "fits")))
	b.MustApply(b.Transaction(mt, core.Write{Kind: core.WriteDeletePrefix, Key: "0/"}))
	b.MustApply(b.Transaction(mt, fsmtest.Put("room", "again")))

	b.UpgradeCluster() // from now on, only the memory budget counts
	b.M.Mounts.SetStorage(mt.UUID, full)
	b.MustApply(b.Transaction(mt, fsmtest.Put("x", string(shared)), fsmtest.Put("y", string(shared))))
}

// TestTransactOnce checks that only one of two conflicting transactions applies, even in one entry.
func TestTransactOnce(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableAuthMount("a")
	b.MustApply(b.Transaction(mt, fsmtest.Put("uses", "1")))
	read := core.Read{Key: "uses", Version: b.Index}
	var both []core.Command
	for _, user := range []string{"amy", "bob"} {
		c := b.Login(mt, user)
		c.Reads, c.Writes = []core.Read{read}, []core.Write{{Kind: core.WriteDelete, Key: "uses"}}
		both = append(both, c)
	}
	if rs := b.ApplyEntry(both...); rs[0].Token == nil || !rs[1].Stale || rs[1].Token != nil {
		t.Errorf("%+v, want the first done and the second stale", rs)
	}
}

// TestTransactChargesOnce checks that a use-limited caller is not charged for a stale transaction.
func TestTransactChargesOnce(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableAuthMount("a")
	limited := b.CreateToken(b.Root, func(r *token.Record) { r.NumUses = 2 })
	c := b.Transaction(mt, fsmtest.Put("k", "v"))
	c.Caller, c.Reads = b.As(limited), []core.Read{{Key: "k", Version: 99}}
	b.WantStale(c)
	c.Reads = nil
	if r := b.MustApply(c); r.Caller == nil || r.Caller.UsesLeft != 1 {
		t.Errorf("caller %+v, want one use left", r.Caller)
	}
	b.MustApply(c)
	b.WantRefused(core.Forbidden, "permission denied", c)
}

func TestDisableMountRemovesItsState(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt, other := b.EnableAuthMount("ci"), b.EnableAuthMount("cix")
	mine, theirs := b.MustApply(b.Login(mt, "amy")).Token.Hash, b.MustApply(b.Login(other, "amy")).Token.Hash
	child := b.CreateToken(mine, nil)
	orphan := b.CreateToken(mine, func(r *token.Record) { r.Parent = token.Hash{} })
	b.MustApply(b.Transaction(mt, fsmtest.Put("users/amy", "1")))
	b.MustApply(b.Transaction(other, fsmtest.Put("users/amy", "1")))
	b.MustApply(&failedlogin.RecordLoginFailure{Mount: mt.Path, UUID: mt.UUID, Alias: "bob"})
	late := b.Login(mt, "eve")
	b.MustApply(&core.DisableMount{Caller: b.As(b.Root), Path: mt.Path})
	b.WantAlive(false, mine, child)
	b.WantAlive(true, theirs, orphan)
	b.WantStorage(mt)
	b.WantStorage(other, "users/amy=1")
	if n := len(failedlogin.Of(b.M).Failures()); n != 0 {
		t.Errorf("%d users have failures, want none", n)
	}
	b.WantStale(late)
	b.MustApply(&core.DisableMount{Caller: b.As(b.Root), Path: mt.Path}) // nothing there: no error
	b.WantRefused(core.Invalid, "cannot be disabled", &core.DisableMount{Caller: b.As(b.Root), Path: "auth/token/"})
	b.EnableAuthMount("ci")
	b.WantStale(late)
}

func TestMountTable(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableAuthMount("a/b")
	for path, text := range map[string]string{
		"auth/a/b/": "path is already in use at a/b/", "auth/a/": "in use at a/b/", "auth/a/b/c/": "in use at a/b/",
		"auth/": "segments", "auth/x": "slash at its end", "/auth/x/": "segments", "auth//x/": "segments",
		strings.Repeat("x", 600) + "/": "at most 512 bytes",
	} {
		b.WantRefused(core.Invalid, text, &core.EnableMount{Caller: b.As(b.Root), Mount: mount.Mount{Path: path, Type: "t", UUID: "u" + path, Accessor: "a" + path}})
	}
	b.WantRefused(core.Invalid, "needs a type", &core.EnableMount{Caller: b.As(b.Root), Mount: mount.Mount{Path: "auth/x/"}})
	b.WantRefused(core.Invalid, "of another mount", &core.EnableMount{Caller: b.As(b.Root), Mount: mount.Mount{Path: "auth/x/", Type: "t", UUID: mt.UUID, Accessor: "a"}})

	token := b.MustApply(b.Login(mt, "amy")).Token.Hash
	b.MustApply(b.Transaction(mt, fsmtest.Put("k", "v")))
	for text, c := range map[string]*core.MoveMount{
		"no matching mount": {From: "auth/none/", To: "auth/x/"}, "stays below auth/": {From: mt.Path, To: "x/"}, "segments": {From: mt.Path, To: "auth/x"},
	} {
		c.Caller = b.As(b.Root)
		b.WantRefused(core.Invalid, text, c)
	}
	b.MustApply(&core.MoveMount{Caller: b.As(b.Root), From: mt.Path, To: "auth/a/"})
	b.WantAlive(false, token)
	b.WantStorage(mt, "k=v")
	if at, ok := b.M.Mounts.Containing("auth/a/login/amy"); !ok || at.UUID != mt.UUID || at.Path != "auth/a/" {
		t.Errorf("auth/a/login/amy lies in %+v %v", at, ok)
	}
	if at, ok := b.M.Mounts.Containing("auth/ab/login"); ok {
		t.Errorf("auth/ab/login lies in %+v", at)
	}
	moved, _ := b.M.Mounts.Get("auth/a/")
	moved.Description = "x"
	b.MustApply(&core.TuneMount{Caller: b.As(b.Root), Mount: moved})
	moved.UUID = "other"
	b.WantRefused(core.NotFound, "no mount at a/", &core.TuneMount{Caller: b.As(b.Root), Mount: moved})
}

func TestRenewalOfALogin(t *testing.T) {
	b := fsmtest.NewFixture(t)
	mt := b.EnableAuthMount("a")
	made := b.MustApply(b.Login(mt, "amy")).Token
	b.At = b.At.Add(10 * time.Minute)
	c := b.Transaction(mt)
	c.Caller = b.As(made.Hash)
	c.Renew = &core.Renewal{Target: core.Target{Token: made.Hash}, TTL: time.Hour, DefaultTTL: time.Hour, MaxTTL: 65 * time.Minute}
	if r := b.MustApply(c); r.Granted != 55*time.Minute {
		t.Errorf("granted %s, want 55m", r.Granted)
	}
	c.Renew.Period = 2 * time.Minute
	if r := b.MustApply(c); r.Granted != 2*time.Minute {
		t.Errorf("granted %s, want the period", r.Granted)
	}
	c.Renew.Target = core.Target{Token: token.Hash{0xee}}
	b.WantRefused(core.NotFound, "token not found", c)
}
