package seal

import (
	"crypto/ecdh"
	"crypto/hpke"
	"errors"
	"fmt"

	"github.com/tokengrove/grove/fsm/keyring"
)

// escrowInfo binds an escrow to its use. The scheme is HPKE with X25519, HKDF-SHA256 and
// ChaCha20-Poly1305. It is asymmetric, so that an old copy of a disk reveals no later seal key.
const escrowInfo = "grove seal key escrow"

func escrowKEM() hpke.KEM { return hpke.DHKEM(ecdh.X25519()) }

// Escrow encrypts the current seal key with the public key of a Recipient.
func (ks Keys) Escrow(publicKey []byte) (keyring.Escrow, error) {
	e := keyring.Escrow{PublicKey: publicKey, ID: ks.Current.ID(), Generation: ks.Generation}
	var err error
	if e.Data, err = encryptKey(publicKey, escrowInfo, ks.Current); err != nil {
		return keyring.Escrow{}, fmt.Errorf("encrypting the seal key for the unseal keys: %w", err)
	}
	return e, nil
}

// OpenEscrow is the inverse of Keys.Escrow.
func OpenEscrow(secret []byte, e keyring.Escrow) (Key, error) {
	key, err := decryptKey(secret, escrowInfo, e.Data)
	if err != nil || key.ID() != e.ID {
		return Key{}, errors.New("the unseal keys do not decrypt the seal key")
	}
	return key, nil
}
