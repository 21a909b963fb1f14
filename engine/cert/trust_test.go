package cert

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"net"
	"slices"
	"testing"
)

func TestAuthorityThatExcludesMappedAddressesIsTrusted(t *testing.T) {
	w := newTestMount(t, nil)
	// NameConstraints with the excluded subtree ::ffff:0:0/96, which package x509 refuses to encode.
	value := slices.Concat[[]byte]([]byte{0x30, 38, 0xa1, 36, 0x30, 34, 0x87, 32}, net.ParseIP("::ffff:0:0"), net.CIDRMask(96, 128))
	ca := *w.ca.Cert
	ca.ExtraExtensions = []pkix.Extension{{Id: asn1.ObjectIdentifier{2, 5, 29, 30}, Value: value}}
	der, err := x509.CreateCertificate(rand.Reader, &ca, &ca, ca.PublicKey, w.ca.Key())
	if err != nil {
		t.Fatal(err)
	}
	w.Write("certs/web", values{"certificate": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))})
	w.wantLogin("web", "", w.ca.Issue("bob"), nil)
}
