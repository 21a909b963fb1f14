package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/failedlogin"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// enableAuthMount enables a mount at auth/NAME/ and returns it.
func (b *fixture) enableAuthMount(name string) mount.Mount {
	b.Helper()
	b.next++
	mt := mount.Mount{Path: "auth/" + name + "/", Type: "userpass", Accessor: fmt.Sprintf("auth_userpass_%d", b.next), UUID: fmt.Sprintf("uuid-%d", b.next)}
	b.mustApply(&core.EnableMount{Caller: b.as(b.root), Mount: mt})
	return mt
}

// transaction returns a transaction without a caller at mt, at the current epoch.
func (b *fixture) transaction(mt mount.Mount, writes ...core.Write) *core.Transact {
	return &core.Transact{Caller: core.Caller{Epoch: b.m.Epoch()}, Mount: mt.Path, UUID: mt.UUID, Writes: writes}
}

func put(key, value string) core.Write {
	return core.Write{Kind: core.WritePut, Key: key, Value: []byte(value)}
}

// login returns a transaction that creates a token at auth/NAME/login/USER.
func (b *fixture) login(mt mount.Mount, user string) *core.Transact {
	c := b.transaction(mt)
	made := b.createCommand(token.Hash{}, func(r *token.Record) {
		r.Path, r.Login = mt.Path+"login/"+user, token.Login{Mount: mt.UUID, Entity: "e-" + user, Data: "d"}
	})
	c.Login = &core.Login{Token: made.Token, Alias: user}
	return c
}

func (b *fixture) wantStorage(mt mount.Mount, want ...string) {
	b.Helper()
	var got []string
	b.m.Mounts.Storage(mt.UUID).Walk("", func(key string, e storage.Entry) bool {
		got = append(got, key+"="+string(e.Value))
		return true
	})
	if strings.Join(got, " ") != strings.Join(want, " ") {
		b.Errorf("mount %s keeps %q, want %q", mt.Path, got, want)
	}
}

func TestTransactIsStaleAfterChange(t *testing.T) {
	b := newFixture(t)
	mt, other := b.enableAuthMount("a"), b.enableAuthMount("b")
	b.mustApply(b.transaction(mt, put("users/amy", "1"), put("users/bob", "1")))
	version := b.m.Mounts.Storage(mt.UUID).Find("users/amy").Version
	listed := core.Listing{Prefix: "users/", Sum: storage.SumNames([]string{"amy", "bob"})}
	before := b.transaction(mt, put("x", "y"))
	before.Reads = []core.Read{{Key: "users/amy", Version: version}, {Key: "users/eve"}}
	before.Listed = []core.Listing{listed}
	for name, change := range map[string]core.Command{
		"a value":   b.transaction(mt, put("users/amy", "1")),
		"a new key": b.transaction(mt, put("users/eve", "1")),
		"a name":    b.transaction(mt, put("users/zoe", "1")),
		"the mount": &core.TuneMount{Caller: b.as(b.root), Mount: mt},
		"its end":   &core.DisableMount{Caller: b.as(b.root), Path: mt.Path},
	} {
		t.Run(name, func(t *testing.T) {
			c := &fixture{T: t, m: b.clone(), at: b.at, index: b.index, root: b.root}
			c.mustApply(before) // caches the digest of the listing
			c.mustApply(change)
			c.wantStale(before)
			c.mustApply(c.transaction(other, put("k", "v"))) // other mounts are unaffected
		})
	}
}

