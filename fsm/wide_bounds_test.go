package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/customer"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/setting"
)

// commands returns command(0) to command(n-1).
func commands(n int, command func(i int) core.Command) (all []core.Command) {
	for i := range n {
		all = append(all, command(i))
	}
	return all
}

func newGroup(n int, change identity.GroupChange) core.Command {
	change.ID, change.Create = fsmtest.NthID(n), true
	return &entity.PutGroup{Change: change}
}

// wideCases has commands of which a cluster below core.WideBoundsVersion accepts only the first ones.
var wideCases = []struct {
	name     string
	accepted int
	make     func(b *fsmtest.Fixture) []core.Command
}{
	{"a group inside 3,000 groups", 256, func(b *fsmtest.Fixture) []core.Command {
		b.MustApply(newGroup(-1, identity.GroupChange{}))
		return commands(3000, func(i int) core.Command {
			return newGroup(i, identity.GroupChange{Subgroups: &[]identity.ID{fsmtest.NthID(-1)}})
		})
	}},
	{"3,000 subgroups", 0, func(b *fsmtest.Fixture) []core.Command {
		b.MustApplyAll(commands(3000, func(i int) core.Command { return newGroup(i, identity.GroupChange{}) }))
		return []core.Command{newGroup(-1, identity.GroupChange{Subgroups: new(fsmtest.FirstIDs(3000))})}
	}},
	{"17,000 members", 0, func(b *fsmtest.Fixture) []core.Command {
		b.MustApplyAll(commands(17_000, func(i int) core.Command { return b.NewEntity(i) }))
		return []core.Command{newGroup(-1, identity.GroupChange{Members: new(fsmtest.FirstIDs(17_000))})}
	}},
	{"2,000 policies of a group", 0, func(*fsmtest.Fixture) []core.Command {
		return []core.Command{newGroup(0, identity.GroupChange{Policies: new(fsmtest.Numbered("p", 2000))})}
	}},
	{"the deletion of 20,000 entities", 0, func(*fsmtest.Fixture) []core.Command {
		return []core.Command{&entity.DeleteEntities{IDs: fsmtest.FirstIDs(20_000)}}
	}},
	{"100 aliases", 64, func(b *fsmtest.Fixture) []core.Command {
		b.MustApply(b.NewEntity(-1))
		return commands(100, func(i int) core.Command {
			c := b.NewAlias(i, fsmtest.NthID(-1), b.EnableAuthMount(fmt.Sprint("m", i)), "amy")
			c.Caller = core.Caller{}
			return c
		})
	}},
	{"a login with 20,000 groups", 0, func(b *fsmtest.Fixture) []core.Command {
		return []core.Command{b.EntityLogin(b.EnableAuthMount("m"), "amy", fsmtest.Numbered("g", 20_000)...)}
	}},
	{"a login with a long claim", 0, func(b *fsmtest.Fixture) []core.Command {
		c := b.EntityLogin(b.EnableAuthMount("m"), "amy")
		c.Claim.Metadata = map[string]string{"teams": strings.Repeat("x", 5000)}
		return []core.Command{c}
	}},
	{"13,000 settings", 0, func(b *fsmtest.Fixture) []core.Command {
		all := commands(13_000, func(i int) core.Command {
			return &core.PutSetting{Entry: setting.Entry{Key: fmt.Sprint("oidc/role/", i), Value: []byte("{}")}}
		})
		room := 4096 - len(b.M.Settings().Names("")) // the switches are settings, too
		b.MustApplyAll(all[:room])
		return all[room:]
	}},
	{"a setting of 1 MiB", 0, func(*fsmtest.Fixture) []core.Command {
		return []core.Command{&core.PutSetting{Entry: setting.Entry{Key: "a", Value: make([]byte, 1<<20)}}}
	}},
	{"12,000 cubbyhole entries", 1024, func(b *fsmtest.Fixture) []core.Command {
		return commands(12_000, func(i int) core.Command {
			return &wrapping.WriteCubbyhole{Caller: b.As(b.Root), Path: fmt.Sprint(i), Value: []byte("v")}
		})
	}},
	{"5,000 leases in creation", 4096, func(b *fsmtest.Fixture) []core.Command {
		mt := b.EnableLeaseMount("lends/")
		return commands(5000, func(i int) core.Command {
			step, draft := b.Draft(mt, b.Root, fmt.Sprint("creds/", i), "")
			return &leases.BeginLease{Step: step, Draft: draft}
		})
	}},
	{"2,000 idempotency keys", 1000, func(b *fsmtest.Fixture) []core.Command {
		return commands(2000, func(i int) core.Command {
			c := b.Once(0, &core.UseToken{Caller: b.As(b.Root)})
			c.Key = idempotency.Key{byte(i), byte(i >> 8), 1}
			return c
		})
	}},
	{"a transaction of 5,000 writes", 0, func(b *fsmtest.Fixture) []core.Command {
		writes := slices.Repeat([]core.Write{fsmtest.Put("a", "v")}, 5000)
		return []core.Command{b.Transaction(b.EnableAuthMount("m"), writes...)}
	}},
	{"a transaction of 9 MiB", 0, func(b *fsmtest.Fixture) []core.Command {
		writes := slices.Repeat([]core.Write{fsmtest.Put("a", strings.Repeat("v", 1<<20))}, 9)
		return []core.Command{b.Transaction(b.EnableAuthMount("m"), writes...)}
	}},
	{"a certificate with 1,000 names", 0, func(b *fsmtest.Fixture) []core.Command {
		c := fsmtest.Authority{Fixture: b, Mount: b.EnableLeaseMount("pki/")}.Issue(b.Root, "a")
		d := &c.Added[0].Certificate
		d.Names, d.Bytes = fsmtest.Numbered(strings.Repeat("x", 36), 1000), make([]byte, 43_000)
		return []core.Command{c}
	}},
	{"300 enforcements", 256, func(b *fsmtest.Fixture) []core.Command {
		b.MustApply(b.PutMFAMethod("m"))
		return commands(300, func(i int) core.Command {
			name := fmt.Sprint("e", i)
			e := mfa.Enforcement{ID: name, Name: name, Methods: []string{"m"}, MountTypes: []string{"ldap"}}
			return &loginmfa.PutMFAEnforcement{Enforcement: e}
		})
	}},
	{"an enforcement for 2,000 entities", 0, func(b *fsmtest.Fixture) []core.Command {
		b.MustApply(b.PutMFAMethod("m"))
		e := mfa.Enforcement{ID: "e", Name: "e", Methods: []string{"m"}, Entities: fsmtest.Numbered("entity", 2000)}
		return []core.Command{&loginmfa.PutMFAEnforcement{Enforcement: e}}
	}},
	{"1,200 plans", 1000, func(b *fsmtest.Fixture) []core.Command {
		return commands(1200, func(i int) core.Command {
			return &customer.PutPlan{Caller: b.As(b.Root), Name: fmt.Sprint("plan-", i)}
		})
	}},
	{"300 notices", 32, func(b *fsmtest.Fixture) []core.Command {
		return commands(300, func(i int) core.Command {
			n := notice.Notice{Name: fmt.Sprint("n", i), Filter: `role == "a"`, Before: time.Hour, Receiver: []byte("sealed")}
			return &notice.PutNotice{Caller: b.As(b.Root), Notice: n}
		})
	}},
}

func TestBoundsWidenWithTheClusterVersion(t *testing.T) {
	for _, c := range wideCases {
		t.Run(c.name, func(t *testing.T) {
			b := fsmtest.NewFixture(t)
			b.MustApply(&core.SetClusterVersion{Version: core.WideBoundsVersion - 1})
			all := c.make(b)
			results := b.ApplyEntry(all[:c.accepted+1]...)
			if got := slices.IndexFunc(results, func(r core.Result) bool { return r.Code != 0 }); got != c.accepted {
				t.Fatalf("before the upgrade, the first refused command is %d (%+v), want %d", got, results[max(got, 0)], c.accepted)
			}
			b.UpgradeCluster()
			b.MustApplyAll(all[c.accepted:])
			b.SnapshotAndRestore()
		})
	}
}
