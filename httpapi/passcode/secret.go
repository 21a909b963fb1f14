package passcode

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/tokengrove/grove/engine/totp"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
)

// NewKey generates a key for a method.
func NewKey(rq *request.Context, method *mfa.Method) (totp.Key, error) {
	key := totp.Key{Bytes: make([]byte, method.KeySize), Parameters: method.Parameters}
	random := tokencrypto.Random{Source: rq.Node.Rand}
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
func Describe(rq *request.Context, key totp.Key, method *mfa.Method, entity string) (*wire.Response, error) {
	url, err := key.URL(method.Issuer, accountLabel(rq, entity)+labelSuffix(rq.Scope().MFA(), method, entity))
	var image []byte
	if err == nil && method.QRSize > 0 {
		image, err = totp.PNG(url, int(method.QRSize))
	}
	if err != nil {
		return nil, err
	}
	return &wire.Response{
		Data: map[string]any{"url": url, "barcode": base64.StdEncoding.EncodeToString(image)}, MountType: "identity",
	}, nil
}

// accountLabel returns the name under which an authenticator app lists the key of an entity. That is the
// name of the entity, or of its first account if the former is generated.
func accountLabel(rq *request.Context, id string) string {
	var e identity.Entity
	rq.Scope().View(func(v fsm.ScopeView) { e, _ = v.Identities().OfToken(id) })
	name := cmp.Or(e.Name, id)
	if strings.HasPrefix(name, "entity_") {
		for a := range e.Aliases.All {
			name = a.Name
			break
		}
	}
	return labelText(name)
}

// labelSuffix names the method if the entity has another key of the same issuer, which an app would
// overwrite.
func labelSuffix(state fsm.MFA, method *mfa.Method, entity string) string {
	for _, s := range state.SecretsOf(entity) {
		if other, _ := state.Method(s.Method); other.ID != method.ID && strings.EqualFold(other.Issuer, method.Issuer) {
			return " (" + labelText(method.Label()) + ")"
		}
	}
	return ""
}

// labelText cleans a name. Apps split a label at a colon, and a long one makes the QR code too dense.
func labelText(name string) string {
	return fmt.Sprintf("%.64s", strings.NewReplacer(":", " ", "/", " ").Replace(name))
}
