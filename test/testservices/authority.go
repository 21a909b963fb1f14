package testservices

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"path/filepath"
	"testing"
	"time"
)

// Authority issues certificates.
type Authority struct {
	t    testing.TB
	Cert *x509.Certificate
	// Chain holds the intermediate certificates that a client must send.
	Chain [][]byte
	key   *ecdsa.PrivateKey
}

// NewAuthority creates a root CA. By default, its certificate and all that it issues are valid from
// an hour before now until a day after.
func NewAuthority(t testing.TB, name string, now time.Time) *Authority {
	t.Helper()
	a := &Authority{t: t}
	return a.sign(caTemplate(name, now))
}

func caTemplate(name string, now time.Time) *x509.Certificate {
	return &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-time.Hour), NotAfter: now.Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
}

// Key returns the signing key.
func (a *Authority) Key() crypto.Signer { return a.key }

// Below creates an intermediate CA signed by a.
func (a *Authority) Below(name string, change ...func(c *x509.Certificate)) *Authority {
	a.t.Helper()
	c := caTemplate(name, a.Cert.NotBefore.Add(time.Hour))
	for _, f := range change {
		f(c)
	}
	b := a.sign(c)
	b.Chain = append([][]byte{b.Cert.Raw}, a.Chain...)
	return b
}

// sign generates a key and a certificate for it. The certificate is self-signed if a has none.
func (a *Authority) sign(c *x509.Certificate) *Authority {
	a.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		a.t.Fatal(err)
	}
	parent, signer := a.Cert, a.key
	if parent == nil {
		parent, signer = c, key
	}
	if c.SerialNumber == nil {
		if c.SerialNumber, err = rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120)); err != nil {
			a.t.Fatal(err)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, c, parent, &key.PublicKey, signer)
	if err != nil {
		a.t.Fatal(err)
	}
	made, err := x509.ParseCertificate(der)
	if err != nil {
		a.t.Fatal(err)
	}
	return &Authority{t: a.t, Cert: made, key: key}
}

// Issue creates a client certificate and its key. The change functions modify the template.
func (a *Authority) Issue(name string, change ...func(c *x509.Certificate)) *tls.Certificate {
	a.t.Helper()
	c := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: a.Cert.NotBefore, NotAfter: a.Cert.NotAfter,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		KeyUsage:    x509.KeyUsageDigitalSignature,
	}
	for _, f := range change {
		f(c)
	}
	made := a.sign(c)
	return &tls.Certificate{
		Certificate: append([][]byte{made.Cert.Raw}, a.Chain...), PrivateKey: made.key, Leaf: made.Cert,
	}
}

// Reissue creates another certificate for the key of old, as a renewal does.
func (a *Authority) Reissue(old *tls.Certificate) *tls.Certificate {
	a.t.Helper()
	template := *old.Leaf
	template.SerialNumber = nil // a random one
	der, err := x509.CreateCertificate(rand.Reader, &template, a.Cert, old.Leaf.PublicKey, a.key)
	if err != nil {
		a.t.Fatal(err)
	}
	renewed := &tls.Certificate{Certificate: append([][]byte{der}, a.Chain...), PrivateKey: old.PrivateKey}
	renewed.Leaf = State(a.t, renewed).PeerCertificates[0]
	return renewed
}

// PEM returns the CA certificate in PEM.
func (a *Authority) PEM() string { return PEM(a.Cert) }

// PEM encodes certificates as a PEM bundle.
func PEM(certs ...*x509.Certificate) string {
	text := ""
	for _, c := range certs {
		text += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}))
	}
	return text
}

// Revoke returns a PEM-encoded CRL that lists certs.
func (a *Authority) Revoke(certs ...*x509.Certificate) string {
	a.t.Helper()
	list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: a.Cert.NotBefore, NextUpdate: a.Cert.NotAfter}
	for _, c := range certs {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, x509.RevocationListEntry{
			SerialNumber: c.SerialNumber, RevocationTime: a.Cert.NotBefore,
		})
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, a.Cert, a.key)
	if err != nil {
		a.t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der}))
}

// Files writes a certificate chain and its key to temporary files and returns their paths.
func Files(t testing.TB, c *tls.Certificate) (cert, key string) {
	t.Helper()
	dir := t.TempDir()
	cert, key = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	writeFile(t, cert, PEM(State(t, c).PeerCertificates...))
	writeFile(t, key, keyPEM(t, c.PrivateKey))
	return cert, key
}

func keyPEM(t testing.TB, key crypto.PrivateKey) string {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}

// State returns the state of a TLS connection on which the client presented c.
func State(t testing.TB, c *tls.Certificate) *tls.ConnectionState {
	t.Helper()
	s := &tls.ConnectionState{HandshakeComplete: true}
	for _, der := range c.Certificate {
		parsed, err := x509.ParseCertificate(der)
		if err != nil {
			t.Fatal(err)
		}
		s.PeerCertificates = append(s.PeerCertificates, parsed)
	}
	return s
}
