package pki

import (
	"crypto/ed25519"
	"crypto/x509"
	"errors"
)

// ErrWrongProof means that a peer does not hold the key that a Proof expects.
var ErrWrongProof = errors.New("the peer failed to prove the secret of the unseal keys or of the seal")

// Proof is one side of a mutual authentication by a random secret. The two sides have different key
// pairs, so a member's side neither admits a node nor reveals the secret.
type Proof struct {
	Key  ed25519.PrivateKey // of this side
	Peer [32]byte           // HashKey of the other side
}

// DeriveProofs returns the sides of a new node and of a member.
func DeriveProofs(secret []byte) (applicant, member Proof) {
	a, m := deriveKey(secret, "admission applicant"), deriveKey(secret, "admission member")
	return Proof{a, HashKey(m.Public().(ed25519.PublicKey))}, Proof{m, HashKey(a.Public().(ed25519.PublicKey))}
}

// Verify checks that the certificate of a TLS peer has the key of the other side.
func (p Proof) Verify(peer *x509.Certificate) error {
	if key, err := KeyOf(peer); err != nil || HashKey(key) != p.Peer {
		return ErrWrongProof
	}
	return nil
}
