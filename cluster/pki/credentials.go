package pki

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/tokengrove/grove/cluster/seal"
)

// formatVersion is the version of the credentials file.
const formatVersion = 1

// Credentials are the identity of a node: its name, key and certificate, and the bundle that all
// members share.
type Credentials struct {
	Name        Name
	Key         ed25519.PrivateKey
	Certificate *x509.Certificate
	Bundle      Bundle
	// DiskKey encrypts the log and the snapshots of this node, unless it is zero. It never leaves the node.
	DiskKey seal.DiskKey
	// DiskEncrypted reports that DiskKey has encrypted all of them. From then on, a file in clear is forged.
	DiskEncrypted bool
	// Replaced lists the peers whose certificates are void, because other data directories have their node IDs.
	Replaced []Name
}

// Bootstrap makes the credentials of the first node of a cluster, with a new authority. It
// generates a seal key if the given one is zero.
func Bootstrap(random io.Reader, n Name, now time.Time, given seal.Key) (*Credentials, error) {
	a, err := NewAuthority(random, n.Cluster, now)
	if err != nil {
		return nil, err
	}
	if given.IsZero() {
		if given, err = seal.NewKey(random); err != nil {
			return nil, err
		}
	}
	return (&Credentials{Name: n, Bundle: Bundle{Authorities: []Authority{a}, SealKey: given}}).Renew(random)
}

// Renew returns c with a new key and a new certificate. Every member holds the key of the issuing
// authority, so a node renews its certificate without a request to other members.
func (c *Credentials) Renew(random io.Reader) (*Credentials, error) {
	key, err := newKey(random)
	if err != nil {
		return nil, err
	}
	cert, err := c.Bundle.Issuing().Issue(random, c.Name, key.Public().(ed25519.PublicKey))
	if err != nil {
		return nil, err
	}
	renewed := *c
	renewed.Key, renewed.Certificate = key, cert
	return &renewed, nil
}

// WithBundle returns c with another bundle and the same key and certificate.
func (c *Credentials) WithBundle(b Bundle) *Credentials {
	changed := *c
	changed.Bundle = b
	return &changed
}

// Signer returns the fingerprint of the authority that signed the certificate, or zero if that
// authority is no longer trusted.
func (c *Credentials) Signer() Fingerprint {
	if a, ok := c.Bundle.signerOf(c.Certificate); ok {
		return a.Fingerprint()
	}
	return Fingerprint{}
}

// RenewalDue reports whether another authority is the issuer now, or whether the certificate has dates
// of its own. Releases up to 0.7.0 issue such certificates, and refuse them after 30 days.
func (c *Credentials) RenewalDue() bool {
	own, by := c.Certificate, c.Bundle.Issuing().Certificate
	return own.CheckSignatureFrom(by) != nil || !own.NotBefore.Equal(by.NotBefore) || !own.NotAfter.Equal(by.NotAfter)
}

// TLS returns the certificate without its authorities, for peers that are members and know them.
func (c *Credentials) TLS() tls.Certificate {
	return tls.Certificate{Certificate: [][]byte{c.Certificate.Raw}, PrivateKey: c.Key, Leaf: c.Certificate}
}

// TLSChain returns the certificate with all authorities. The bearer of a join token searches the
// chain for the authority that the token names.
func (c *Credentials) TLSChain() tls.Certificate {
	t := c.TLS()
	for _, a := range c.Bundle.Authorities {
		t.Certificate = append(t.Certificate, a.Certificate.Raw)
	}
	return t
}

// The stored form of credentials. Certificates are DER and keys are Ed25519 seeds, both in base64.
type (
	authorityJSON struct {
		Certificate []byte `json:"certificate"`
		Key         []byte `json:"key,omitempty"`
	}
	grantJSON struct {
		Format         int             `json:"format_version"`
		ClusterID      string          `json:"cluster_id"`
		NodeID         string          `json:"node_id"`
		Incarnation    string          `json:"birth,omitempty"`
		Certificate    []byte          `json:"certificate"`
		Version        uint64          `json:"trust_version"`
		Authorities    []authorityJSON `json:"authorities"`
		Issuer         int             `json:"issuer"`
		SealKey        []byte          `json:"seal_key,omitempty"`
		SealGeneration uint32          `json:"seal_key_generation,omitempty"`
		OtherSealKeys  [][]byte        `json:"other_seal_keys,omitempty"`
	}
	fileJSON struct {
		grantJSON
		Key           []byte         `json:"key"`
		DiskKey       []byte         `json:"disk_key,omitempty"`
		DiskEncrypted bool           `json:"disk_encrypted,omitempty"`
		Replaced      []replacedJSON `json:"replaced,omitempty"`
		// EnvelopeKeys are those of the present and the former seals, if there are former ones.
		EnvelopeKeys []seal.StoredKey `json:"envelope_keys,omitempty"`
	}
	replacedJSON struct {
		NodeID      string `json:"node_id"`
		Incarnation string `json:"birth"`
	}
)

