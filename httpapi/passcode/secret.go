package passcode

import (
	"encoding/base64"
	"fmt"

	"github.com/tokengrove/grove/engine/totp"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
)

// NewKey generates a key for a method.
func NewKey(rq *request.Context, method *mfa.Method) (totp.Key, error) {
	key, random := totp.Key{Bytes: make([]byte, method.KeySize), Parameters: method.Parameters}, tokencrypto.Random{Source: rq.Node.Rand}
	random.Fill(key.Bytes)
	return key, random.Err
}

// Seal encrypts a key as the secret of an entity.
func Seal(rq *request.Context, key totp.Key, method, entity string) (*mfa.Secret, error) {
	if rq.Node.Keys == nil {
		return nil, request.ErrNoKeys
	}
	random := tokencrypto.Random{Source: rq.Node.Rand}
	s := &mfa.Secret{Method: method, Entity: entity, ID: random.UUID(), Parameters: key.Parameters}
	if random.Err != nil {
		return nil, random.Err
	}
	var err error
	s.SealedKey, err = rq.Node.Keys.Seal(key.Bytes, sealContext(s))
	return s, err
}

func open(rq *request.Context, s *mfa.Secret) (totp.Key, error) {
	if rq.Node.Keys == nil {
		return totp.Key{}, request.ErrNoKeys
	}
	plain, err := rq.Node.Keys.Open(s.SealedKey, sealContext(s))
	if err != nil {
		return totp.Key{}, fmt.Errorf("decrypting the TOTP secret %s: %w", s.Key(), err)
	}
	return totp.Key{Bytes: plain, Parameters: s.Parameters}, nil
}

func sealContext(s *mfa.Secret) []byte { return []byte("totp\x00" + s.Method + "\x00" + s.ID) }

// Describe returns the response that hands a key to an authenticator app.
func Describe(key totp.Key, method *mfa.Method, entity string) (*wire.Response, error) {
	url, err := key.URL(method.Issuer, entity)
	var image []byte
	if err == nil && method.QRSize > 0 {
		image, err = totp.PNG(url, int(method.QRSize))
	}
	if err != nil {
		return nil, err
	}
	return &wire.Response{Data: map[string]any{"url": url, "barcode": base64.StdEncoding.EncodeToString(image)}, MountType: "identity"}, nil
}
