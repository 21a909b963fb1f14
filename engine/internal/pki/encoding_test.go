package pki

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/json"
	"math/big"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

// importRoot imports a root with its key, as the issuer "imported".
func (m testMount) importRoot(c x509.Certificate) {
	m.Helper()
	c.SerialNumber, c.NotAfter = big.NewInt(1), m.root.NotAfter
	c.IsCA, c.BasicConstraintsValid, c.KeyUsage = true, true, caUsages
	der := must(x509.CreateCertificate(rand.Reader, &c, &c, testKey.Public(), testKey))
	bundle := toPEM(pemCertificate, der) + "\n" + toPEM(pemPrivateKey, must(x509.MarshalPKCS8PrivateKey(testKey)))
	id := m.Write("issuers/import/bundle", values{"pem_bundle": bundle})["imported_issuers"].([]issuerID)[0]
	m.Write("issuer/"+string(id), values{"issuer_name": "imported"})
}

func TestListsKeepUnnamedAttributesInHex(t *testing.T) {
	m := newMount(t)
	email := pkix.AttributeTypeAndValue{Type: oidEmailAddress, Value: "a@b"}
	m.importRoot(x509.Certificate{Subject: pkix.Name{CommonName: "CA", ExtraNames: []pkix.AttributeTypeAndValue{email}}})
	m.setRole(values{"allow_any_name": true, "issuer_ref": "imported", "ttl": time.Hour})
	m.Write("issue/r", values{"common_name": "a"})
	const name = `"CN=CA,1.2.840.113549.1.9.1=#0c03614062"`
	for path, want := range map[string]int{"issuers": 2, "certs/detailed": 1} {
		if got := string(must(json.Marshal(m.Must(engine.List, path, nil)))); strings.Count(got, name) != want {
			t.Errorf("%s: got %s, want %s %d times", path, got, name, want)
		}
	}
}

func TestIssuerWithAMappedAddressSigns(t *testing.T) {
	m := newMount(t)
	address := asn1.RawValue{Class: asn1.ClassContextSpecific, Tag: tagIP, Bytes: net.ParseIP("::ffff:10.0.0.1")}
	m.importRoot(x509.Certificate{
		Subject:         pkix.Name{CommonName: "CA"},
		ExtraExtensions: []pkix.Extension{{Id: oidAltNames, Value: must(asn1.Marshal([]asn1.RawValue{address}))}},
	})
	m.setRole(values{"allow_any_name": true, "issuer_ref": "imported", "ttl": time.Hour})
	m.Write("issue/r", values{"common_name": "a"})
}

// Policies do not see such a name, but OpenSSL reads it.
func TestCommonNameAsUniversalStringIsNotSigned(t *testing.T) {
	m := newMount(t)
	name := pkix.AttributeTypeAndValue{Type: oidCommonName, Value: asn1.RawValue{Tag: 28, Bytes: []byte{0, 0, 0, 'a'}}}
	csr := csrOf(x509.CertificateRequest{Subject: pkix.Name{ExtraNames: []pkix.AttributeTypeAndValue{name}}})
	m.Refused(fsm.Invalid, "would not be valid", engine.Write, "sign-verbatim", values{"csr": csr, "ttl": time.Hour})
}
