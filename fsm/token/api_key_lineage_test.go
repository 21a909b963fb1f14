package token

import (
	"crypto/rand"
	"testing"
)

func TestASuccessorNamesItsLineageOnlyWithTheSalt(t *testing.T) {
	salt := Salt{1}
	want := LineageOf(salt.Hash("first"))
	for _, prefix := range []KeyPrefix{"", "acme_live_"} {
		id, err := prefix.NewSuccessor(rand.Reader, want, salt)
		if got, ok := id.Lineage(salt); err != nil || !ok || got != want {
			t.Errorf("%q has the lineage %v (%v, error %v), want %v", id, got, ok, err, want)
		}
		if got, _ := id.Lineage(Salt{2}); got == want {
			t.Errorf("%q shows its lineage with another salt", id)
		}
		if got := id.Hint().Prefix(); got != prefix {
			t.Errorf("%q is a key with the prefix %q, want %q", id, got, prefix)
		}
	}
	for _, id := range []ID{"", "hvs.0123456789abcdefghijklmn", "hvs.0123456789abcdefghijklmn0123456789-_"} {
		if _, ok := id.Lineage(salt); ok {
			t.Errorf("%q has a lineage", id)
		}
	}
}
