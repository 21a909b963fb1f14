package pki

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/url"
	"slices"
	"strings"
	"time"
)

// An authority's lifetime reaches from authorityBackdate before its creation to authorityLife after
// it. Only releases up to 0.7.0 check it, each by its own clock.
const (
	authorityLife     = 10 * 365 * 24 * time.Hour
	authorityBackdate = 365 * 24 * time.Hour
)

// Fingerprint is the SHA-256 of a certificate. It identifies an authority and is not secret.
type Fingerprint [sha256.Size]byte

// String returns the fingerprint in hexadecimal.
func (f Fingerprint) String() string { return hex.EncodeToString(f[:]) }

// Authority signs the certificates of a cluster's nodes. Key is nil on a node that can only verify
// them.
type Authority struct {
	Certificate *x509.Certificate
	Key         ed25519.PrivateKey
}

// NewAuthority makes the first authority of a cluster.
func NewAuthority(random io.Reader, cluster string, now time.Time) (Authority, error) {
	return newAuthority(random, cluster, now.Add(-authorityBackdate), now.Add(authorityLife))
}

// Successor makes the authority that replaces a. Its lifetime includes that of a, so a wrong value of
// now cannot lock out a member that checks dates.
func (a Authority) Successor(random io.Reader, cluster string, now time.Time) (Authority, error) {
	dates := []time.Time{a.Certificate.NotBefore, a.Certificate.NotAfter, now.Add(-authorityBackdate), now.Add(authorityLife)}
	return newAuthority(random, cluster, slices.MinFunc(dates, time.Time.Compare), slices.MaxFunc(dates, time.Time.Compare))
}

func newAuthority(random io.Reader, cluster string, start, end time.Time) (Authority, error) {
	key, err := newKey(random)
	if err != nil {
		return Authority{}, err
	}
	serial, err := newSerial(random)
	if err != nil {
		return Authority{}, err
	}
	t := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: "Grove cluster " + cluster},
		NotBefore: start, NotAfter: end,
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}
	c, err := sign(random, t, t, key.Public().(ed25519.PublicKey), key)
	return Authority{Certificate: c, Key: key}, err
}

// Fingerprint returns the fingerprint of the authority's certificate.
func (a Authority) Fingerprint() Fingerprint { return sha256.Sum256(a.Certificate.Raw) }

// WithKey returns the authority with the key that has the given seed.
func (a Authority) WithKey(seed []byte) (Authority, error) {
	key, err := keyOfSeed(seed)
	if err == nil && !key.Public().(ed25519.PublicKey).Equal(a.Certificate.PublicKey) {
		err = errors.New("the private key does not match the certificate")
	}
	return Authority{Certificate: a.Certificate, Key: key}, err
}

// Issue signs a certificate for a node's public key. The certificate has the lifetime of the authority,
// so it does not depend on the clock of the node that issues it.
func (a Authority) Issue(random io.Reader, n Name, key ed25519.PublicKey) (*x509.Certificate, error) {
	if a.Key == nil {
		return nil, errors.New("this node does not hold the key of the CA")
	}
	serial, err := newSerial(random)
	if err != nil {
		return nil, err
	}
	t := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: n.Node}, URIs: []*url.URL{n.uri()},
		NotBefore: a.Certificate.NotBefore, NotAfter: a.Certificate.NotAfter, BasicConstraintsValid: true,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	return sign(random, t, a.Certificate, key, a.Key)
}

// Derive derives a key of n bytes for one purpose from the authority's key. All holders of that key
// derive the same value.
func (a Authority) Derive(cluster, purpose string, n int) ([]byte, error) {
	return hkdf.Key(sha256.New, a.Key.Seed(), []byte(cluster), "grove "+purpose, n)
}

func sign(
	random io.Reader, t, parent *x509.Certificate, key ed25519.PublicKey, by ed25519.PrivateKey,
) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(random, t, parent, key, by)
	if err != nil {
		return nil, fmt.Errorf("signing a certificate: %w", err)
	}
	return x509.ParseCertificate(der)
}

// newKey makes a key pair.
func newKey(random io.Reader) (ed25519.PrivateKey, error) {
	seed := make([]byte, ed25519.SeedSize)
	if _, err := io.ReadFull(random, seed); err != nil {
		return nil, fmt.Errorf("generating a key: %w", err)
	}
	return ed25519.NewKeyFromSeed(seed), nil
}

func newSerial(random io.Reader) (*big.Int, error) {
	b := make([]byte, 16)
	if _, err := io.ReadFull(random, b); err != nil {
		return nil, fmt.Errorf("generating a certificate serial number: %w", err)
	}
	b[0] &= 0x7f // positive
	b[15] |= 1   // not zero
	return new(big.Int).SetBytes(b), nil
}

// Name identifies a node of a cluster. Incarnation distinguishes successive data directories of the
// same node ID.
type Name struct{ Cluster, Node, Incarnation string }

// uriPrefix starts the URI that is the only alternative name of a certificate:
//
//	urn:grove:CLUSTER:NODE:INCARNATION
//
// Each part is escaped, so it may contain any character.
const uriPrefix = "grove:"

// uri returns n as the alternative name of a certificate.
func (n Name) uri() *url.URL {
	return &url.URL{
		Scheme: "urn",
		Opaque: uriPrefix + url.QueryEscape(n.Cluster) + ":" + url.QueryEscape(n.Node) + ":" +
			url.QueryEscape(n.Incarnation),
	}
}

// NameOf reads the name in a certificate. The name can be trusted only after Verify.
func NameOf(c *x509.Certificate) (Name, error) {
	if len(c.URIs) != 1 || c.URIs[0].Scheme != "urn" {
		return Name{}, fmt.Errorf("the certificate names no node")
	}
	rest, ok := strings.CutPrefix(c.URIs[0].Opaque, uriPrefix)
	parts := strings.Split(rest, ":")
	if !ok || len(parts) != 3 {
		return Name{}, fmt.Errorf("the certificate names no node: %q", c.URIs[0])
	}
	var n Name
	for i, part := range []*string{&n.Cluster, &n.Node, &n.Incarnation} {
		var err error
		if *part, err = url.QueryUnescape(parts[i]); err != nil {
			return Name{}, fmt.Errorf("the certificate names no node: %w", err)
		}
	}
	if n.Cluster == "" || n.Node == "" {
		return Name{}, fmt.Errorf("the certificate names no node: %q", c.URIs[0])
	}
	return n, nil
}
