package token

import (
	"crypto/rand"
	"regexp"
	"strings"
	"testing"
)

// scannerPattern is the pattern that docs/api-keys.md gives to secret scanners.
var scannerPattern = regexp.MustCompile(`\bacme_live_[0-9A-Za-z]{38}\b`)

func TestEveryChangedCharacterBreaksTheChecksum(t *testing.T) {
	id, err := KeyPrefix("acme_live_").NewID(rand.Reader)
	if prefix, intact := id.KeyPrefix(); err != nil || prefix != "acme_live_" || !intact || scannerPattern.FindString("key="+string(id)+";") != string(id) {
		t.Fatalf("the new key %q has the prefix %q, intact %v, error %v", id, prefix, intact, err)
	}
	if got, want := id.Hint(), Hint("acme_live_…"+id[len(id)-4:]); got != want || !got.Valid() || got.Prefix() != "acme_live_" {
		t.Errorf("the hint is %q, want %q", got, want)
	}
	for i := range len(id) {
		for _, c := range base62 {
			typo := id[:i] + ID(c) + id[i+1:]
			if _, intact := typo.KeyPrefix(); intact != (typo == id) {
				t.Errorf("%q: intact %v", typo, intact)
			}
		}
	}
}

// The checksum is a format: customers and scanners compute it themselves. This one comes from zlib.
func TestChecksumOfAKnownKey(t *testing.T) {
	if _, intact := ID("example_0123456789ABCDEFGHIJKLMNOPQRSTUV1e0FAP").KeyPrefix(); !intact {
		t.Error("the checksum has changed")
	}
}

func TestValidPrefixes(t *testing.T) {
	for prefix, want := range map[KeyPrefix]bool{
		"ab_": true, "acme_live_2_": true, KeyPrefix(strings.Repeat("a", 31) + "_"): true, KeyPrefix(strings.Repeat("a", 32) + "_"): false,
		"": false, "a_": false, "acme": false, "Acme_": false, "hvs._": false, "_acme_": false, "1a_": false, "a-b_": false, "äb_": false,
	} {
		if got := prefix.Valid(); got != want {
			t.Errorf("%q: valid %v, want %v", prefix, got, want)
		}
	}
}

func FuzzKeyPrefix(f *testing.F) {
	for _, seed := range []string{"", "hvs.0123456789abcdefghijklmn", "example_0123456789ABCDEFGHIJKLMNOPQRSTUV1e0FAP", "ab_" + strings.Repeat("…", 13)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		prefix, intact := ID(text).KeyPrefix()
		if prefix != "" && (!prefix.Valid() || !strings.HasPrefix(text, string(prefix)) || len(text) != len(prefix)+KeyBodyLength) {
			t.Errorf("%q has the prefix %q", text, prefix)
		}
		if hint := ID(text).Hint(); intact != hint.Valid() {
			t.Errorf("%q: intact %v, hint %q", text, intact, hint)
		}
	})
}
