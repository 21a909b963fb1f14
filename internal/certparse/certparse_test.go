package certparse

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"net"
	"slices"
	"testing"
)

func TestMappedAddressesStayAsSigned(t *testing.T) {
	address, mask := net.ParseIP("::ffff:10.0.0.0"), net.CIDRMask(104, 128)
	template := &x509.Certificate{IsCA: true, BasicConstraintsValid: true, ExtraExtensions: []pkix.Extension{
		{Id: asn1.ObjectIdentifier{2, 5, 29, 17}, Value: slices.Concat([]byte{0x30, 18, 0x87, 16}, address)},
		{Id: asn1.ObjectIdentifier{2, 5, 29, 30}, Value: slices.Concat[[]byte]([]byte{0x30, 38, 0xa1, 36, 0x30, 34, 0x87, 32}, address, mask)},
	}}
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	c, err := Certificate(der)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.CheckSignatureFrom(c); err != nil || !bytes.Equal(c.Raw, der) {
		t.Errorf("got the error %v and the bytes %x, want a valid signature and %x", err, c.Raw, der)
	}
	if !c.IPAddresses[0].Equal(address) || !c.ExcludedIPRanges[0].IP.Equal(address) {
		t.Errorf("got the addresses %v and the ranges %v, want %v in both", c.IPAddresses, c.ExcludedIPRanges, address)
	}
	if _, err := Certificate(der[:len(der)-1]); err == nil {
		t.Error("got no error for a truncated certificate")
	}
}
