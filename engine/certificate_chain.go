package engine

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/asn1"
	"math/big"
)

// CertificateRef identifies an X.509 certificate.
type CertificateRef struct {
	Serial []byte            // as in Serial
	Digest [sha256.Size]byte // of the TBSCertificate
	// Signature is a digest that tells the certificate from a copy which another key has signed.
	Signature [sha256.Size]byte
}

// CertificateRefOf returns the reference to a certificate. Of an ECDSA signature only R counts: anybody
// can compute a second valid S, but only the signer can make a signature with that R.
func CertificateRefOf(c *x509.Certificate) CertificateRef {
	signature := c.Signature
	var pair struct{ R, S *big.Int }
	if _, err := asn1.Unmarshal(signature, &pair); err == nil {
		signature = pair.R.Bytes()
	}
	return CertificateRef{[]byte(SerialOf(c.SerialNumber)), sha256.Sum256(c.RawTBSCertificate), sha256.Sum256(signature)}
}

// CertificateRefs returns the references to the certificates of a chain.
func CertificateRefs(chain []*x509.Certificate) []CertificateRef {
	refs := make([]CertificateRef, len(chain))
	for i, c := range chain {
		refs[i] = CertificateRefOf(c)
	}
	return refs
}

// ErrCertificateRevoked refuses the login or the renewal of a client certificate.
var ErrCertificateRevoked = Invalid("the client certificate, or an authority above it, is revoked")

// KeylessRole is the Role of a certificate that a client has sent to a mount which lacked the key of its
// issuer. No role can have this name.
const KeylessRole = "(keyless)"
