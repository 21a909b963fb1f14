package sshca

import (
	"crypto/ed25519"
	"maps"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
)

type (
	values = engine.Values
	pairs  = map[string]string
)

// userKey is the key that the tests have signed.
var userKey = func() string {
	key, _ := ssh.NewPublicKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public())
	return string(ssh.MarshalAuthorizedKey(key))
}()

type testMount struct{ *enginetest.TestMount }

// newMount returns a mount with an issuer and the role "r". That allows the user "app" unless the
// settings say otherwise.
func newMount(t *testing.T, settings values) testMount {
	m := testMount{enginetest.New(t, New())}
	m.Write("config/ca", values{"key_type": "ed25519"})
	m.Write("roles/r", with(settings, values{
		"key_type": "ca", "allow_user_certificates": true, "allowed_users": "app", "default_user": "app",
	}))
	return m
}

// with returns v together with the defaults.
func with(v, defaults values) values {
	maps.Copy(defaults, v)
	return defaults
}

// sign asks the role "r" for a certificate.
func (m testMount) sign(v values) (*ssh.Certificate, error) {
	m.Helper()
	rs, err := m.Do(engine.Write, "sign/r", with(v, values{"public_key": userKey}))
	if err != nil {
		return nil, err
	}
	cert, err := parseCertificate(rs.Data["signed_key"].(string))
	if err != nil || !hasValidSignature(cert) {
		m.Fatalf("the response has no valid certificate: %v, %v", rs.Data, err)
	}
	return cert, nil
}

func (m testMount) mustSign(v values) *ssh.Certificate {
	m.Helper()
	cert, err := m.sign(v)
	if err != nil {
		m.Fatal(err)
	}
	return cert
}

// file returns the body of a response that is not JSON.
func (m testMount) file(path string) string {
	m.Helper()
	rs, err := m.Do(engine.Read, path, nil)
	if err != nil {
		m.Fatalf("%s: %v", path, err)
	}
	return string(rs.Raw.Body)
}

func line(key ssh.PublicKey) string { return string(ssh.MarshalAuthorizedKey(key)) }