func TestTransactDoesAllOrNothing(t *testing.T) {
	b := newFixture(t)
	mt := b.enableAuthMount("a")
	c := b.login(mt, "amy")
	c.Writes = []core.Write{put("uses", "4")}
	first := b.mustApply(c).Token
	b.wantStorage(mt, "uses=4")
	b.wantAlive(true, first.Hash)
	if first.Login.Entity != "e-amy" || first.Created != b.at || first.Deadline != b.at.Add(time.Hour) {
		t.Errorf("token %+v", first)
	}
	again := b.login(mt, "amy")
	again.Login.Token.Hash = first.Hash // the effect is refused, and with it the write
	again.Writes = []core.Write{put("uses", "3")}
	b.wantRefused(core.Invalid, "duplicate ID", again)
	b.wantStorage(mt, "uses=4")
	for text, c := range map[string]func(c *core.Transact){
		"has no parent":              func(c *core.Transact) { c.Login.Token.Parent = b.root },
		"names its mount":            func(c *core.Transact) { c.Login.Token.Login.Mount = "" },
		"source path below":          func(c *core.Transact) { c.Login.Token.Path = "auth/ab/login" },
		"root tokens may not":        func(c *core.Transact) { c.Login.Token.Policies = []string{"root"} },
		"has one effect":             func(c *core.Transact) { c.Renew = &core.Renewal{} },
		"has no empty segment":       func(c *core.Transact) { c.Writes = []core.Write{put("a//b", "")} },
		"at most 1048576 bytes":      func(c *core.Transact) { c.Writes = []core.Write{put("a", strings.Repeat("x", storage.MaxValue+1))} },
		"1 to 1024 bytes":            func(c *core.Transact) { c.Writes = []core.Write{put(strings.Repeat("x", 1025), "")} },
		"unknown kind 9":             func(c *core.Transact) { c.Writes = []core.Write{{Kind: 9, Key: "a"}} },
		"at most 4096 reads":         func(c *core.Transact) { c.Writes = make([]core.Write, 4097) },
		"writes at most 8388608":     func(c *core.Transact) { c.Writes = many(9, storage.MaxValue) },
		"a source path below":        func(c *core.Transact) { c.Login.Token.Path = "" },
		"only root tokens may live ": func(c *core.Transact) { c.Login.Token.TTL = 0 },
	} {
		one := b.login(mt, "bob")
		c(one)
		b.wantRefused(core.Invalid, text, one)
	}
	b.wantRefused(core.Invalid, "only a login", &core.CreateToken{Token: b.login(mt, "x").Login.Token})
}

func many(n, size int) []core.Write {
	ws := make([]core.Write, n)
	for i := range ws {
		ws[i] = put(fmt.Sprint("k", i), strings.Repeat("x", size))
	}
	return ws
}

func TestTransactFullMount(t *testing.T) {
	b := newFixture(t)
	mt := b.enableAuthMount("a")
	shared := bytes.Repeat([]byte("x"), storage.MaxValue) // shared to save memory
	var full storage.Store
	for i := range storage.MaxBytes/storage.MaxValue - 1 {
		full = full.Put(fmt.Sprintf("0/%d", i), storage.Entry{Value: shared, Version: 1})
	}
	b.m.Mounts.SetStorage(mt.UUID, full)
	b.wantRefused(core.Invalid, "is full", b.transaction(mt, put("x", string(shared))))
	b.mustApply(b.transaction(mt, put("x", "fits")))
	b.mustApply(b.transaction(mt, core.Write{Kind: core.WriteDeletePrefix, Key: "0/"}))
	b.mustApply(b.transaction(mt, put("room", "again")))

	b.upgradeCluster() // from now on, only the memory budget counts
	b.m.Mounts.SetStorage(mt.UUID, full)
	b.mustApply(b.transaction(mt, put("x", string(shared)), put("y", string(shared))))
}

// TestTransactOnce checks that only one of two conflicting transactions applies, even in one entry.
func TestTransactOnce(t *testing.T) {
	b := newFixture(t)
	mt := b.enableAuthMount("a")
	b.mustApply(b.transaction(mt, put("uses", "1")))
	read := core.Read{Key: "uses", Version: b.index}
	var both []core.Command
	for _, user := range []string{"amy", "bob"} {
		c := b.login(mt, user)
		c.Reads, c.Writes = []core.Read{read}, []core.Write{{Kind: core.WriteDelete, Key: "uses"}}
		both = append(both, c)
	}
	if rs := b.applyEntry(both...); rs[0].Token == nil || !rs[1].Stale || rs[1].Token != nil {
		t.Errorf("%+v, want the first done and the second stale", rs)
	}
}

