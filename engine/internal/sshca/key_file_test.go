package sshca

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

// savedUserKeys returns userKey as editors and other programs write it.
func savedUserKeys() []string {
	body := strings.Fields(userKey)[1]
	folded := body[:30] + "\r\n" + body[30:]
	der, _ := x509.MarshalPKIXPublicKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public())
	return []string{
		userKey, body, "\uFEFF" + userKey, "# laptop\n\n  " + userKey, "ssh-rsa " + body, "ssh-ed25519 " + folded + " ann",
		"---- BEGIN SSH2 PUBLIC KEY ----\nComment: \"a \\\nb\"\n" + folded + "\n---- END SSH2 PUBLIC KEY ----\n",
		string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})),
	}
}

func TestSavedFiles(t *testing.T) {
	m := newMount(t, nil)
	for _, text := range savedUserKeys() {
		if got := line(m.mustSign(values{"public_key": text}).Key); got != userKey {
			t.Errorf("%q: got a certificate for %q, want %q", text, got, userKey)
		}
	}
	m.Warns("sign/r", values{"public_key": userKey + userKey}, "only its first key")
	cert := line(m.mustSign(nil))
	m.Refused(fsm.Invalid, "one certificate at a time", engine.Write, "revoke", values{"signed_key": cert + cert})
	m.Write("revoke", values{"signed_key": "\uFEFF" + cert})

	signer, pair := newKeyPair(t)
	for name := range pair {
		pair[name] = "\uFEFF  " + strings.ReplaceAll(pair.Text(name), "\n", "\r\n  ")
	}
	m.Must(engine.Delete, "config/ca", nil)
	m.Is(m.Write("config/ca", pair), "public_key", line(signer.PublicKey()))
	m.mustSign(nil)
}

func FuzzParseKeyFile(f *testing.F) {
	for _, seed := range append(savedUserKeys(), "ssh-rsa AAAA x", "a b c\n", "") {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if key, _, err := parseKeyFile(text); err == nil {
			if again, err := parseKeyLine(asKeyLine(text, key)); err != nil || line(again) != line(key) {
				t.Errorf("%q does not survive its encoding: %v", text, err)
			}
		}
	})
}
