package httpapi

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
)

func TestCostlyRequestsTakeTurns(t *testing.T) {
	t.Parallel()
	stored, sent := map[string]string{}, map[string]any{}
	for i := range largeTokenKeys + 1 {
		stored[fmt.Sprint(i)], sent[fmt.Sprint(i)] = "", ""
	}
	ro := &router{limits: limits{costlySlots: limit.NewConcurrency(1, 0, 0)}}
	begin := func(caller token.Record, data map[string]any) (*pipeline, error) {
		p := &pipeline{router: ro, rq: &request.Context{Caller: caller}}
		p.rq.Input.HTTP, p.rq.Input.Data = httptest.NewRequest("POST", "/", nil), data
		return p, p.awaitCostlyTurn()
	}

	if err := ro.limits.costlySlots.Acquire(t.Context(), ""); err != nil {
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
		{"long filter, which is never refused", token.Record{}, map[string]any{"filter": strings.Repeat(" ", longFilter+1)}, false},
		{"large child", token.Record{}, map[string]any{"meta": sent}, true},
	} {
		if _, err := begin(c.caller, c.data); (err != nil) != c.waits {
			t.Errorf("%s: got the error %v while the slot is taken, want one: %t", c.name, err, c.waits)
		}
	}

	// A request that never ends loses its turn.
	ro.limits.costlySlots = limit.NewConcurrency(1, 1, time.Minute)
	for range 2 {
		p, err := begin(token.Record{Meta: stored}, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer p.endCostlyTurn()
	}
}
