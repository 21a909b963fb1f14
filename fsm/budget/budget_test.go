package budget

import (
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

func instant(t *testing.T, text string) token.Instant {
	t.Helper()
	at, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		t.Fatal(err)
	}
	return token.InstantOf(at)
}

func TestRefillFollowsTheUTCCalendar(t *testing.T) {
	for _, c := range []struct {
		refill    Refill
		now, want string
	}{
		{Hourly, "2027-03-01T10:59:59.999999999Z", "2027-03-01T11:00:00Z"},
		{Hourly, "2027-03-01T11:00:00Z", "2027-03-01T12:00:00Z"},
		{Daily, "2028-02-28T23:30:00-05:00", "2028-03-01T00:00:00Z"},
		{Monthly, "2027-01-31T12:00:00Z", "2027-02-01T00:00:00Z"},
		{Monthly, "2027-12-01T00:00:00Z", "2028-01-01T00:00:00Z"},
	} {
		if got := c.refill.After(instant(t, c.now)); got != instant(t, c.want) {
			t.Errorf("refill by %s after %s: got %s, want %s", c.refill, c.now, got.Time(), c.want)
		}
	}
}

func TestShortNamesTheLongestWait(t *testing.T) {
	empty := func(id token.BudgetID, refill token.Instant) Budget {
		return Budget{ID: id, Limits: Limits{Requests: 5}, Spent: 5, RefillAt: refill}
	}
	for name, c := range map[string]struct {
		chain Chain
		want  token.BudgetID
	}{
		"the later refill": {Chain{empty(1, 10), empty(2, 20), empty(3, 15)}, 2},
		"no refill":        {Chain{empty(1, 10), empty(2, 0), empty(3, 15)}, 2},
		"the only one":     {Chain{{ID: 1}, {ID: 2, Limits: Limits{Requests: 1}}, empty(3, 15)}, 3},
	} {
		if got := c.chain.Short(1); got == nil || got.ID != c.want {
			t.Errorf("%s: got %+v, want the budget %d", name, got, c.want)
		}
	}
}

func TestFrozenCopyKeepsItsBudgets(t *testing.T) {
	var table Table
	var ids []token.BudgetID
	for range 3 * pageSize {
		id := table.Open("equal accessors get different IDs", 0, Limits{Requests: 9}, 1)
		table.CountTokens(id, 1)
		ids = append(ids, id)
	}
	frozen := table.Freeze()
	want := slices.Collect(frozen.All)
	for i, id := range ids {
		table.Spend(table.AppendChain(nil, id, 1), 2)
		if i%5 != 0 {
			table.CountTokens(id, -1)
		}
	}
	if got := slices.Collect(frozen.All); !slices.Equal(got, want) || len(got) != len(ids) {
		t.Errorf("the frozen copy has changed: got %v, want %v", got, want)
	}
	for i, id := range ids {
		if chain := table.AppendChain(nil, id, 1); (len(chain) == 1) != (i%5 == 0) || len(chain) == 1 && (chain[0].ID != id || chain[0].Spent != 2) {
			t.Errorf("budget %d: got %+v", i, chain)
		}
	}
}

func TestDamagedRowsAreRefused(t *testing.T) {
	for name, rows := range map[string][]Budget{
		"no ID":               {{}},
		"twice":               {{ID: 1}, {ID: 1}},
		"refill without time": {{ID: 1, Limits: Limits{Requests: 1, Refill: Daily}}},
		"unknown refill":      {{ID: 1, Limits: Limits{Requests: 1, Refill: 9}, RefillAt: 1}},
		"unknown parent":      {{ID: 1, Parent: 2}},
		"cycle":               {{ID: 1, Parent: 2}, {ID: 2, Parent: 1}},
	} {
		var table Table
		refused := slices.ContainsFunc(rows, func(b Budget) bool { return table.Restore(b) != nil })
		if !refused && table.CheckChains() == nil {
			t.Errorf("%s: the rows were accepted", name)
		}
	}
}

func FuzzDecodeChain(f *testing.F) {
	f.Add(Chain{{ID: 1 << 63, Limits: Limits{Requests: MaxLimit, Refill: Monthly}, Spent: 3, RefillAt: 9}, {ID: 2, Tokens: 4}}.Encode())
	f.Add([]byte{0x80})
	f.Fuzz(func(t *testing.T, data []byte) {
		chain := DecodeChain(data)
		if again := DecodeChain(chain.Encode()); !slices.Equal(again, chain) {
			t.Errorf("got %v, want %v", again, chain)
		}
		for _, b := range chain {
			if b.Limits.Refill > Monthly {
				t.Errorf("decoded the unknown refill %d", b.Limits.Refill)
			}
		}
	})
}
