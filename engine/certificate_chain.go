package engine

import (
	"crypto/sha256"
	"crypto/x509"
	"strings"
)

// CertificateRef identifies an X.509 certificate by its signed content. The signature does not count,
// because anybody can turn one ECDSA signature into a second valid one.
type CertificateRef struct {
	Serial []byte            // as in Serial
	Digest [sha256.Size]byte // of the TBSCertificate
}

// CertificateRefs returns the references to the certificates of a chain.
func CertificateRefs(chain []*x509.Certificate) []CertificateRef {
	refs := make([]CertificateRef, len(chain))
	for i, c := range chain {
		refs[i] = CertificateRef{[]byte(SerialOf(c.SerialNumber)), sha256.Sum256(c.RawTBSCertificate)}
	}
	return refs
}

// ErrCertificateRevoked refuses the login or the renewal of a client certificate.
var ErrCertificateRevoked = Invalid("the client certificate, or an authority above it, is revoked")

// NoLoginMark ends the serial number of a certificate that must not log in; see Client.MayObtainLogin.
// The issuer chooses and signs that number, so the mark holds without a stored certificate, after any
// restore, and in other clusters.
const NoLoginMark = "\x9e\x0b\x6c\xd1\x47\xa3"

// BarsLogin reports whether the number ends with NoLoginMark.
func (s Serial) BarsLogin() bool { return strings.HasSuffix(string(s), NoLoginMark) }