// grant is the stored form of c without the node's key.
func (c *Credentials) grant() grantJSON {
	g := grantJSON{
		Format: formatVersion, ClusterID: c.Name.Cluster, NodeID: c.Name.Node, Incarnation: c.Name.Incarnation,
		Certificate: c.Certificate.Raw,
		Version:     c.Bundle.Version, Issuer: c.Bundle.Issuer, SealKey: c.Bundle.SealKey[:],
		SealGeneration: c.Bundle.sealGeneration, OtherSealKeys: encodeSealKeys(c.Bundle.otherSealKeys),
	}
	for _, a := range c.Bundle.Authorities {
		j := authorityJSON{Certificate: a.Certificate.Raw}
		if a.Key != nil {
			j.Key = a.Key.Seed()
		}
		g.Authorities = append(g.Authorities, j)
	}
	return g
}

// credentials is the inverse of grant, with the node's key.
func (g grantJSON) credentials(seed []byte) (*Credentials, error) {
	if g.Format > formatVersion {
		return nil, fmt.Errorf("format version %d, but this build supports up to %d: written by a newer Grove",
			g.Format, formatVersion)
	}
	c := &Credentials{
		Name: Name{g.ClusterID, g.NodeID, g.Incarnation}, Bundle: Bundle{Version: g.Version, Issuer: g.Issuer},
	}
	var err error
	if c.Key, err = keyOfSeed(seed); err != nil {
		return nil, fmt.Errorf("key: %w", err)
	}
	if c.Certificate, err = x509.ParseCertificate(g.Certificate); err != nil {
		return nil, fmt.Errorf("certificate: %w", err)
	}
	for i, j := range g.Authorities {
		var a Authority
		if a.Certificate, err = x509.ParseCertificate(j.Certificate); err != nil {
			return nil, fmt.Errorf("CA %d: certificate: %w", i, err)
		}
		if len(j.Key) > 0 {
			if a, err = a.WithKey(j.Key); err != nil {
				return nil, fmt.Errorf("CA %d: key: %w", i, err)
			}
		}
		c.Bundle.Authorities = append(c.Bundle.Authorities, a)
	}
	if err := c.validate(); err != nil {
		return c, err
	}
	if len(g.SealKey) != seal.KeyLength {
		return nil, fmt.Errorf("seal key: %d bytes, want %d", len(g.SealKey), seal.KeyLength)
	}
	c.Bundle.SealKey, c.Bundle.sealGeneration = seal.Key(g.SealKey), g.SealGeneration
	c.Bundle.otherSealKeys, err = decodeSealKeys(g.OtherSealKeys)
	return c, err
}

func encodeSealKeys(keys []seal.Key) (stored [][]byte) {
	for _, k := range keys {
		stored = append(stored, k[:])
	}
	return stored
}

func decodeSealKeys(stored [][]byte) (keys []seal.Key, err error) {
	for _, b := range stored {
		if len(b) != seal.KeyLength {
			return nil, fmt.Errorf("seal key: %d bytes, want %d", len(b), seal.KeyLength)
		}
		keys = append(keys, seal.Key(b))
	}
	return keys, nil
}

func keyOfSeed(seed []byte) (ed25519.PrivateKey, error) {
	if len(seed) != ed25519.SeedSize {
		return nil, fmt.Errorf("%d bytes, want %d", len(seed), ed25519.SeedSize)
	}
	return ed25519.NewKeyFromSeed(seed), nil
}

// validate reports parts of c that contradict each other.
func (c *Credentials) validate() error {
	if c.Bundle.Issuer < 0 || c.Bundle.Issuer >= len(c.Bundle.Authorities) {
		return errors.New("no issuing CA")
	}
	if c.Bundle.Issuing().Key == nil {
		return errors.New("the key of the issuing CA is missing")
	}
	if !c.Key.Public().(ed25519.PublicKey).Equal(c.Certificate.PublicKey) {
		return errors.New("the private key does not match the certificate")
	}
	n, err := c.Bundle.Verify(c.Name.Cluster, c.Certificate)
	if err == nil && n != c.Name {
		err = fmt.Errorf("the certificate belongs to node %q of cluster %q, want %q of %q",
			n.Node, n.Cluster, c.Name.Node, c.Name.Cluster)
	}
	return err
}
