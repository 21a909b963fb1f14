package idempotency

import (
	"bytes"
	"crypto/hkdf"
	"crypto/sha256"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
)

// TestSecretsAreNotStored: no secret derived from a token ID equals the stored token hash, as it
// would with HKDF-Extract and the cluster's salt alone.
func TestSecretsAreNotStored(t *testing.T) {
	salt := token.Salt{1, 2, 3}
	hash := salt.Hash("hvs.id")
	if naive, err := hkdf.Extract(sha256.New, []byte("hvs.id"), salt[:]); err != nil || !bytes.Equal(naive, hash[:]) {
		t.Errorf("the naive secret is %x, error %v, no longer the hash %s: this test says nothing", naive, err, hash)
	}
	secrets := map[string]bool{string(hash[:]): true}
	for _, purpose := range []string{"cubbyhole", "idempotency"} {
		secret, err := tokencrypto.DeriveSecret("hvs.id", salt, purpose)
		if err != nil || secrets[string(secret)] {
			t.Errorf("the secret for %s, error %v, is known", purpose, err)
		}
		secrets[string(secret)] = true
	}
	k := &Request{Header: "k"}
	if err := k.DeriveKeys("hvs.id", salt, Input{}); err != nil || bytes.Equal(k.secret, hash[:]) {
		t.Errorf("the secret of an idempotency key is the stored hash, error %v", err)
	}
}

func FuzzParseKey(f *testing.F) {
	for _, s := range []string{"a", `"a"`, `"a\"\\"`, `"`, ""} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		k, err := ParseHeader([]string{s})
		if err != nil {
			return
		}
		quoted := `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(k) + `"`
		if again, err := ParseHeader([]string{quoted}); err != nil || again != k {
			t.Errorf("%q is %q, and %q is %q, %v", s, k, quoted, again, err)
		}
	})
}

// TestSaltOfAStartingNode: keys derived before the node had the cluster's salt are recomputed.
func TestSaltOfAStartingNode(t *testing.T) {
	t.Parallel()
	derived := func(salts ...token.Salt) *Request {
		k := &Request{Header: "key"}
		for _, s := range salts {
			if err := k.DeriveKeys("hvs.somebody", s, Input{}); err != nil {
				t.Fatal(err)
			}
		}
		return k
	}
	salt := token.Salt{1, 2, 3}
	early, late := derived(token.Salt{}, salt), derived(salt)
	if early.Key != late.Key || early.Digest != late.Digest || !bytes.Equal(early.secret, late.secret) {
		t.Error("a request that a node saw before its salt has another key")
	}
}
