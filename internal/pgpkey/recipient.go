// Package pgpkey checks OpenPGP public keys, and encrypts short secrets for their owners.
//
// Contract: a Checker does bounded work on any input, and returns only a Recipient for which it has
// encrypted a message. Encrypt does not depend on the time, so a key that has passed cannot fail a
// ceremony at its last step.
package pgpkey

import (
	"bytes"
	"crypto/rand"
	"errors"

	"github.com/ProtonMail/go-crypto/openpgp/packet"
)

// Recipient is the part of a checked key that encryption needs. Nodes exchange it as JSON, so the names
// of its fields are part of the wire format.
type Recipient struct {
	Fingerprint   string // of the primary key, in lower-case hexadecimal
	EncryptionKey []byte // one OpenPGP packet with a public key or subkey
}

// Encrypt returns a binary OpenPGP message. It uses AES-256 in the first version of the integrity-protected
// packet, because GnuPG does not read the second one.
func (r Recipient) Encrypt(secret []byte) ([]byte, error) {
	p, err := packet.Read(bytes.NewReader(r.EncryptionKey))
	key, ok := p.(*packet.PublicKey)
	if err != nil || !ok {
		return nil, errors.New("the recipient has no encryption key")
	}
	const cipher = packet.CipherAES256
	var message bytes.Buffer
	sessionKey := make([]byte, cipher.KeySize())
	rand.Read(sessionKey)
	if err := packet.SerializeEncryptedKeyAEAD(&message, key, cipher, false, sessionKey, nil); err != nil {
		return nil, err
	}
	encrypted, err := packet.SerializeSymmetricallyEncrypted(&message, cipher, false, packet.CipherSuite{}, sessionKey, nil)
	if err != nil {
		return nil, err
	}
	literal, err := packet.SerializeLiteral(encrypted, true, "", 0)
	if err != nil {
		return nil, err
	}
	if _, err := literal.Write(secret); err != nil {
		return nil, err
	}
	if err := literal.Close(); err != nil { // it also closes encrypted
		return nil, err
	}
	return message.Bytes(), nil
}
