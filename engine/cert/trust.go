package cert

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/internal/certparse"
	"github.com/tokengrove/grove/internal/pemfile"
)

// trustedCertificates are the parsed certificates of an entry.
type trustedCertificates struct {
	certs []*x509.Certificate
	// pinned means that certs are client certificates. Certificates signed by them are not trusted.
	pinned bool
}

// parseTrusted parses the certificates of an entry. If the first is a CA, all must be CAs.
// Otherwise the entry pins its client certificates and ignores any CAs, which PEM files often
// include as the chain.
func parseTrusted(text string) (*trustedCertificates, error) {
	certs, err := parseCertificates(text)
	if err != nil {
		return nil, engine.Invalid("failed to parse certificate: %v", err)
	}
	t := &trustedCertificates{certs: certs}
	isCA := func(c *x509.Certificate) bool { return c.IsCA }
	if t.pinned = !isCA(t.certs[0]); t.pinned {
		t.certs = slices.DeleteFunc(t.certs, isCA)
		if !slices.ContainsFunc(t.certs, allowsClientAuth) {
			return nil, engine.Invalid(
				"nonCA certificates should have TLS client authentication set as an extended key usage")
		}
		return t, nil
	}
	if i := slices.IndexFunc(t.certs, func(c *x509.Certificate) bool { return !c.IsCA }); i >= 0 {
		return nil, engine.Invalid("certificate %d is not a CA, but the first one is: put it in a separate entry", i+1)
	}
	return t, nil
}

// parseCertificates parses one or more PEM certificates.
func parseCertificates(text string) ([]*x509.Certificate, error) {
	var all []*x509.Certificate
	for rest := []byte(text); ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		c, err := certparse.Certificate(block.Bytes)
		if err != nil || block.Type != "CERTIFICATE" {
			return nil, fmt.Errorf("block %d, a %s, is not a valid certificate", len(all)+1, block.Type)
		}
		all = append(all, c)
	}
	if len(all) == 0 {
		_, cause := pemfile.Decode(text)
		return nil, cmp.Or(cause, errors.New("want one or more PEM certificates"))
	}
	return all, nil
}

// allowsClientAuth reports whether the extended key usage of c permits TLS client authentication.
func allowsClientAuth(c *x509.Certificate) bool {
	return len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) == 0 || slices.Contains(c.ExtKeyUsage,
		x509.ExtKeyUsageClientAuth) || slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
}
