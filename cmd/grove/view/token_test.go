package view

import (
	"strings"
	"testing"
	"time"
)

func TestTableShowsTheCountsThatTokensHave(t *testing.T) {
	plain := Token{Accessor: "a", DisplayName: "token"}
	key := Token{Accessor: "b", DisplayName: "token-K-ln", FullName: "token-Köln", Counts: map[string]int64{
		"budget_used": 80, "budget_left": 2, "requests_month": 8, "refused_today": 3,
	}}
	for _, c := range []struct {
		token              Token
		query, heads, want string
	}{
		{plain, "budget_left", "Name Expires Last Used Metadata", "a token never n/a n/a"},
		{Token{Accessor: "c", DisplayName: "consent-agent", Scope: []string{"a", "b"}}, "", "Last Used Scope Metadata", "c consent-agent never n/a a,b n/a"},
		{Token{Accessor: "d", DisplayName: "approle", Path: "auth/approle/login", OwnerLabel: "approle:ci"}, "", "Name", "d approle:ci never n/a n/a auth/approle/login"},
		{key, "", "Last Used Budget Used Budget Left Month (Approx.) Metadata", "b token-Köln never n/a 80% 2 8 n/a"},
		{key, "-refused_today", "Name Refused Today Expires", "b token-Köln 3 never n/a 80% 2 8 n/a"},
	} {
		lines := TokensWithCounts([]Token{c.token}, c.query, time.Time{}, 0)
		heads, row := strings.Join(strings.Fields(lines[0].Text), " "), strings.Join(strings.Fields(lines[1].Text), " ")
		if !strings.Contains(heads, c.heads) || row != c.want {
			t.Errorf("query %q: got %q above %q, want %q above %q", c.query, heads, row, c.heads, c.want)
		}
	}
}
