package filter

import (
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

func TestDialects(t *testing.T) {
	login := token.Record{
		Path: "auth/Staff/login/robin", DisplayName: "Staff-robin", Policies: []string{"payments"}, Role: "ci", Login: token.Login{Mount: "m"},
		Meta: map[string]string{"username": "robin", "role_name": "web", "team": "a", "blank": ""}, Deadline: noon.Add(700 * time.Hour),
	}
	created := token.Record{Path: "auth/token/create/login/robin", DisplayName: "token-robin", Meta: login.Meta}
	for _, tc := range []struct {
		record            *token.Record
		filter            string
		current, original bool
	}{
		{&login, `meta.none == ""`, false, true},
		{&login, `meta.none matches ".*"`, false, true},
		{&login, `meta.none not matches "^$"`, true, false},
		{&login, `meta.none != "a"`, true, true},
		{&login, `meta.none is empty`, true, true},
		{&login, `meta.blank == "" and meta.blank matches ".*" and meta.blank is empty`, true, true},
		{&login, `" Payments" in policies`, true, false},
		{&login, `policies matches "^Pay"`, true, false},
		{&login, `path == "auth/Staff/login/Robin"`, true, false},
		{&login, `path contains "login/Robin"`, true, false},
		{&login, `path matches "^auth/Staff/login/R"`, true, false},
		{&login, `meta.username == "Robin" and meta.role_name contains "WE" and display_name matches "Robin$"`, true, false},
		{&login, `path == "auth/staff/login/robin" or path contains "staff" or path matches "^auth/staff/"`, false, false},
		{&login, `role == "CI" or meta.team == "A" or "Team" in meta`, false, false},
		{&created, `meta.username == "Robin" or display_name == "token-Robin" or path contains "Robin"`, false, false},
		{&login, `expires < "24h" and ttl < "2h"`, true, false},
		{&created, `expires is empty`, false, true},
		{&login, `meta.team matches "^a$|b.{30}c"`, false, true}, // the current dialect refuses it
	} {
		for dialect, want := range map[Dialect]bool{Current: tc.current, Original: tc.original} {
			f, err := dialect.Parse(tc.filter)
			if got := err == nil && f.Match(&Token{Record: tc.record, InheritedDeadline: noon.Add(time.Hour)}, noon); got != want {
				t.Errorf("%s in dialect %d: got %t, error %v, want %t", tc.filter, dialect, got, err, want)
			}
		}
	}
}

func TestBoundedFilterMatchesWhatItCannotDecide(t *testing.T) {
	long := strings.Repeat("a", ReadLimit) + "z"
	subject := &Token{Record: &token.Record{Role: "ci", Meta: map[string]string{"long": long, long: ""}, Policies: []string{long}}}
	for text, want := range map[string]bool{
		`meta.long matches "z"`: true, `meta.long matches "y"`: true, `meta.long not matches "z"`: true,
		`meta.long contains "y"`: true, `not (role == "x" or meta.long contains "z")`: true,
		`meta matches "^y"`: true, `policies not matches "a"`: true,
		`meta.long matches "^y"`: false, `meta.long not matches "a"`: false, `meta.long not contains "a"`: false,
		`meta.long == "y"`: false, `role == "x" and meta.long matches "y"`: false, `policies is empty`: false,
	} {
		if f, err := Parse(text); err != nil || f.Bounded().Match(subject, noon) != want {
			t.Errorf("%s: error %v or the wrong result, want %t", text, err, want)
		}
	}
}
