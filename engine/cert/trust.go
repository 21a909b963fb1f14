package cert

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/internal/pemfile"
)

// trustedEntry is an entry with its parsed certificates.
type trustedEntry struct {
	*entry
	certs []*x509.Certificate
	// pinned means that certs are client certificates. Certificates signed by them are not trusted.
	pinned bool
}

// parseTrusted parses the certificates of an entry. If the first is a CA, all must be CAs.
// Otherwise the entry pins its client certificates and ignores any CAs, which PEM files often
// include as the chain.
func parseTrusted(e *entry) (*trustedEntry, error) {
	certs, err := parseCertificates(e.Certificate)
	if err != nil {
		return nil, engine.Invalid("failed to parse certificate: %v", err)
	}
	t := &trustedEntry{entry: e, certs: certs}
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
		c, err := x509.ParseCertificate(block.Bytes)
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

// trustStore holds all entries of a mount and the pool of their CAs.
type trustStore struct {
	entries []*trustedEntry // pinned entries first, then sorted by name
	roots   *x509.CertPool
}

// maxTrusted limits the total of entries and CRLs in a mount. A login reads all of them, and a
// transaction has at most fsm.MaxTransactItems reads. The margin allows for concurrent creations
// that exceed maxTrusted.
const maxTrusted = 4000

// checkCapacity fails if the mount cannot hold another entry or CRL.
func checkCapacity(tx *engine.Tx) error {
	if len(tx.Names("cert/", "", maxTrusted))+len(tx.Names("crl/", "", maxTrusted)) >= maxTrusted {
		return engine.Invalid("a mount has at most %d entries and CRLs together: use another mount, "+
			"or one entry for an authority instead of many for its certificates", maxTrusted)
	}
	return nil
}

// loadTrustStore reads all entries. All of them belong in the transaction's read set, because the
// first match wins and a change to any entry can alter the result.
func loadTrustStore(tx *engine.Tx) (*trustStore, error) {
	all := &trustStore{roots: x509.NewCertPool()}
	for _, name := range tx.List("cert/") {
		e, err := loadEntry(tx, name)
		if err != nil {
			return nil, err
		}
		t, err := parseTrusted(e)
		if err != nil {
			// Drop the error code: a corrupt entry is an internal error, not a bad request.
			return nil, fmt.Errorf("parsing stored certificate entry %q: %w", name, errors.New(err.Error()))
		}
		if !t.pinned {
			for _, c := range t.certs {
				all.roots.AddCert(c)
			}
		}
		all.entries = append(all.entries, t)
	}
	slices.SortFunc(all.entries, func(a, b *trustedEntry) int {
		if a.pinned != b.pinned {
			if a.pinned {
				return -1
			}
			return 1
		}
		return strings.Compare(a.name, b.name)
	})
	return all, nil
}

// chains returns all chains from the client's certificate, sent[0], to a trusted certificate. If
// there is none, it returns the verification error.
func (t *trustStore) chains(sent []*x509.Certificate, now time.Time) ([][]*x509.Certificate, error) {
	opts := x509.VerifyOptions{
		Roots: t.roots, Intermediates: x509.NewCertPool(), CurrentTime: now,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	for _, c := range sent[1:] {
		opts.Intermediates.AddCert(c)
	}
	chains, err := sent[0].Verify(opts)
	if slices.ContainsFunc(t.entries, func(e *trustedEntry) bool { return e.pinned && e.contains(sent[0]) }) {
		// Use a separate pool, so that a pinned certificate verifies only itself.
		opts.Roots = x509.NewCertPool()
		opts.Roots.AddCert(sent[0])
		var pinnedChains [][]*x509.Certificate
		pinnedChains, err = sent[0].Verify(opts)
		chains = append(chains, pinnedChains...)
	}
	if len(chains) > 0 {
		return chains, nil
	}
	return nil, err
}

func (t *trustedEntry) contains(c *x509.Certificate) bool {
	return slices.ContainsFunc(t.certs, c.Equal)
}

// matches reports whether the chain contains a certificate of the entry, and the client's certificate
// satisfies the entry's constraints.
func (t *trustedEntry) matches(chain []*x509.Certificate) bool {
	return slices.ContainsFunc(chain, t.contains) && t.allows(chain[0])
}
