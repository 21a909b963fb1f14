package cert

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"math/big"
)

// responseData holds the leading fields of the signed part of an OCSP response (RFC 6960, 4.2.1).
type responseData struct {
	Version   int `asn1:"optional,explicit,default:0,tag:0"`
	Responder asn1.RawValue
	Produced  asn1.RawValue
	Responses []struct{ CertID certID }
}

// certID identifies the certificate that a status refers to.
type certID struct {
	Algorithm       pkix.AlgorithmIdentifier // the hash algorithm
	IssuerName, Key []byte                   // hashes of the issuer's name and public key
	Serial          *big.Int
}

// matchesIssuer reports whether the first status with the serial number of c also names the issuer
// of c. Serial numbers are unique only within one CA.
func matchesIssuer(signed []byte, c, issuer *x509.Certificate, h crypto.Hash) bool {
	var s responseData
	var key struct {
		Algorithm pkix.AlgorithmIdentifier
		Key       asn1.BitString
	}
	if _, err := asn1.Unmarshal(signed, &s); err != nil || !h.Available() {
		return false
	}
	if _, err := asn1.Unmarshal(issuer.RawSubjectPublicKeyInfo, &key); err != nil {
		return false
	}
	sum := func(b []byte) []byte {
		w := h.New()
		w.Write(b)
		return w.Sum(nil)
	}
	for _, r := range s.Responses {
		if id := &r.CertID; id.Serial.Cmp(c.SerialNumber) == 0 {
			return bytes.Equal(id.IssuerName, sum(issuer.RawSubject)) && bytes.Equal(id.Key, sum(key.Key.RightAlign()))
		}
	}
	return false
}
