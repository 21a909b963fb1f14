package transit

import (
	"crypto"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"slices"
	"strings"

	"golang.org/x/crypto/chacha20poly1305"

	"github.com/tokengrove/grove/engine"
)

// keyType is an algorithm with its key size. At most one of newAEAD, curve and rsaBits is set.
type keyType struct {
	name    string
	number  int // in a backup
	size    int // of a symmetric key, in bytes
	newAEAD func(key []byte) (cipher.AEAD, error)
	curve   elliptic.Curve
	rsaBits int
}

var (
	defaultType = &keyType{name: "aes256-gcm96", number: 0, size: 32, newAEAD: newGCM}
	ed25519Type = &keyType{name: "ed25519", number: 2}
	rsa4096Type = &keyType{name: "rsa-4096", number: 4, rsaBits: 4096}
	hmacType    = &keyType{name: "hmac", number: 10}

	keyTypes = []*keyType{
		defaultType,
		{name: "aes128-gcm96", number: 8, size: 16, newAEAD: newGCM},
		{name: "chacha20-poly1305", number: 5, size: 32, newAEAD: chacha20poly1305.New},
		{name: "xchacha20-poly1305", number: 11, size: 32, newAEAD: chacha20poly1305.NewX},
		ed25519Type,
		{name: "ecdsa-p256", number: 1, curve: elliptic.P256()},
		{name: "ecdsa-p384", number: 6, curve: elliptic.P384()},
		{name: "ecdsa-p521", number: 7, curve: elliptic.P521()},
		{name: "rsa-2048", number: 3, rsaBits: 2048},
		{name: "rsa-3072", number: 9, rsaBits: 3072},
		rsa4096Type,
		hmacType,
	}
)

// The sizes of an HMAC key, in bytes. The keys of other types have the smallest.
const (
	minHMACSize = 32
	maxHMACSize = 512
)

func newGCM(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

func typeNames() (names []string) {
	for _, t := range keyTypes {
		names = append(names, t.name)
	}
	return names
}

// parseType returns the type with a name, and the default for "".
func parseType(name string) (*keyType, error) {
	if name == "" {
		return defaultType, nil
	}
	if i := slices.Index(typeNames(), name); i >= 0 {
		return keyTypes[i], nil
	}
	return nil, engine.Invalid("unknown key type %.64q; allowed: %s", name, strings.Join(typeNames(), ", "))
}

func (t *keyType) isAEAD() bool   { return t.newAEAD != nil }
func (t *keyType) isRSA() bool    { return t.rsaBits != 0 }
func (t *keyType) encrypts() bool { return t.isAEAD() || t.isRSA() }
func (t *keyType) signs() bool    { return !t.isAEAD() && t != hmacType }
func (t *keyType) derives() bool  { return t.isAEAD() || t == ed25519Type }

// fits reports whether a public key is of the type.
func (t *keyType) fits(public crypto.PublicKey) bool {
	switch public := public.(type) {
	case ed25519.PublicKey:
		return t == ed25519Type && len(public) == ed25519.PublicKeySize
	case *ecdsa.PublicKey:
		return public.Curve == t.curve
	case *rsa.PublicKey:
		return t.isRSA() && 8*public.Size() == t.rsaBits
	}
	return false
}

// scalarSize returns the bytes of a private key or a coordinate.
func scalarSize(curve elliptic.Curve) int { return (curve.Params().BitSize + 7) / 8 }
