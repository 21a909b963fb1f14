package idempotency

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/wire"
)

// MaxBody is the size limit of a response body that is stored for replay.
const MaxBody = 64 << 10

// Memo holds the parts of a response that are not in the command's result. It is stored encrypted
// next to that result.
type Memo struct {
	Warnings  []string      `json:"w,omitempty"`
	Ignored   []string      `json:"i,omitempty"`
	Replaced  []string      `json:"r,omitempty"`
	ID        token.ID      `json:"t,omitempty"` // custom ID of a new token, or the renewed token
	JoinToken string        `json:"x,omitempty"`
	TTL       time.Duration `json:"d,omitempty"` // of JoinToken, or of a renewed lease
	Period    time.Duration `json:"p,omitempty"` // period that a renewal has capped
	Refused   bool          `json:"n,omitempty"` // the API layer refused with Status and Messages
	Messages  []string      `json:"f,omitempty"`
	Status    int           `json:"s,omitempty"` // of a refusal or a rendered response
	// IdentityPolicies are those of the token that the response describes.
	IdentityPolicies []string `json:"e,omitempty"`
	renderedResponse
}

// renderedResponse is a response that was known before its command was proposed.
type renderedResponse struct {
	Body        []byte         `json:"b,omitempty"`
	ShowsCaller bool           `json:"o,omitempty"` // render from the caller after the charge
	Wrap        *wire.WrapInfo `json:"u,omitempty"` // without its creation time
}

// RefuseIfLarge replaces a body above MaxBody with the refusal that a repeat gets.
func (m *Memo) RefuseIfLarge() {
	if len(m.Body) > MaxBody {
		*m = Memo{Refused: true, Status: http.StatusConflict, Messages: []string{
			"the request with this Idempotency-Key has succeeded, but its response is too large to store",
		}}
	}
}

// SealMemo encrypts the memo, so that reading it requires both the caller's token ID and the
// idempotency key. The cipher key is unique to the nonce, and Digest is authenticated.
//
//	nonce [16]byte | AES-256-GCM of the memo's JSON
func (k *Request) SealMemo() ([]byte, error) {
	plain, err := json.Marshal(&k.Memo)
	if err != nil {
		return nil, fmt.Errorf("encoding a memo: %w", err)
	}
	c, err := k.cipher()
	if err != nil {
		return nil, err
	}
	return c.Seal(k.nonce[:len(k.nonce):len(k.nonce)], make([]byte, c.NonceSize()), plain, k.Digest[:]), nil
}

// OpenMemo decrypts a stored memo into k.Memo and restores its nonce.
func (k *Request) OpenMemo(sealed []byte) error {
	if len(sealed) < nonceLength {
		return errors.New("stored memo is too short")
	}
	k.nonce, k.Memo = [nonceLength]byte(sealed), Memo{}
	c, err := k.cipher()
	if err != nil {
		return err
	}
	plain, err := c.Open(nil, make([]byte, c.NonceSize()), sealed[nonceLength:], k.Digest[:])
	if err != nil {
		return fmt.Errorf("opening a memo: %w", err)
	}
	if err := json.Unmarshal(plain, &k.Memo); err != nil {
		return fmt.Errorf("decoding a memo: %w", err)
	}
	return nil
}

// cipher returns an AEAD whose key encrypts only one message, so a zero GCM nonce is safe.
func (k *Request) cipher() (cipher.AEAD, error) {
	key := k.requestMAC("seal")
	b, err := aes.NewCipher(key[:])
	if err != nil {
		return nil, fmt.Errorf("sealing a memo: %w", err)
	}
	c, err := cipher.NewGCM(b)
	if err != nil {
		return nil, fmt.Errorf("sealing a memo: %w", err)
	}
	return c, nil
}
