package pki

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"math/big"
	"strings"
	"time"
)

// MinClusterKey is the minimum length of a cluster key. A client that connects to a member can test
// guesses offline, so the key must be random and not a word.
const MinClusterKey = 32

// tokenPrefix starts every join token.
const tokenPrefix = "gjt."

// JoinToken admits one node to a cluster, once. It contains the fingerprint of the authority, by
// which the new node authenticates the member it joins through.
type JoinToken struct {
	Authority Fingerprint
	secret    [32]byte
}

// NewJoinToken makes a token for the cluster of an authority.
func NewJoinToken(random io.Reader, authority Fingerprint) (JoinToken, error) {
	t := JoinToken{Authority: authority}
	if _, err := io.ReadFull(random, t.secret[:]); err != nil {
		return t, fmt.Errorf("generating a join token: %w", err)
	}
	return t, nil
}

// ParseJoinToken is the inverse of Text. Its error never repeats the token.
func ParseJoinToken(s string) (JoinToken, error) {
	var t JoinToken
	text, ok := strings.CutPrefix(strings.TrimSpace(s), tokenPrefix)
	b, err := base64.RawURLEncoding.DecodeString(text)
	if !ok || err != nil || len(b) != len(t.Authority)+len(t.secret) {
		return t, fmt.Errorf("malformed join token: want %s and %d characters",
			tokenPrefix, base64.RawURLEncoding.EncodedLen(len(t.Authority)+len(t.secret)))
	}
	copy(t.Authority[:], b)
	copy(t.secret[:], b[len(t.Authority):])
	return t, nil
}

// Text returns the token in the form that the operator copies to the new node.
func (t JoinToken) Text() string {
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(append(t.Authority[:], t.secret[:]...))
}

// VerifyMember verifies the certificate chain of a member and returns the node that it names. The
// authority that the token names must have signed the certificate.
func (t JoinToken) VerifyMember(chain []*x509.Certificate) (Name, error) {
	for _, c := range chain[1:] {
		if a := (Authority{Certificate: c}); a.Fingerprint() == t.Authority {
			n, err := NameOf(chain[0])
			if err != nil {
				return n, err
			}
			b := Bundle{Authorities: []Authority{a}}
			return b.Verify(n.Cluster, chain[0])
		}
	}
	return Name{}, fmt.Errorf("%w: it does not present the CA that the join token names; "+
		"the token is from another cluster, or from before a rotation: create a new one", ErrForeignPeer)
}

// Key returns the key pair that proves possession of the token.
func (t JoinToken) Key() ed25519.PrivateKey { return deriveKey(t.secret[:], "join token") }

// Hash returns the stored form of the token.
func (t JoinToken) Hash() [32]byte { return HashKey(t.Key().Public().(ed25519.PublicKey)) }

// ClusterKey derives the key pair by which the nodes that share a cluster key authenticate each
// other.
func ClusterKey(secret string) (ed25519.PrivateKey, error) {
	secret = strings.TrimSpace(secret)
	if len(secret) < MinClusterKey {
		return nil, fmt.Errorf("a cluster key must be random and have at least %d characters: "+
			"generate one with openssl rand -hex 32", MinClusterKey)
	}
	return deriveKey([]byte(secret), "cluster key"), nil
}

// deriveKey derives a key pair from a secret of high entropy.
func deriveKey(secret []byte, purpose string) ed25519.PrivateKey {
	seed, err := hkdf.Key(sha256.New, secret, nil, "grove "+purpose, ed25519.SeedSize)
	if err != nil {
		panic(err) // the length is fixed, and short
	}
	return ed25519.NewKeyFromSeed(seed)
}

// HashKey returns the stored form of a public key that is derived from a secret. The hash neither
// admits a node nor allows the secret to be guessed.
func HashKey(key ed25519.PublicKey) [32]byte { return sha256.Sum256(key) }

// SelfSigned wraps a key pair in a certificate for TLS. Peers verify only the key; the other fields
// have no meaning.
func SelfSigned(random io.Reader, key ed25519.PrivateKey) (tls.Certificate, error) {
	t := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "grove join"},
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
	}
	c, err := sign(random, t, t, key.Public().(ed25519.PublicKey), key)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.Certificate{Certificate: [][]byte{c.Raw}, PrivateKey: key, Leaf: c}, nil
}

// KeyOf returns the Ed25519 key of a peer's certificate, whose possession TLS has verified.
func KeyOf(c *x509.Certificate) (ed25519.PublicKey, error) {
	key, ok := c.PublicKey.(ed25519.PublicKey)
	if !ok {
		return nil, errors.New("the peer's key is not an Ed25519 key")
	}
	return key, nil
}