// TestTransactChargesOnce checks that a use-limited caller is not charged for a stale transaction.
func TestTransactChargesOnce(t *testing.T) {
	b := newFixture(t)
	mt := b.enableAuthMount("a")
	limited := b.createToken(b.root, func(r *token.Record) { r.NumUses = 2 })
	c := b.transaction(mt, put("k", "v"))
	c.Caller, c.Reads = b.as(limited), []core.Read{{Key: "k", Version: 99}}
	b.wantStale(c)
	c.Reads = nil
	if r := b.mustApply(c); r.Caller == nil || r.Caller.UsesLeft != 1 {
		t.Errorf("caller %+v, want one use left", r.Caller)
	}
	b.mustApply(c)
	b.wantRefused(core.Forbidden, "permission denied", c)
}

func TestDisableMountRemovesItsState(t *testing.T) {
	b := newFixture(t)
	mt, other := b.enableAuthMount("ci"), b.enableAuthMount("cix")
	mine, theirs := b.mustApply(b.login(mt, "amy")).Token.Hash, b.mustApply(b.login(other, "amy")).Token.Hash
	child := b.createToken(mine, nil)
	orphan := b.createToken(mine, func(r *token.Record) { r.Parent = token.Hash{} })
	b.mustApply(b.transaction(mt, put("users/amy", "1")))
	b.mustApply(b.transaction(other, put("users/amy", "1")))
	b.mustApply(&failedlogin.RecordLoginFailure{Mount: mt.Path, UUID: mt.UUID, Alias: "bob"})
	late := b.login(mt, "eve")
	b.mustApply(&core.DisableMount{Caller: b.as(b.root), Path: mt.Path})
	b.wantAlive(false, mine, child)
	b.wantAlive(true, theirs, orphan)
	b.wantStorage(mt)
	b.wantStorage(other, "users/amy=1")
	if n := len(failedlogin.Of(b.m).Failures()); n != 0 {
		t.Errorf("%d users have failures, want none", n)
	}
	b.wantStale(late)
	b.mustApply(&core.DisableMount{Caller: b.as(b.root), Path: mt.Path}) // nothing there: no error
	b.wantRefused(core.Invalid, "cannot be disabled", &core.DisableMount{Caller: b.as(b.root), Path: "auth/token/"})
	b.enableAuthMount("ci")
	b.wantStale(late)
}

func TestMountTable(t *testing.T) {
	b := newFixture(t)
	mt := b.enableAuthMount("a/b")
	for path, text := range map[string]string{
		"auth/a/b/": "path is already in use at a/b/", "auth/a/": "in use at a/b/", "auth/a/b/c/": "in use at a/b/",
		"auth/": "segments", "auth/x": "slash at its end", "/auth/x/": "segments", "auth//x/": "segments",
		strings.Repeat("x", 600) + "/": "at most 512 bytes",
	} {
		b.wantRefused(core.Invalid, text, &core.EnableMount{Caller: b.as(b.root), Mount: mount.Mount{Path: path, Type: "t", UUID: "u" + path, Accessor: "a" + path}})
	}
	b.wantRefused(core.Invalid, "needs a type", &core.EnableMount{Caller: b.as(b.root), Mount: mount.Mount{Path: "auth/x/"}})
	b.wantRefused(core.Invalid, "of another mount", &core.EnableMount{Caller: b.as(b.root), Mount: mount.Mount{Path: "auth/x/", Type: "t", UUID: mt.UUID, Accessor: "a"}})

	token := b.mustApply(b.login(mt, "amy")).Token.Hash
	b.mustApply(b.transaction(mt, put("k", "v")))
	for text, c := range map[string]*core.MoveMount{
		"no matching mount": {From: "auth/none/", To: "auth/x/"}, "stays below auth/": {From: mt.Path, To: "x/"}, "segments": {From: mt.Path, To: "auth/x"},
	} {
		c.Caller = b.as(b.root)
		b.wantRefused(core.Invalid, text, c)
	}
	b.mustApply(&core.MoveMount{Caller: b.as(b.root), From: mt.Path, To: "auth/a/"})
	b.wantAlive(false, token)
	b.wantStorage(mt, "k=v")
	if at, ok := b.m.Mounts.Containing("auth/a/login/amy"); !ok || at.UUID != mt.UUID || at.Path != "auth/a/" {
		t.Errorf("auth/a/login/amy lies in %+v %v", at, ok)
	}
	if at, ok := b.m.Mounts.Containing("auth/ab/login"); ok {
		t.Errorf("auth/ab/login lies in %+v", at)
	}
	moved, _ := b.m.Mounts.Get("auth/a/")
	moved.Description = "x"
	b.mustApply(&core.TuneMount{Caller: b.as(b.root), Mount: moved})
	moved.UUID = "other"
	b.wantRefused(core.NotFound, "no mount at a/", &core.TuneMount{Caller: b.as(b.root), Mount: moved})
}

