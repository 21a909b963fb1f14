package seal

import (
	"crypto/hmac"
	"crypto/hpke"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/fsm"
)

// With the seal "shamir", unseal keys take the place of a key service. The envelope key is encrypted
// with their public key, so a serving node follows a rekey without ever holding an unseal key.

// wrapInfo binds a wrapped envelope key to its use. The scheme is that of the escrow.
const wrapInfo = "grove envelope key"

// recipientsPurpose binds the encrypted list of recipients to its use.
const recipientsPurpose = "recipients"

// ErrNeedsUnsealKeys is wrapped by the error about an envelope that only unseal keys open.
var ErrNeedsUnsealKeys = errors.New("only the unseal keys of the cluster open it")

var errForgedEnvelope = errors.New("it was altered, or made without the unseal keys. " + disk.SetAsideAdvice)

// shamirWrapping is the JSON in Envelope.WrappedKey. The names are on disk.
type shamirWrapping struct {
	Copies []wrappedCopy `json:"copies"`
	// Recipients is their JSON list, encrypted with the envelope key. Only this list is authentic.
	Recipients []byte `json:"recipients"`
}

// wrappedCopy is the envelope key for one set of unseal keys.
type wrappedCopy struct {
	Keys fsm.UnsealKeySet `json:"keys"`
	Data []byte           `json:"data"`
}

func (e *Envelope) wrapping() (w shamirWrapping) {
	if e == nil || e.Type != fsm.ShamirSeal || json.Unmarshal(e.WrappedKey, &w) != nil {
		return shamirWrapping{}
	}
	return w
}

// KeySets returns the sets of unseal keys that open the envelope, which may be nil.
func (e *Envelope) KeySets() (sets []fsm.UnsealKeySet) {
	for _, c := range e.wrapping().Copies {
		sets = append(sets, c.Keys)
	}
	return sets
}

// NewShamirKeeper is NewKeeper for a node whose active seal are the unseal keys.
func NewShamirKeeper(disabled []Service, random io.Reader) *Keeper {
	return &Keeper{services: disabled, random: random, shamir: true}
}

// WantsUnsealKeys reports whether the unseal keys are the active seal.
func (k *Keeper) WantsUnsealKeys() bool { return k.shamir || (k.implied && k.HasKey()) }

// Recipients returns the unseal keys that open the envelopes of Seal, if there are any. The caller must
// not modify them.
func (k *Keeper) Recipients() []Recipient {
	if key := k.key.Load(); key != nil {
		return key.recipients
	}
	return nil
}

// KeySets returns the public part of Recipients.
func (k *Keeper) KeySets() (sets []fsm.UnsealKeySet) {
	for _, r := range k.Recipients() {
		sets = append(sets, r.Keys)
	}
	return sets
}

// WrapFor replaces the envelope key with a new one that each of the recipients opens.
func (k *Keeper) WrapFor(recipients ...Recipient) error {
	k.changing.Lock()
	defer k.changing.Unlock()
	return k.wrapFor(recipients)
}

// Rekey is WrapFor if unseal keys open the present envelope key. Otherwise it does nothing.
func (k *Keeper) Rekey(recipients ...Recipient) error {
	k.changing.Lock()
	defer k.changing.Unlock()
	if len(k.Recipients()) == 0 {
		return nil
	}
	return k.wrapFor(recipients)
}

func (k *Keeper) wrapFor(recipients []Recipient) error {
	key, err := k.newKeyFor(recipients)
	if err == nil {
		k.setKeys(key, nil)
	}
	return err
}

func (k *Keeper) newKeyFor(recipients []Recipient) (*envelopeKey, error) {
	if len(recipients) == 0 {
		return nil, errors.New("an envelope key needs unseal keys that open it")
	}
	plain, err := NewKey(k.random)
	if err != nil {
		return nil, err
	}
	var w shamirWrapping
	for _, r := range recipients {
		data, err := encryptKey(r.Keys.PublicKey, wrapInfo, plain)
		if err != nil {
			return nil, fmt.Errorf("encrypting the envelope key for the unseal keys: %w", err)
		}
		w.Copies = append(w.Copies, wrappedCopy{r.Keys, data})
	}
	list, err := json.Marshal(recipients)
	if err != nil {
		return nil, err
	}
	if w.Recipients, err = sealInto(nil, plain.cipher(), k.random, list, envelopeContext(recipientsPurpose)); err != nil {
		return nil, err
	}
	wrapped, err := json.Marshal(w)
	if err != nil {
		return nil, err
	}
	return &envelopeKey{plain: plain, sealType: fsm.ShamirSeal, wrapped: wrapped, recipients: recipients}, nil
}

// UnsealWith makes the key of e the envelope key. secret is that of one of its sets of unseal keys. An
// envelope without the authenticator of that secret is refused.
func (k *Keeper) UnsealWith(secret []byte, e *Envelope) error {
	w := e.wrapping()
	for _, c := range w.Copies {
		plain, err := decryptKey(secret, wrapInfo, c.Data)
		if err != nil {
			continue
		}
		var recipients []Recipient
		list, err := openFrom(plain.cipher(), w.Recipients, envelopeContext(recipientsPurpose))
		authentic := func(r Recipient) bool { return hmac.Equal(r.Authenticator, authenticatorOf(secret)) }
		if err != nil || json.Unmarshal(list, &recipients) != nil || !slices.ContainsFunc(recipients, authentic) {
			return errForgedEnvelope
		}
		k.key.Store(&envelopeKey{plain: plain, sealType: e.Type, wrapped: e.WrappedKey, recipients: recipients})
		return nil
	}
	return errors.New("the unseal keys do not decrypt the envelope key")
}

// encryptKey encrypts a key with the public key of a Recipient.
func encryptKey(publicKey []byte, info string, key Key) ([]byte, error) {
	public, err := escrowKEM().NewPublicKey(publicKey)
	if err != nil {
		return nil, err
	}
	return hpke.Seal(public, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), []byte(info), key[:])
}

// decryptKey is the inverse of encryptKey.
func decryptKey(secret []byte, info string, data []byte) (Key, error) {
	private, err := escrowKEM().DeriveKeyPair(secret)
	if err != nil {
		return Key{}, err
	}
	plain, err := hpke.Open(private, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), []byte(info), data)
	if err != nil || len(plain) != KeyLength {
		return Key{}, errors.Join(errors.New("the data holds no key"), err)
	}
	return Key(plain), nil
}
