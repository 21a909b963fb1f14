package pki

import (
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/tokengrove/grove/cluster/seal"
)

// ErrForeignPeer is wrapped by the errors about a certificate that was not signed by an authority
// of the cluster, or that names another cluster.
var ErrForeignPeer = errors.New("the peer is not a node of this cluster")

// Bundle is the part of the credentials that all members share: the trusted authorities and the
// seal key.
type Bundle struct {
	// Version counts the committed rotation steps.
	Version     uint64
	Authorities []Authority
	Issuer      int // index of the authority that signs new certificates
	// SealKey encrypts the cluster's data keys. A rotation of the authorities does not change it.
	SealKey seal.Key
	// sealGeneration and otherSealKeys are the other parts of seal.Keys.
	sealGeneration uint32
	otherSealKeys  []seal.Key
}

// SealKeys returns all seal keys of the bundle.
func (b *Bundle) SealKeys() seal.Keys {
	return seal.Keys{Current: b.SealKey, Generation: b.sealGeneration, Others: b.otherSealKeys}
}

// WithSealKeys returns the bundle with other seal keys.
func (b *Bundle) WithSealKeys(keys seal.Keys) Bundle {
	next := *b
	next.SealKey, next.sealGeneration, next.otherSealKeys = keys.Current, keys.Generation, keys.Others
	return next
}

// Issuing returns the authority that signs new certificates.
func (b *Bundle) Issuing() Authority { return b.Authorities[b.Issuer] }

// Find returns the authority with the given fingerprint.
func (b *Bundle) Find(f Fingerprint) (Authority, bool) {
	for _, a := range b.Authorities {
		if a.Fingerprint() == f {
			return a, true
		}
	}
	return Authority{}, false
}

// WithAuthorities returns the bundle of a later version. New authorities have no key yet.
func (b *Bundle) WithAuthorities(version uint64, certificates [][]byte, issuer int) (Bundle, error) {
	next := *b
	next.Version, next.Issuer, next.Authorities = version, issuer, nil
	for _, der := range certificates {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return next, fmt.Errorf("CA certificate: %w", err)
		}
		a := Authority{Certificate: c}
		if held, ok := b.Find(a.Fingerprint()); ok {
			a = held
		}
		next.Authorities = append(next.Authorities, a)
	}
	if issuer < 0 || issuer >= len(next.Authorities) {
		return next, fmt.Errorf("issuer %d is not one of the %d CAs", issuer, len(next.Authorities))
	}
	return next, nil
}

// signerOf returns the authority that has signed a certificate.
func (b *Bundle) signerOf(leaf *x509.Certificate) (Authority, bool) {
	for _, a := range b.Authorities {
		if leaf.CheckSignatureFrom(a.Certificate) == nil {
			return a, true
		}
	}
	return Authority{}, false
}

// Verify checks that a peer's certificate belongs to cluster, and returns its name. It ignores all dates.
func (b *Bundle) Verify(cluster string, leaf *x509.Certificate) (Name, error) {
	if _, ok := b.signerOf(leaf); !ok {
		return Name{}, fmt.Errorf("%w: its certificate is not signed by the cluster's CA", ErrForeignPeer)
	}
	n, err := NameOf(leaf)
	if err == nil && n.Cluster != cluster {
		err = fmt.Errorf("%w: its certificate names cluster %s", ErrForeignPeer, n.Cluster)
	}
	return n, err
}
