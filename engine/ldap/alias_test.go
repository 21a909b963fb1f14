package ldap

import "testing"

// A directory accepts all these spellings for one user, who must not get a second entity.
func TestSpellingsOfANameGiveOneAlias(t *testing.T) {
	for spelling, want := range map[string]string{
		"amy lee": "amy lee", " amy\t lee ": "amy lee", "\uff41my\u00a0lee": "amy lee", "a\u00admy lee\u200b": "amy lee",
		"jose\u0301": "jos\u00e9", "Amy": "Amy", "\u00c9mile": "\u00e9mile", "E\u0301mile": "\u00e9mile",
	} {
		if got := prepareName(spelling); got != want {
			t.Errorf("%+q: got %+q, want %+q", spelling, got, want)
		}
	}
}

func TestSpellingsOfADNGiveOneAccount(t *testing.T) {
	want := (&member{entry: amy}).account()
	for dn, same := range map[string]bool{
		amy: true, "UID=Amy, OU=People, DC=x": true, `uid=\61my\ ,ou=people,dc=x`: true,
		"uid=amy,ou=guests,dc=x": false, "uid=am\u00fd,ou=people,dc=x": false, "": false,
	} {
		if got := (&member{entry: dn}).account(); (got == want) != same {
			t.Errorf("%q: got the account %q, want it equal to %q: %v", dn, got, want, same)
		}
	}
}
