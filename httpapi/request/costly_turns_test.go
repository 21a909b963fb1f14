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

func newCostlyRequest(caller token.Record, data map[string]any) *Context {
	node := &Node{RateLimits: oneShare{}}
	node.Engines.Scheduler = limit.NewScheduler(1, limit.NewSystemClock())
	r := httptest.NewRequest("POST", "/", nil)
	return &Context{
		Ctx: r.Context(), Node: node, Namespace: namespace.RootNamespace(), Input: Input{HTTP: r, Data: data},
		CallerState: CallerState{Caller: caller},
	}
}

func TestCostlyRequestsTakeTurns(t *testing.T) {
	t.Parallel()
	stored, sent := map[string]string{}, map[string]any{}
	for i := range largeTokenKeys + 1 {
		stored[fmt.Sprint(i)], sent[fmt.Sprint(i)] = "", ""
	}
	for _, c := range []struct {
		name   string
		caller token.Record
		data   map[string]any
		costly bool
	}{
		{"small", token.Record{Meta: map[string]string{"a": "b"}}, map[string]any{"meta": map[string]any{"c": "d"}}, false},
		{"large caller", token.Record{Meta: stored}, nil, true},
		{"large by inheritance", token.Record{Inherited: &token.Inherited{Meta: stored}}, nil, true},
		{"long metadata", token.Record{Meta: map[string]string{"a": strings.Repeat("a", largeBytes+1)}}, nil, true},
		{"large limits", token.Record{Limits: token.PackedLimits(strings.Repeat("a", largeBytes+1))}, nil, true},
		{"long filter", token.Record{}, map[string]any{"filter": strings.Repeat(" ", longFilter+1)}, true},
		{"large child", token.Record{}, map[string]any{"meta": sent}, true},
	} {
		pacer := newCostlyRequest(c.caller, c.data).Pacer()
		if _, err := pacer.AwaitCostlyTurn(nil); err != nil || pacer.HasHadTurn() != c.costly {
			t.Errorf("%s: got the error %v and a turn: %t, want a turn: %t", c.name, err, pacer.HasHadTurn(), c.costly)
		}
		pacer.EndTurn()
	}
}

func TestPacedWorkAloneNeverRestsAndHasADeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rq := newCostlyRequest(lastUse, nil)
		defer rq.Pacer().EndTurn()
		var worked time.Duration
		err := rq.Pacer().Pace()
		for ; err == nil; err = rq.Pacer().Pace() {
			time.Sleep(time.Millisecond) // a step on the simulated clock
			worked += time.Millisecond
		}
		if !errors.Is(err, errWorkTooLong) || (worked-maxPacedWork).Abs() > time.Second {
			t.Errorf("got %v after %v of work, want the deadline after %v", err, worked, maxPacedWork)
		}
	})
}
