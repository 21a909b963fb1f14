package sshca

import (
	"crypto/ed25519"
	"encoding/pem"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

// newKeyPair returns a key, and the fields that import it.
func newKeyPair(t *testing.T) (ssh.Signer, values) {
	_, key, _ := ed25519.GenerateKey(nil)
	block, err := ssh.MarshalPrivateKey(key, "")
	if err != nil {
		t.Fatal(err)
	}
	signer, _ := ssh.NewSignerFromKey(key)
	public := strings.TrimSpace(line(signer.PublicKey())) + " a comment"
	return signer, values{"private_key": string(pem.EncodeToMemory(block)), "public_key": public}
}

func TestRotation(t *testing.T) {
	m := newMount(t, nil)
	old := m.file("public_key")
	next := m.Write("issuers/import/next", values{"key_type": "ec"})["public_key"].(string)
	if both := m.file("public_keys"); both != old+next && both != next+old {
		t.Errorf("public_keys is %q, want both keys", both)
	}
	before := m.mustSign(nil)
	m.Write("config/issuers", values{"default": "next"})
	if after := m.mustSign(nil); line(before.SignatureKey) != old || line(after.SignatureKey) != next {
		t.Error("the certificates are not those of the old and then of the new issuer")
	}
	m.Must(engine.Delete, "issuer/"+issuerID(before.SignatureKey), nil)
	if got := m.file("public_keys"); got != next || m.Keys(privateKeyPrefix) != 1 {
		t.Errorf("public_keys is %q with %d private keys, want only the new key", got, m.Keys(privateKeyPrefix))
	}
	m.Warns("issuers/import/last", values{"key_type": "ed25519", "set_default": true}, "replaces")
	if rs, err := m.Do(engine.Delete, "issuer/default", nil); err != nil || len(rs.Warnings) != 1 {
		t.Errorf("got %+v, %v, want a warning about the role", rs, err)
	}
	_, err := m.sign(nil)
	m.Fails(fsm.Invalid, "no default issuer", err)
	m.Must(engine.Delete, "config/ca", nil)
	m.Refused(fsm.Invalid, "keys haven't been configured yet", engine.Read, "config/ca", nil)
	m.Refused(fsm.NotFound, "no issuer", engine.Read, "public_keys", nil)
	if n := m.Keys(privateKeyPrefix); n != 0 {
		t.Errorf("%d private keys are left", n)
	}
}

func TestImport(t *testing.T) {
	m := newMount(t, nil)
	signer, pair := newKeyPair(t)
	m.Is(m.Write("issuers/import/own", pair), "public_key", pair["public_key"])
	m.NotStored(strings.Split(pair.Text("private_key"), "\n")[3])
	m.Warns("issuers/import", with(pair, values{}), "exists already")
	m.Write("config/issuers", values{"default": "own"})
	m.Has(m.Must(engine.Read, "config/ca", nil), values{"issuer_name": "own", "issuer_id": issuerID(signer.PublicKey())})

	for refusal, request := range map[string]values{
		"does not belong":          {"private_key": pair["private_key"], "public_key": userKey},
		"could not parse":          {"private_key": "x", "public_key": userKey},
		"send both":                {"private_key": pair["private_key"]},
		"missing public_key":       {"generate_signing_key": false},
		"must not be set":          with(pair, values{"generate_signing_key": true}),
		"key_bits must be":         {"key_bits": int64(1024), "issuer_name": "weak"},
		"already in use":           {"key_type": "ec", "issuer_name": "own"},
		`neither "default"`:        {"key_type": "ec", "issuer_name": "Default"},
		"nor of the form of an ID": {"key_type": "ec", "issuer_name": issuerID(signer.PublicKey())},
		"dots only inside":         {"key_type": "ec", "issuer_name": "a/b"},
	} {
		m.Refused(fsm.Invalid, refusal, engine.Write, "issuers/import", request)
	}
	if n := m.Keys(issuerPrefix); n != 2 {
		t.Errorf("the mount has %d issuers, want 2", n)
	}
}

func TestRestoreBringsNoDeletedIssuerBack(t *testing.T) {
	m := newMount(t, nil)
	first := m.file("public_keys")
	_, pair := newKeyPair(t)
	m.Write("config/issuers", values{"disable_replacement": false})
	m.Write("config/ca", with(pair, values{}))
	beforeDeletion := m.Store
	m.Must(engine.Delete, "issuer/default", nil)
	afterDeletion := m.Store
	m.Restore(beforeDeletion)
	if got := m.file("public_keys"); got != first {
		t.Errorf("public_keys is %q, want only %q", got, first)
	}
	_, err := m.sign(nil)
	m.Fails(fsm.Invalid, "no default issuer", err)

	m.Write("issuers/import/again", pair)
	m.Restore(afterDeletion)
	m.Is(m.Must(engine.Read, "issuer/again", nil), "public_key", pair["public_key"])
}

func TestRepeatedSetUpChangesNoKey(t *testing.T) {
	m := newMount(t, nil)
	_, first := newKeyPair(t)
	_, other := newKeyPair(t)
	m.Must(engine.Delete, "config/ca", nil)
	for range 2 {
		m.Is(m.Write("config/ca", with(first, values{})), "public_key", first["public_key"])
		m.Write("issuers/import", with(first, values{"set_default": true}))
	}
	wantRefused := func(text, path string, request values) {
		t.Helper()
		trusted, signer := m.file("public_keys"), m.file("public_key")
		m.Refused(fsm.Invalid, text, engine.Write, path, with(request, values{}))
		if m.file("public_keys") != trusted || m.file("public_key") != signer {
			t.Errorf("%s has changed the keys", path)
		}
	}
	wantRefused("keys are already configured", "config/ca", values{"key_type": "ed25519"})
	wantRefused("keys are already configured", "config/ca", other)
	wantRefused("new issuer_name", "issuers/import", values{"key_type": "ed25519"})
	wantRefused("new issuer_name", "issuers/import", values{"key_type": "ed25519", "set_default": true})

	old := m.Must(engine.Read, "config/ca", nil)["issuer_id"].(string)
	next := values{"key_type": "ed25519", "set_default": true}
	m.Write("issuers/import/next", with(next, values{}))
	wantRefused("already in use", "issuers/import/next", next)
	wantRefused("keys are already configured", "config/ca", first)
	wantRefused("another default issuer", "issuers/import", with(first, values{"set_default": true}))
	m.Must(engine.Delete, "issuer/"+old, nil)
	wantRefused("keys are already configured", "config/ca", first)
	wantRefused("was deleted", "issuers/import/first", first)

	m.Must(engine.Delete, "config/ca", nil) // Terraform replaces its resource this way
	m.Is(m.Write("config/ca", with(first, values{})), "public_key", first["public_key"])
}

func TestMountCanAllowReplacement(t *testing.T) {
	m := newMount(t, nil)
	key := values{"key_type": "ecdsa-sha2-nistp256", "key_bits": int64(4096)}
	m.Is(m.Write("config/issuers", values{"disable_replacement": false}), "disable_replacement", false)
	m.Warns("config/ca", key, "replaces")
	backup := m.Store
	m.Write("config/issuers", values{"disable_replacement": true})
	m.Restore(backup)
	m.Write("issuers/import/next", with(key, values{}))
	m.Is(m.Write("config/issuers", values{"default": "next"}), "disable_replacement", true)
	m.Refused(fsm.Invalid, "delete them before reconfiguring", engine.Write, "config/ca", key)
}
