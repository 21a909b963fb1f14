package main

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"net"
	"net/url"
	"strings"
	"time"
)

// must is for operations on the program's own keys and literals, which fail only by a bug.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// keyRing generates each private key once. A name is a type, optionally with a blank and a purpose.
type keyRing map[string]crypto.Signer

func (k keyRing) get(name string) crypto.Signer {
	if k[name] != nil {
		return k[name]
	}
	curves := map[string]elliptic.Curve{"p224": elliptic.P224(), "p384": elliptic.P384(), "p521": elliptic.P521()}
	switch keyType, _, _ := strings.Cut(name, " "); keyType {
	case "rsa":
		k[name] = must(rsa.GenerateKey(rand.Reader, 2048))
	case "rsa1024":
		k[name] = must(rsa.GenerateKey(rand.Reader, 1024))
	case "ed25519":
		k[name] = ed25519.NewKeyFromSeed([]byte(rand.Text() + rand.Text())[:ed25519.SeedSize])
	default:
		k[name] = must(ecdsa.GenerateKey(cmp.Or(curves[keyType], elliptic.P256()), rand.Reader))
	}
	return k[name]
}

func encodePEM(blockType string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: blockType, Bytes: der}))
}

func privateKeyPEM(key crypto.Signer) string {
	return encodePEM("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(key)))
}

// authority is a CA that both servers import.
type authority struct {
	certificate *x509.Certificate
	key         crypto.Signer
}

// newAuthority returns a root if parent is nil, and otherwise an intermediate with a path length of 1.
func newAuthority(name string, key crypto.Signer, life time.Duration, parent *authority) authority {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-30 * day), NotAfter: time.Now().Add(life),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	if parent == nil {
		parent = &authority{template, key}
	} else {
		template.MaxPathLen = 1
	}
	return authority{parent.sign(template, key), key}
}

func (a authority) sign(template *x509.Certificate, key crypto.Signer) *x509.Certificate {
	return must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, template, a.certificate,
		key.Public(), a.key))))
}

// csrExtensions are the values of the input csr.extension.
var csrExtensions = map[string]pkix.Extension{
	"ca":        {Id: []int{2, 5, 29, 19}, Critical: true, Value: []byte{0x30, 3, 1, 1, 0xff}},
	"leaf":      {Id: []int{2, 5, 29, 19}, Critical: true, Value: []byte{0x30, 0}},
	"signature": {Id: []int{2, 5, 29, 15}, Critical: true, Value: []byte{3, 2, 7, 0x80}},
	"cert-sign": {Id: []int{2, 5, 29, 15}, Critical: true, Value: []byte{3, 2, 1, 6}},
	"key-id":    {Id: []int{2, 5, 29, 14}, Value: []byte{4, 2, 1, 2}},
	"client-auth": {Id: []int{2, 5, 29, 37},
		Value: must(asn1.Marshal([]asn1.ObjectIdentifier{{1, 3, 6, 1, 5, 5, 7, 3, 2}}))},
	"private": {Id: []int{1, 3, 6, 1, 4, 1, 32473, 1}, Value: []byte{5, 0}},
}

// csr returns the signing request that the inputs of the part "csr" describe.
func (k keyRing) csr(in inputs) string {
	template := &x509.CertificateRequest{
		Subject: pkix.Name{
			CommonName: usualName, Organization: in.list("csr.organization"), SerialNumber: in.text("csr.serial_number"),
		},
		DNSNames: in.list("csr.dns"), EmailAddresses: in.list("csr.email"),
	}
	if _, ok := in["csr.common_name"]; ok {
		template.Subject.CommonName = in.text("csr.common_name")
	}
	for _, ip := range in.list("csr.ip") {
		template.IPAddresses = append(template.IPAddresses, net.ParseIP(ip))
	}
	for _, uri := range in.list("csr.uri") {
		template.URIs = append(template.URIs, must(url.Parse(uri)))
	}
	for _, name := range in.list("csr.extension") {
		template.ExtraExtensions = append(template.ExtraExtensions, csrExtensions[name])
	}
	der := must(x509.CreateCertificateRequest(rand.Reader, template, k.get(in.text("csr.key"))))
	text := encodePEM("CERTIFICATE REQUEST", der)
	switch in.text("csr.file") {
	case "crlf":
		return strings.ReplaceAll(text, "\n", "\r\n")
	case "keytool":
		return encodePEM("NEW CERTIFICATE REQUEST", der)
	case "comment":
		return "Certificate Request:\n" + text + "\n"
	case "wrong signature":
		der[len(der)-2]++
		return encodePEM("CERTIFICATE REQUEST", der)
	}
	return text
}
