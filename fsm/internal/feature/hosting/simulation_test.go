package hosting_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/hosting"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/token"
)

// modelCall is a request in the naive model. Its plugin makes an account as soon as it has the request.
type modelCall struct {
	id       string
	epoch    uint64
	begun    token.Instant
	spoiled  bool // its lease must not be alive
	answered bool
	removed  bool // the revoker has removed its account
	unlisted bool // its intent has found the list full
}

// TestRandomCalls mixes calls with everything that can overtake them. At each step, every account has a lease or an
// intent, and exactly the leases that nothing has overtaken are alive. An intent may be only counted once its call
// cannot succeed. The first seeds start with a list that is almost full.
func TestRandomCalls(t *testing.T) {
	for seed := range uint64(30) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			f, random := newFixture(t), rand.New(rand.NewPCG(seed, 0))
			if seed < 3 {
				f.beginCalls("earlier", hosting.MaxIntents-1, true)
			}
			start := f.Clone()
			var calls []*modelCall
			spoil := func(running bool) {
				for _, c := range calls {
					c.spoiled = c.spoiled || !running || !c.answered
				}
			}
			for step := range 60 {
				if len(calls) == 0 || random.IntN(3) == 0 {
					c := &modelCall{id: fmt.Sprint("ldap/creds/r/", step), epoch: f.epoch, begun: f.At}
					f.MustApply(f.beginAs(c.id, c.id))
					calls = append(calls, c)
					checkCalls(t, f.M, calls)
					continue
				}
				switch c := calls[random.IntN(len(calls))]; random.IntN(14) {
				case 0:
					f.epoch = f.setOwner("b")
					spoil(true)
				case 1:
					f.MustApply(&core.RevokeToken{Target: core.Target{Token: f.caller}})
					f.caller = f.CreateToken(f.Root, nil)
					spoil(false)
				case 2:
					f.MustApply(&core.RevokePrefix{Prefix: "ldap/creds"})
					spoil(false)
				case 3:
					f.MustApply(end(c.id, hosting.CallLost))
					c.spoiled = true
				case 4:
					f.At = f.At.Add(time.Minute)
					f.MustApply(&core.Tick{})
					for _, c := range calls {
						c.spoiled = c.spoiled || !c.answered && f.At.Sub(c.begun) >= lease.IntentLife
					}
				case 5:
					f.SnapshotAndRestore()
				case 6:
					for _, id := range f.DueRevocations() {
						c := calls[slices.IndexFunc(calls, func(c *modelCall) bool { return c.id == id })]
						c.removed = c.answered
						f.FinishRevocation(id)
					}
				case 7: // a drain spoils no call
					f.MustApply(&hosting.DrainPlugins{Reopen: random.IntN(2) == 0})
				default:
					if lend := f.lend(c.id); !c.answered {
						lend.Epoch, c.answered = c.epoch, true
						f.MustApply(lend)
					}
				}
				checkCalls(t, f.M, calls)
			}
			restore.Merge(start, f.M, core.Way{})
			spoil(false)
			checkCalls(t, start, calls)
		})
	}
}

func checkCalls(t *testing.T, m *core.Machine, calls []*modelCall) {
	t.Helper()
	intents := map[string]bool{}
	for in := range hosting.IntentsOf(m).Unanswered(*hosting.OwnersOf(m), m.Meta.At.Add(lease.IntentLife)) {
		intents[in.ID] = true
	}
	var unlisted uint64
	for _, c := range calls {
		c.unlisted = c.unlisted || (c.spoiled && !c.answered && !intents[c.id])
		if c.unlisted {
			unlisted++
		}
		wantUses(t, m, ofOwner(c.id), token.Step{}, ldap.Path)
		if told := isToldOfUnlisted(m, c.id); told != c.unlisted {
			t.Fatalf("%+v: an incident learns of an unlisted intent: %v", *c, told)
		}
		row, stored := leases.Of(m).Table.Row(c.id)
		_, alive := leases.Of(m).Get(c.id, m.Meta.At)
		revocable := stored && row.Data != nil
		if intents[c.id] == (c.answered || c.unlisted) || revocable != (c.answered && !c.removed) || alive != (c.answered && !c.spoiled) {
			t.Fatalf("%+v: got intent=%v, revocable=%v, alive=%v", *c, intents[c.id], revocable, alive)
		}
	}
	if got := countUnlisted(m); got != unlisted {
		t.Fatalf("got %d unlisted intents, want %d", got, unlisted)
	}
}
