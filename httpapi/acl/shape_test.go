package acl

import (
	"strings"
	"testing"
)

// TestShapesAgreeWithMatching compares all pairs of small patterns on all small paths.
func TestShapesAgreeWithMatching(t *testing.T) {
	t.Parallel()
	join := func(segments ...string) []string {
		all := segments
		for _, first := range segments {
			for _, second := range segments {
				all = append(all, first+"/"+second)
				for _, third := range segments {
					all = append(all, first+"/"+second+"/"+third)
				}
			}
		}
		return all
	}
	patterns, paths := []string{"*"}, join("a", "ab", "c")
	for _, p := range join("a", "ab", "+") {
		if patterns = append(patterns, p, p+"/*"); !strings.HasSuffix(p, "+") {
			patterns = append(patterns, p+"*")
		}
	}
	compiled := map[string]*ACL{}
	for _, p := range patterns {
		compiled[p] = mustCompile(t, rules(p+" read"))
	}
	matches := func(pattern, path string) bool { return compiled[pattern].permissionFor(path, false) != nil }
	for _, a := range patterns {
		for _, b := range patterns {
			common, overlaps := parseShape(a).intersect(parseShape(b))
			if overlaps && !(matches(a, common.example()) && matches(b, common.example())) {
				t.Fatalf("%s and %s: got the example %s, which one of them does not match", a, b, common.example())
			}
			within := parseShape(a).within(parseShape(b))
			for _, path := range paths {
				if inA, inB := matches(a, path), matches(b, path); inA && inB && !overlaps || inA && !inB && within {
					t.Fatalf("%s and %s: got overlaps=%t and within=%t, which %s contradicts", a, b, overlaps, within, path)
				}
			}
		}
	}
}

func TestReviewBoundsItsComparisons(t *testing.T) {
	t.Parallel()
	var lines []string
	for i := range 3000 {
		name := strings.Repeat("x", 20) + string(rune('一'+i))
		lines = append(lines, "a/+/"+name+" deny", "b/"+name+"/* read")
	}
	if got, err := Review(nil, &mustParse(t, rules(lines...))[0]); err != nil || len(got) != 1 || got[0] != tooLargeWarning {
		t.Errorf("got %q, %v, want only %q", got, err, tooLargeWarning)
	}
}
