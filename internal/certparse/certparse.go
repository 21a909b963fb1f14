// Package certparse parses the X.509 certificates that the cluster stores. It accepts the same names and
// addresses in every release, whereas package x509 has changed both with Go 1.27. A single stored certificate
// that a node cannot parse would stop its whole mount.
package certparse

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
)

// Certificate is x509.ParseCertificate with two differences. It accepts IPv4-mapped IPv6 addresses. It refuses
// an attribute of a name that is not a string, because policies and constraints would not see its value.
func Certificate(der []byte) (*x509.Certificate, error) {
	c, err := x509.ParseCertificate(der)
	if err != nil {
		if c, err = parseWithMappedAddresses(der); err != nil {
			return nil, err
		}
	}
	for _, attribute := range slices.Concat(c.Subject.Names, c.Issuer.Names) {
		if _, isString := attribute.Value.(string); !isString {
			return nil, fmt.Errorf("the attribute %s of a name has an unsupported type: use UTF8String", attribute.Type)
		}
	}
	return c, nil
}

// parseWithMappedAddresses parses a copy in which the mapped addresses are ordinary ones. The result points into
// that copy, so restoring the copy restores its raw bytes and its addresses.
func parseWithMappedAddresses(der []byte) (*x509.Certificate, error) {
	const tagIPAddress = 0x87
	masked := der
	for _, length := range []byte{net.IPv6len, 2 * net.IPv6len} { // an alternative name, and a constraint with its mask
		start := append([]byte{tagIPAddress, length}, make([]byte, 10)...)
		mapped, ordinary := slices.Concat(start, []byte{0xff, 0xff}), slices.Concat(start, []byte{0xff, 0xfe})
		masked = bytes.ReplaceAll(masked, mapped, ordinary)
	}
	c, err := x509.ParseCertificate(masked)
	copy(masked, der)
	return c, err
}
