package acl

import (
	"testing"
)

func TestGrantsBelow(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		rules, prefix string
		want          bool
	}{
		{`path "db/creds/x" { capabilities = ["read"] }`, "db/", true},
		{`path "db/creds/x" { capabilities = ["read"] }`, "d/", false},
		{`path "db/creds/x" { capabilities = ["deny"] }`, "db/", false},
		{`path "db/*" { capabilities = ["read"] }`, "db/", true},
		{`path "*" { capabilities = ["read"] }`, "db/", true},
		{`path "*" { capabilities = ["read"] } path "db/*" { capabilities = ["deny"] }`, "db/", false},
		{`path "db/*" { capabilities = ["deny"] } path "db/creds/*" { capabilities = ["read"] }`, "db/", true},
		{`path "+/creds/x" { capabilities = ["read"] }`, "db/", true},
		{`path "team/+/x" { capabilities = ["read"] }`, "team/a/", true},
		{`path "team/+/x" { capabilities = ["read"] }`, "other/a/", false},
		{`path "team/+" { capabilities = ["read"] }`, "team/a/", false},
		{`path "+/d*" { capabilities = ["read"] }`, "team/db/", true},
		{`path "db" { capabilities = ["read"] }`, "db/", false},
	} {
		if got := mustCompile(t, tc.rules).GrantsBelow(tc.prefix); got != tc.want {
			t.Errorf("%s: %s: got %t, want %t", tc.rules, tc.prefix, got, tc.want)
		}
	}
}
