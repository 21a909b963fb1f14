package cli

import (
	"strings"
	"testing"
)

// The guide docs/budgets.md runs the commands against a server.

func TestBudgetRowsOfALookup(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(200, `{"data":{"creation_ttl":0,"budget":{"id":"01","requests":1000000,"requests_left":0,
		"refill":"day","refill_time":"2027-01-16T00:00:00Z","parent":{"id":"02","tokens":50,"tokens_left":7}}}}`))
	r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": f.URL, "VAULT_TOKEN": "t"}, "", "token", "lookup")
	want := "budget 01 budget_requests 0 of 1000000 left budget_refill every day, next at 2027-01-16T00:00:00Z outer_budget 02 outer_budget_tokens 7 of 50 left"
	if got := strings.Join(strings.Fields(r.out), " "); !strings.Contains(got, want) {
		t.Errorf("got %s, want %s in it", got, want)
	}
}

func TestBudgetCommandsRefuse(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(200, `{"auth":{"client_token":"hvs.unlimited"},"warnings":["Endpoint ignored these unrecognized parameters: [budget_requests]"]}`))
	for args, want := range map[string]string{
		"token create -budget-requests=5": "does not support budgets",
		"token budget -requests=5":        "the ID of a budget",
		"token budget -accessor":          "the ID of a budget",
		"token budget hvs.secret":         "16 hexadecimal digits",
		"token budget -accessor a":        "has no budget",
	} {
		r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": f.URL, "VAULT_TOKEN": "t"}, "", strings.Fields(args)...)
		if r.code == 0 || r.out != "" || !strings.Contains(r.errOut, want) {
			t.Errorf("%s: got %+v, want the error %q", args, r, want)
		}
	}
}