func TestLockOut(t *testing.T) {
	b := newFixture(t)
	mt := b.enableAuthMount("a")
	mt.Tuning.Lockout = mount.Lockout{Threshold: 2, Duration: time.Minute, Reset: 10 * time.Second}
	b.mustApply(&core.TuneMount{Caller: b.as(b.root), Mount: mt})
	fail := &failedlogin.RecordLoginFailure{Mount: mt.Path, UUID: mt.UUID, Alias: "amy"}
	b.mustApply(fail)
	b.mustApply(b.login(mt, "amy")) // resets the count
	b.mustApply(fail)
	b.at = b.at.Add(10 * time.Second) // counting starts anew
	b.mustApply(fail)
	b.mustApply(b.login(mt, "bob"))
	b.mustApply(fail)
	if got := failedlogin.Of(b.m).LockedUsers(&mt, b.at); len(got) != 1 || got[0] != "amy" {
		t.Errorf("locked %v, want amy", got)
	}
	b.wantRefused(core.Forbidden, "permission denied", b.login(mt, "amy"))
	b.mustApply(b.login(mt, "bob"))
	b.at = b.at.Add(59 * time.Second)
	b.wantRefused(core.Forbidden, "permission denied", fail) // does not count: the lock must end
	b.wantRefused(core.Forbidden, "permission denied", b.login(mt, "amy"))
	b.at = b.at.Add(time.Second)
	b.mustApply(b.login(mt, "amy"))
	b.mustApply(fail)
	b.mustApply(fail)
	b.wantRefused(core.Forbidden, "permission denied", b.login(mt, "amy"))
	b.mustApply(&failedlogin.UnlockUser{Caller: b.as(b.root), UUID: mt.UUID, Alias: "amy"})
	b.mustApply(b.login(mt, "amy"))
	b.wantRefused(core.Invalid, "1 to 512 bytes", &failedlogin.RecordLoginFailure{Mount: mt.Path, UUID: mt.UUID, Alias: ""})
	mt.Tuning.Lockout.Disabled = true
	b.mustApply(&core.TuneMount{Caller: b.as(b.root), Mount: mt})
	for range 5 {
		b.mustApply(fail)
	}
	b.mustApply(b.login(mt, "amy"))
}

func TestRenewalOfALogin(t *testing.T) {
	b := newFixture(t)
	mt := b.enableAuthMount("a")
	made := b.mustApply(b.login(mt, "amy")).Token
	b.at = b.at.Add(10 * time.Minute)
	c := b.transaction(mt)
	c.Caller = b.as(made.Hash)
	c.Renew = &core.Renewal{Target: core.Target{Token: made.Hash}, TTL: time.Hour, DefaultTTL: time.Hour, MaxTTL: 65 * time.Minute}
	if r := b.mustApply(c); r.Granted != 55*time.Minute {
		t.Errorf("granted %s, want 55m", r.Granted)
	}
	c.Renew.Period = 2 * time.Minute
	if r := b.mustApply(c); r.Granted != 2*time.Minute {
		t.Errorf("granted %s, want the period", r.Granted)
	}
	c.Renew.Target = core.Target{Token: token.Hash{0xee}}
	b.wantRefused(core.NotFound, "token not found", c)
}
