package request

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/limit"
)

// oneShare puts all callers into the same share.
type oneShare struct{ RateLimits }

func (oneShare) ShareOf(*Context) limit.Share { return limit.Share{} }

// lastUse is a caller that Pace does not look up.
var lastUse = token.Record{NumUses: 1}

func newCostlyRequest(turns *limit.SharedSlots, caller token.Record, data map[string]any) *Context {
	node := &Node{RateLimits: oneShare{}}
	node.Engines.Scheduler = &limit.Scheduler{Turns: turns}
	r := httptest.NewRequest("POST", "/", nil)
	return &Context{
		Ctx: r.Context(), Node: node, Namespace: namespace.RootNamespace(), Caller: caller, Input: Input{HTTP: r, Data: data},
	}
}

func TestCostlyRequestsTakeTurns(t *testing.T) {
	t.Parallel()
	stored, sent := map[string]string{}, map[string]any{}
	for i := range largeTokenKeys + 1 {
		stored[fmt.Sprint(i)], sent[fmt.Sprint(i)] = "", ""
	}
	turns := limit.NewSharedSlots(1, 1, 0, time.Minute)
	if _, err := turns.Acquire(t.Context(), "", limit.Share{}); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name   string
		caller token.Record
		data   map[string]any
		waits  bool
	}{
		{"small", token.Record{Meta: map[string]string{"a": "b"}}, map[string]any{"meta": map[string]any{"c": "d"}}, false},
		{"large caller", token.Record{Meta: stored}, nil, true},
		{"large by inheritance", token.Record{Inherited: &token.Inherited{Meta: stored}}, nil, true},
		{"long metadata", token.Record{Meta: map[string]string{"a": strings.Repeat("a", largeBytes+1)}}, nil, true},
		{"large limits", token.Record{Limits: token.PackedLimits(strings.Repeat("a", largeBytes+1))}, nil, true},
		{"long filter, which is never refused", token.Record{}, map[string]any{"filter": strings.Repeat(" ", longFilter+1)}, false},
		{"large child", token.Record{}, map[string]any{"meta": sent}, true},
	} {
		if _, err := newCostlyRequest(turns, c.caller, c.data).Pacer().AwaitCostlyTurn(nil); (err != nil) != c.waits {
			t.Errorf("%s: got the error %v while the slot is taken, want one: %t", c.name, err, c.waits)
		}
	}
	admin := newCostlyRequest(turns, token.Record{Meta: stored}, nil)
	admin.Auth.Decision.Sudo = true
	if _, err := admin.Pacer().AwaitCostlyTurn(nil); err != nil {
		t.Errorf("with sudo: %v", err)
	}
	admin.Pacer().EndTurn()
}

func TestRequestThatNeverEndsLosesItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := limit.NewSharedSlots(1, 1, 4, time.Minute)
		for range 2 {
			rq := newCostlyRequest(turns, lastUse, nil)
			if err := rq.Pacer().takeTurn(false); err != nil {
				t.Fatal(err)
			}
			defer rq.Pacer().EndTurn()
		}
	})
}

func TestPacedWorkRestsAndHasADeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rq := newCostlyRequest(limit.NewSharedSlots(1, 1, 4, time.Minute), lastUse, nil)
		defer rq.Pacer().EndTurn()
		var worked time.Duration
		err := rq.Pacer().Pace()
		for ; err == nil; err = rq.Pacer().Pace() {
			time.Sleep(time.Millisecond) // a step on the simulated clock
			worked += time.Millisecond
		}
		if want := maxPacedWork / (1 + limit.RestFactor); !errors.Is(err, errWorkTooLong) || (worked-want).Abs() > time.Second {
			t.Errorf("got %v after %v of work, want the deadline after %v", err, worked, want)
		}
	})
}
