package check

import (
	"testing"

	"github.com/tokengrove/grove/test/chaos/history"
)

// spend adds a request to a budget of three. A refusal is a 429.
func (s *historyBuilder) spend(cost int32, out history.Outcome, from, to int) *historyBuilder {
	o := history.Operation{Kind: history.SpendBudget, Outcome: out, Request: history.Request{ID: 1, Uses: 3, Cost: cost}}
	if out == no {
		o.Answer.Status = 429
	}
	return s.add(o, from, to)
}

func TestTokenBudgets(t *testing.T) {
	t.Parallel()
	oneLeft := func() *historyBuilder { return newHistory().spend(2, yes, 0, 5) }
	failed := func(out history.Outcome) *historyBuilder {
		return oneLeft().spend(1, out, 6, 7)
	}
	checkHistories(t, map[string]judgedHistory{
		"the last unit is admitted":        {oneLeft().spend(1, yes, 6, 7), "", caseBudgetLeft},
		"the last unit is refused":         {oneLeft().spend(1, no, 6, 7), "P12", caseBudgetLeft},
		"a larger cost is refused":         {oneLeft().spend(2, no, 6, 7).spend(1, yes, 8, 9), "", caseBudgetEmpty},
		"a larger cost is admitted":        {oneLeft().spend(2, yes, 6, 7), "P12", caseBudgetEmpty},
		"one of two racers wins":           {oneLeft().spend(1, yes, 6, 9).spend(1, no, 6, 7), "", caseBudgetRace},
		"both racers win":                  {oneLeft().spend(1, yes, 6, 9).spend(1, yes, 6, 7), "P12", caseBudgetRace},
		"both racers lose":                 {oneLeft().spend(1, no, 6, 9).spend(1, no, 6, 7), "P12", caseBudgetLeft},
		"refused after an unknown outcome": {failed(maybe).spend(1, no, 8, 9), "", caseBudgetRace},
		"admitted after an unknown one":    {failed(maybe).spend(1, yes, 8, 9), "", caseBudgetRace},
		"refused after a 503":              {failed(not).spend(1, no, 8, 9), "P12", caseBudgetLeft},
	})
}
