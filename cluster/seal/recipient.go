package seal

import (
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"

	"github.com/tokengrove/grove/fsm"
)

// Recipient is a set of unseal keys for which a node can wrap its envelope key. The JSON names are on disk.
type Recipient struct {
	Keys fsm.UnsealKeySet `json:"keys"`
	// Authenticator derives from the secret of the keys, and decrypts nothing. Anybody can encrypt with the
	// public key, so an envelope must also contain this value, which only members and key holders know.
	Authenticator []byte `json:"authenticator"`
}

// NewRecipient describes the shares of a secret.
func NewRecipient(secret []byte, threshold int, fingerprints []fsm.ShareFingerprint) (Recipient, error) {
	private, err := escrowKEM().DeriveKeyPair(secret)
	if err != nil {
		return Recipient{}, fmt.Errorf("deriving the escrow key: %w", err)
	}
	set := fsm.UnsealKeySet{
		Threshold: uint8(threshold), Fingerprints: fingerprints, PublicKey: private.PublicKey().Bytes(),
	}
	mac := hmac.New(sha256.New, deriveKey(secret, "grove unseal key set"))
	mac.Write([]byte{set.Threshold})
	for _, f := range fingerprints {
		mac.Write(f[:])
	}
	set.Tag = mac.Sum(nil)
	return Recipient{Keys: set, Authenticator: authenticatorOf(secret)}, nil
}

// VerifyKeySet is NewRecipient for a stored description. It refuses one that was made without the secret.
func VerifyKeySet(secret []byte, set fsm.UnsealKeySet) (Recipient, error) {
	r, err := NewRecipient(secret, int(set.Threshold), set.Fingerprints)
	if err == nil && !(r.Keys.Equal(set) && hmac.Equal(r.Keys.Tag, set.Tag)) {
		return Recipient{}, fsm.Errorf(fsm.Invalid,
			"the stored description of these unseal keys was altered: restore an unaltered snapshot")
	}
	return r, err
}

func authenticatorOf(secret []byte) []byte { return deriveKey(secret, "grove envelope authenticator") }

func deriveKey(secret []byte, purpose string) []byte {
	key, err := hkdf.Key(sha256.New, secret, nil, purpose, KeyLength)
	if err != nil {
		panic(err) // the length is fixed, and short
	}
	return key
}
