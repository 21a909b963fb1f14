package pgpkey

import (
	"bytes"
	"crypto/rsa"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
)

const (
	// maxSignatures bounds the signatures that one Checker verifies. It admits 255 keys with one user ID
	// and one subkey each.
	maxSignatures = 512

	minRSABits, maxRSABits = 2048, 8192
	supportedAlgorithms    = "RSA of 2048 to 8192 bits, or an elliptic curve"
)

// The types of packets in a key, from section 5 of RFC 9580.
const (
	tagSignature     = 2
	tagPrivateKey    = 5
	tagPublicKey     = 6
	tagPrivateSubkey = 7
	tagUserID        = 13
	tagPublicSubkey  = 14
	tagUserAttribute = 17
)

// Checker checks the keys of one request, which share a bound on the work.
type Checker struct {
	Now time.Time // the time at which the keys must be valid

	signatures int
}

// Check returns the recipient of one public key in a form that Decode takes. An error is a sentence about
// the key, for its user.
func (c *Checker) Check(data []byte) (Recipient, error) {
	packets, err := Decode(data)
	if err != nil {
		return Recipient{}, err
	}
	if packets, err = c.selectPackets(packets); err != nil {
		return Recipient{}, err
	}
	entity, err := openpgp.ReadEntity(packet.NewReader(bytes.NewReader(packets)))
	if err != nil {
		return Recipient{}, errDamaged(err)
	}
	key, ok := entity.EncryptionKey(c.Now)
	if !ok {
		return Recipient{}, c.explainUnusable(entity)
	}
	var serialized bytes.Buffer
	if err := key.PublicKey.Serialize(&serialized); err != nil {
		return Recipient{}, errDamaged(err)
	}
	r := Recipient{Fingerprint: hex.EncodeToString(entity.PrimaryKey.Fingerprint), EncryptionKey: serialized.Bytes()}
	if _, err := r.Encrypt([]byte("trial")); err != nil {
		return Recipient{}, errDamaged(err)
	}
	return r, nil
}

// selectPackets bounds the work of the library, which verifies signatures while it reads a key. It omits
// photos, certifications by other people and unsupported subkeys, and counts the remaining signatures.
func (c *Checker) selectPackets(packets []byte) ([]byte, error) {
	var (
		selected bytes.Buffer
		primary  *packet.PublicKey
		keep     bool // it applies to a key or a user ID, and to the signatures that follow it
	)
	for r := packet.NewOpaqueReader(bytes.NewReader(packets)); ; {
		p, err := r.Next()
		switch {
		case primary != nil && errors.Is(err, io.EOF):
			return selected.Bytes(), nil
		case p != nil && (p.Tag == tagPrivateKey || p.Tag == tagPrivateSubkey):
			return nil, errPrivateKey
		case primary == nil && (p == nil || p.Tag != tagPublicKey):
			return nil, errNoKey
		case err != nil:
			return nil, errDamaged(err)
		}
		switch p.Tag {
		case tagPublicKey:
			if primary != nil {
				return nil, errSeveralKeys
			} else if primary, keep = parseSupportedKey(p); !keep {
				return nil, errors.New("its type is not supported: want " + supportedAlgorithms)
			}
		case tagPublicSubkey:
			_, keep = parseSupportedKey(p)
		case tagUserID, tagUserAttribute:
			keep = p.Tag == tagUserID
		case tagSignature:
			if !keep || !concernsValidity(p, primary) {
				continue
			} else if c.signatures++; c.signatures > maxSignatures {
				return nil, fmt.Errorf("it brings the keys to more than %d self-signatures: %s", maxSignatures, minimalHint)
			}
		default:
			continue
		}
		if keep {
			_ = p.Serialize(&selected) // a buffer takes every write
		}
	}
}

// parseSupportedKey does not support DSA and ElGamal, which RFC 9580 forbids, and whose cost the sender chooses.
func parseSupportedKey(p *packet.OpaquePacket) (_ *packet.PublicKey, supported bool) {
	parsed, _ := p.Parse() // after an error, parsed is p
	key, ok := parsed.(*packet.PublicKey)
	if !ok || key.IsPQ() || key.PubKeyAlgo == packet.PubKeyAlgoDSA || key.PubKeyAlgo == packet.PubKeyAlgoElGamal {
		return nil, false
	}
	if k, ok := key.PublicKey.(*rsa.PublicKey); ok {
		return key, minRSABits <= k.N.BitLen() && k.N.BitLen() <= maxRSABits
	}
	return key, true
}

// concernsValidity is false for a signature with which another person certifies a user ID, or withdraws that.
func concernsValidity(p *packet.OpaquePacket, primary *packet.PublicKey) bool {
	parsed, _ := p.Parse() // after an error, parsed is p, and the library decides
	s, ok := parsed.(*packet.Signature)
	if !ok {
		return true
	}
	certifies := packet.SigTypeGenericCert <= s.SigType && s.SigType <= packet.SigTypePositiveCert ||
		s.SigType == packet.SigTypeCertificationRevocation
	return !certifies || s.CheckKeyIdOrFingerprint(primary)
}

// explainUnusable says why a key has no encryption key.
func (c *Checker) explainUnusable(e *openpgp.Entity) error {
	self, identity := e.PrimarySelfSignature()
	switch {
	case e.Revoked(c.Now), identity != nil && identity.Revoked(c.Now):
		return errors.New("it is revoked: use another key")
	case self == nil:
		return errDamaged(errors.New("no self-signature"))
	case e.PrimaryKey.CreationTime.After(c.Now), self.CreationTime.After(c.Now):
		return fmt.Errorf("it was made or changed in the future: check the clocks, of which this one shows %s",
			c.Now.UTC().Format(time.RFC3339))
	case e.PrimaryKey.KeyExpired(self, c.Now), self.SigExpired(c.Now):
		return errors.New("it has expired: extend it with `gpg --quick-set-expire`, and export it again")
	}
	return errors.New("it has no encryption subkey that is neither expired nor revoked (" + supportedAlgorithms +
		"): add one with `gpg --quick-add-key FINGERPRINT default encr`, and export the key again")
}
