package ldap

import (
	"testing"

	"github.com/tokengrove/grove/test/testservices"
)

// Active Directory also accepts a bind with the sAMAccountName and the domain, which no entry has as its UPN.
func TestLoginWithoutAnEntryHasNoAccount(t *testing.T) {
	w := newTestMount(t, nil)
	want := w.mustLogin("amy", "amys").Account
	w.Write("config", values{"binddn": "", "bindpass": "", "upndomain": "x.org"})
	w.dir.Put("amy.lee@x.org", "amys")
	w.dir.Put("alee@x.org", "amys")
	w.dir.Find("(userPrincipalName=amy.lee@x.org)", person(amy, "amy"))
	if got := w.mustLogin("amy.lee", "amys").Account; got != want || got == "" {
		t.Errorf("the UPN has the account %q, want %q", got, want)
	}
	if l := w.mustLogin("alee", "amys"); l.Account != "" || l.Alias != "alee@x.org" {
		t.Errorf("the second name has the account %q and the alias %q, want none and alee@x.org", l.Account, l.Alias)
	}
}

func TestDirectBindHasTheAccountOfItsEntry(t *testing.T) {
	w := newSlapdMount(t, testservices.NewSlapd(t), nil)
	want := w.mustLogin("amy", "amy-pw").Account
	for _, attr := range []string{"uid", "userid", "0.9.2342.19200300.100.1.1"} {
		w.Write("config", values{"binddn": "", "bindpass": "", "userattr": attr})
		l := w.mustLogin("amy", "amy-pw")
		if l.Account != want || want == "" {
			t.Errorf("%s: got the account %q, want %q", attr, l.Account, want)
		}
		if dn := attr + "=amy,ou=people,dc=example,dc=org"; l.Alias != dn || l.AliasData["dn"] != dn {
			t.Errorf("%s: got the alias %q with %v, want %q", attr, l.Alias, l.AliasData, dn)
		}
	}
}

func TestDirectBindSucceedsWithoutTheRightToRead(t *testing.T) {
	s := testservices.NewSlapd(t, "restrict search")
	l := newSlapdMount(t, s, values{"binddn": "", "bindpass": "", "groupdn": ""}).mustLogin("amy", "amy-pw")
	if l.Account != "" {
		t.Errorf("got the account %q, want none", l.Account)
	}
}
