package reference

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"net/url"

	"golang.org/x/crypto/ocsp"
)

func preparePKI(l *lab) {
	l.mount("other-pki/", "pki")
	other := l.asRoot("POST other-pki/root/generate/exported", object{"common_name": "Partner", "key_type": "ec"})
	l.values["<CA certificate>"] = func() string { return other.at("data", "certificate") }
	l.values["<CA certificate and key>"] = func() string {
		return other.at("data", "certificate") + "\n" + other.at("data", "private_key")
	}
	l.values["<private key>"] = func() string {
		return l.asRoot("POST other-pki/keys/generate/exported", object{"key_type": "ec"}).at("data", "private_key")
	}

	issued := func(field string) string { return l.last["POST pki/issue/{role}"].at("data", field) }
	der := func(field string) []byte {
		block, _ := pem.Decode([]byte(issued(field)))
		if block == nil {
			l.Fatalf("the example of pki/issue has returned no %s", field)
		}
		return block.Bytes
	}
	check := func(err error) {
		if err != nil {
			l.Fatal(err)
		}
	}
	l.values["<serial>"] = func() string { return issued("serial_number") }
	l.values["<key of the certificate>"] = func() string { return issued("private_key") }
	l.values["<CSR>"] = func() string {
		key, err := x509.ParseECPrivateKey(der("private_key"))
		check(err)
		template := &x509.CertificateRequest{Subject: pkix.Name{CommonName: "www.example.com"}}
		csr, err := x509.CreateCertificateRequest(rand.Reader, template, key)
		check(err)
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: csr}))
	}
	l.values["<OCSP request>"] = func() string {
		pair, err := x509.ParseCertificates(append(der("certificate"), der("issuing_ca")...))
		check(err)
		request, err := ocsp.CreateRequest(pair[0], pair[1], nil)
		check(err)
		return base64.StdEncoding.EncodeToString(request)
	}
	l.values["<escaped OCSP request>"] = func() string { return url.QueryEscape(l.values["<OCSP request>"]()) }
}
