package main

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"
)

// differing returns the fields in which two answers differ.
func differing(a, b object) string {
	random := []string{"serial_number", "ciphertext"}
	return strings.Join(differingFields(describe(response{Data: a}, random), describe(response{Data: b}, random),
		time.Second), " ")
}

func TestFieldsAreCompared(t *testing.T) {
	batch := func(item object) object { return object{"batch_results": []any{item}} }
	for name, c := range map[string]struct {
		a, b object
		want string
	}{
		"type":              {object{"ttl": 1.0}, object{"ttl": "1"}, "ttl"},
		"null is not empty": {object{"ou": nil}, object{"ou": []any{}}, "ou"},
		"missing null":      {object{"ou": nil}, object{}, "ou"},
		"missing object":    {object{"keys": object{"1": "a"}}, object{}, "keys"},
		"close times":       {object{"expiration": 2e9}, object{"expiration": 2e9 + 1}, ""},
		"distant times":     {object{"expiration": 2e9}, object{"expiration": 2e9 + 2}, "expiration"},
		"form of a time":    {object{"expiration": 2e9}, object{"expiration": "2033-05-18T03:33:20Z"}, "expiration.form"},
		"random value":      {object{"ciphertext": "vault:v1:a"}, object{"ciphertext": "vault:v1:b"}, ""},
		"key version":       {object{"ciphertext": "vault:v1:a"}, object{"ciphertext": "vault:v2:a"}, "ciphertext"},
		"item of a batch":   {batch(object{"valid": true}), batch(object{"valid": false}), "batch_results.0.valid"},
		"wording of errors": {batch(object{"error": "a"}), batch(object{"error": "b"}), ""},
	} {
		if got := differing(c.a, c.b); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestCertificatesAreComparedByContent(t *testing.T) {
	keys := keyRing{}
	root := newAuthority("root", keys.get("p256 root"), day, nil)
	issue := func(change func(*x509.Certificate)) object {
		template := &x509.Certificate{
			Subject: pkix.Name{CommonName: "a"}, DNSNames: []string{"a", "b"}, NotAfter: root.certificate.NotAfter,
		}
		change(template)
		key := keyRing{}.get("p256")
		c := root.sign(template, key)
		return object{
			"certificate": encodePEM("CERTIFICATE", c.Raw), "serial_number": serialText(c.SerialNumber),
			"issuing_ca": encodePEM("CERTIFICATE", root.certificate.Raw), "private_key": privateKeyPEM(key),
		}
	}
	usual := issue(func(*x509.Certificate) {})
	for want, change := range map[string]func(*x509.Certificate){
		"":                                func(c *x509.Certificate) { c.DNSNames = []string{"b", "a"} },
		"certificate.names":               func(c *x509.Certificate) { c.DNSNames = []string{"a"} },
		"certificate.subject":             func(c *x509.Certificate) { c.Subject.Country = []string{"DE"} },
		"certificate.not_after":           func(c *x509.Certificate) { c.NotAfter = c.NotAfter.Add(time.Minute) },
		"certificate.key_usage":           func(c *x509.Certificate) { c.KeyUsage = x509.KeyUsageCertSign },
		"certificate.basic_constraints":   func(c *x509.Certificate) { c.BasicConstraintsValid = true },
		"certificate.extension_2_5_29_30": func(c *x509.Certificate) { c.PermittedDNSDomains = []string{"a"} },
	} {
		if got := differing(usual, issue(change)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	mixed := issue(func(*x509.Certificate) {})
	mixed["certificate"] = usual["certificate"]
	if got, want := differing(usual, mixed), "certificate.serial_matches private_key"; got != want {
		t.Errorf("with another answer's certificate: got %q, want %q", got, want)
	}
}

func TestSSHCertificatesAreComparedByContent(t *testing.T) {
	signer := must(ssh.NewSignerFromKey(keyRing{}.get("ed25519")))
	sign := func(signed, shown string) object {
		c := &ssh.Certificate{Key: signer.PublicKey(), ValidPrincipals: []string{signed}}
		if err := c.SignCert(rand.Reader, signer); err != nil {
			t.Fatal(err)
		}
		c.ValidPrincipals = []string{shown}
		return object{"signed_key": string(ssh.MarshalAuthorizedKey(c))}
	}
	for want, other := range map[string]object{
		"": sign("alice", "alice"), "signed_key.principals": sign("bob", "bob"), "signed_key.verifies": sign("bob", "alice"),
	} {
		if got := differing(sign("alice", "alice"), other); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
