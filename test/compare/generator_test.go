package main

import (
	"fmt"
	"testing"
)

func TestSeedRepeatsCases(t *testing.T) {
	cases := func(seed uint64) string { return fmt.Sprint(generate(scenarios, seed, 100)) }
	first := cases(1)
	if cases(1) != first {
		t.Error("one seed gives different cases")
	}
	if cases(2) == first {
		t.Error("two seeds give the same cases")
	}
}

func TestCasesAreDistinctAndCanBeRepeated(t *testing.T) {
	texts, names := map[string]bool{}, map[string]bool{}
	for _, c := range generate(scenarios, 1, 500) {
		texts[c.String()], names[c.scenario.name] = true, true
		if parsed, err := parseCase(c.String()); err != nil || parsed.String() != c.String() {
			t.Errorf("parseCase = %s, %v, want %s", parsed, err, c)
		}
	}
	if len(texts) != 500 || len(names) != len(scenarios) {
		t.Errorf("got %d cases of %d scenarios, want 500 of %d", len(texts), len(names), len(scenarios))
	}
}

func TestSmallScenarioEndsWithItsCombinations(t *testing.T) {
	small := scenario{name: "small", draws: []draw{{"role", 0, 1, choices{"ttl": {1, 2}}}}}
	if got := generate([]scenario{small}, 1, 10); len(got) != 3 {
		t.Errorf("got %v, want 3 cases", got)
	}
}

func TestInputsReplaceAndRemoveDefaults(t *testing.T) {
	got := inputs{"role.a": 2, "role.b": nil, "request.c": 2}.part("role", object{"a": 1, "b": 1, "c": 1})
	if want := `{"a":2,"c":1}`; encode(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}
