package filter

import (
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

var (
	noon = token.InstantOf(time.Date(2026, 12, 10, 12, 0, 0, 0, time.UTC))
	job  = &Token{Ancestors: []token.Accessor{"runner", "root"}, TrackedSince: noon.Add(-2 * day), Record: &token.Record{
		Accessor: "7abc", Parent: token.Hash{1}, Type: token.Service, DisplayName: `say "a < b" (1)`, Path: "auth/ci/login",
		Policies: []string{"ci-read", "default"}, Meta: map[string]string{"owner": "team-a", "work-dir": "/tmp", "ref": "#0"},
		Created: noon.Add(-9 * day), Deadline: noon.Add(23 * time.Hour),
	}}
)

// examples maps filters to their result for job at noon.
var examples = map[string]bool{
	`"default" in policies and meta.owner == "team-a"`: true,

	`"ci" in policies`: false, `policies matches "^ci"`: true, `"ci" in path`: true, "path not matches `\\d`": true,
	`meta.work-dir == "/tmp"`: true, `metadata["ref"] == "#0"`: true, `meta.none is empty`: true, `"owner" not in meta`: false,
	`display_name == "say \"a < b\" (1)"`: true, `accessor == 7abc`: true, `type == service`: true, `bound_cidrs is empty`: true,
	`parent == "root"`: false, `"root" in ancestors`: true, `parent is not empty`: true, `orphan != false`: false,
	`expires < "24h"`: true, `ttl<23h`: false, `ttl <= 82800`: true, `ttl == 0`: false, `expires is empty`: false,
	`expires == "tomorrow"`: true, `expires <= today`: false, `expires <= "2026-12-11"`: true, `expires < "2026-12-11"`: false,
	`created > "2026-12-01"`: true, `created == "2026-12-01T13:00:00+01:00"`: true, `created < "2026-12-01 12:00"`: false,
	`created > "1w1.5d"`: true, `created < "1w"`: false, `creation_time > 1700000000`: true,
	`last_used > "1d"`: true, `last_used > "3d"`: false, `last_used is empty`: true,
	`num_uses < 3`: false, `num_uses == 0`: true, `num_uses is empty`: true,
	`role == "" or role == "a" and role == "b"`: true, `(role == "" or role == "a") and role == "b"`: false,
	`not(role == "a")and(not (locked == true))`: true,

	strings.Repeat("(", 60) + `role == ""` + strings.Repeat(")", 60):                true,
	strings.Repeat(`"a" not in meta.none and `, MaxConditions-1) + `role == ""`:     true,
	strings.Repeat(`not "a" not in meta.none or `, MaxConditions-1) + `role == "a"`: false,
}

func TestMatch(t *testing.T) {
	for text, want := range examples {
		if f, err := Parse(text); err != nil || f.Match(job, noon) != want {
			t.Errorf("%s: error %v or the wrong result, want %v", text, err, want)
		}
	}
}

func TestErrorsNameTheCause(t *testing.T) {
	for _, tc := range [][2]string{
		{`realm == "a"`, `unknown field "realm"; the fields are accessor, display_name`},
		{`policies == "a"`, "policies allows only these operators: contains"},
		{`role < "a"`, "role allows only"},
		{`type == "bulk"`, "field type: want service or batch"},
		{`orphan == 1`, "want true or false"},
		{`expires < "soon"`, "field expires: want a duration"},
		{`last_used > 30`, "want a duration"},
		{`created > "-1h"`, "without a sign"},
		{`created > "9999-01-01"`, "1970 to 2200"},
		{`ttl > "99999w"`, "at most 100 years"},
		{`ttl == "1h"`, "compare a duration with"},
		{`num_uses > -1`, "whole number"},
		{`path contains ""`, "not empty"},
		{`path matches "("`, "missing closing )"},
		{`path matches "(ab){999}"`, "at most 500"},
		{`path matches "\d"`, "backquotes"},
		{`role == "long name" and path = "a"`, "syntax error at character 30"},
		{`role == "a" and`, "syntax error at the end"},
		{`role == (role == "a")`, "syntax error"},
		{`role == meta.role`, "another field"},
		{`role == "a`, "no closing quote"},
		{`(role == "a"`, "unmatched"},
		{`()`, "syntax error"},
		{`any policies as p { p == "a" }`, "not supported"},
		{"role == \"\xff\"", "UTF-8"},
		{strings.Repeat("(", 100), "pairs of parentheses"},
		{strings.Repeat(" ", MaxLength+1), "at most 8192"},
		{strings.Repeat(`role == a or `, MaxConditions) + `role == a`, "at most 64 conditions"},
		{strings.Repeat(`role matches a or `, maxPatterns) + `role matches a`, "8 of them"},
	} {
		if _, err := Parse(tc[0]); err == nil || !strings.Contains(err.Error(), tc[1]) {
			t.Errorf("%.60s: error %v, want one with %q", tc[0], err, tc[1])
		}
	}
}

// FuzzParse checks that no text panics, and that "not" inverts every valid filter.
func FuzzParse(f *testing.F) {
	for text := range examples {
		if len(text) < 100 {
			f.Add(text)
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		parsed, err := Parse(text)
		if err != nil || parsed.Empty() || len(text) > MaxLength/2 || strings.Count(text, "(") >= maxGroups {
			return
		}
		if inverse, err := Parse("not (" + text + ")"); err != nil || inverse.Match(job, noon) == parsed.Match(job, noon) {
			t.Errorf("not (%s): error %v or the same result, want the opposite", text, err)
		}
	})
}
