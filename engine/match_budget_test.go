package engine

import (
	"slices"
	"strings"
	"testing"
)

func TestMatchBudget(t *testing.T) {
	t.Parallel()
	list := func(n int, text string) []string { return slices.Repeat([]string{text}, n) }
	const group = "cn=developers-of-the-shop,ou=security groups,ou=europe,dc=example,dc=com"
	for name, c := range map[string]struct {
		patterns, values []string
		fits             bool
	}{
		"repositories": {list(3000, "repo:example/service-*:ref:refs/heads/*"), list(10, group), true},
		"groups":       {list(300, "cn=developers-*,ou=security groups,*"), list(5000, group), true},
		"many pairs":   {list(10_000, "a*"), list(10_000, "b"), false},
		"long value":   {list(1000, "*ab*"), list(1, strings.Repeat("a", 1<<20)), false},
		"many stars":   {list(1, strings.Repeat("*", 100_000)+"a"), list(1000, "b"), false},
	} {
		if err := new(MatchBudget).Spend("f", c.patterns, c.values); (err == nil) != c.fits {
			t.Errorf("%s: got %v, want success: %v", name, err, c.fits)
		}
		if err := (&MatchBudget{Unlimited: true}).Spend("f", c.patterns, c.values); err != nil {
			t.Errorf("%s: got %v in the root namespace", name, err)
		}
	}
}

// BenchmarkWholeMatchBudget shows the time of maxMatchSteps.
func BenchmarkWholeMatchBudget(b *testing.B) {
	long := strings.Repeat("a", 4000)
	for name, pair := range map[string][2]string{
		"short": {"*b", "a"}, "stars": {strings.Repeat("*a", 100) + "b", long[:100]},
		"search": {"*aaaaaaaab*", long}, "long search": {"*" + long[:100] + "b*", long},
	} {
		b.Run(name, func(b *testing.B) {
			var one MatchBudget
			one.Spend("f", pair[:1], pair[1:])
			for b.Loop() {
				for range maxMatchSteps / one.spent {
					Glob(pair[0], pair[1])
				}
			}
		})
	}
}
