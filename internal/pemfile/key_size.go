package pemfile

import (
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"
)

const (
	// maxRSABits is also the limit of crypto/tls for the keys of a peer. The work for a signature grows with the
	// square of the size, and cannot be canceled.
	maxRSABits = 8192
	// maxPrivateKeyBytes has room for a key of maxRSABits. Parsing a larger one is costly by itself.
	maxPrivateKeyBytes = 5 << 10
)

var errKeySize = fmt.Errorf("an RSA key may have at most %d bits", maxRSABits)

// isOversized reports whether a public key is an RSA key with more than maxRSABits.
func isOversized(key any) bool {
	k, ok := key.(*rsa.PublicKey)
	return ok && k.N.BitLen() > maxRSABits
}

// CheckKeySizes fails if Decode or package pem finds an oversized key in text. It ignores all other faults.
func CheckKeySizes(text string) error {
	blocks, _ := Decode(text)
	for b, rest := pem.Decode([]byte(text)); b != nil; b, rest = pem.Decode(rest) {
		blocks = append(blocks, b)
	}
	for _, b := range blocks {
		if isOversized(publicKeyOf(b.Bytes)) || strings.HasSuffix(b.Type, PrivateKey) && len(b.Bytes) > maxPrivateKeyBytes {
			return errKeySize
		}
	}
	return nil
}

// publicKeyOf returns the key of a certificate or a public key, and otherwise nil.
func publicKeyOf(der []byte) any {
	if c, err := x509.ParseCertificate(der); err == nil {
		return c.PublicKey
	}
	if key, err := x509.ParsePKCS1PublicKey(der); err == nil {
		return key
	}
	key, _ := x509.ParsePKIXPublicKey(der)
	return key
}
