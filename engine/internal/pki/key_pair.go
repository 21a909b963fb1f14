package pki

import (
	"cmp"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// The values of key_type.
const (
	keyRSA     = "rsa"
	keyEC      = "ec"
	keyEd25519 = "ed25519"
	keyAny     = "any" // only in roles
)

// The sizes of the RSA keys that callers may send. The upper one bounds the cost of an operation.
const (
	minRSABits = 2048
	maxRSABits = 8192
	// maxPrivateKeyBytes has room for an RSA key of maxRSABits.
	maxPrivateKeyBytes = 5 << 10
)

var curves = map[int64]elliptic.Curve{
	224: elliptic.P224(), 256: elliptic.P256(), 384: elliptic.P384(), 521: elliptic.P521(),
}

// keySpec is the type and the size of a key.
type keySpec struct {
	Type string `json:"key_type"`
	Bits int64  `json:"key_bits"`
}

// requestedKeySpec returns the key that key_type and key_bits ask for.
func requestedKeySpec(rq *engine.Request) (keySpec, error) {
	return keySpec{cmp.Or(rq.Text("key_type"), keyRSA), rq.Integer("key_bits")}.complete()
}

// complete checks s and fills in the default size.
func (s keySpec) complete() (keySpec, error) {
	switch s.Type {
	case keyRSA:
		if s.Bits = cmp.Or(s.Bits, minRSABits); !slices.Contains([]int64{2048, 3072, 4096, 8192}, s.Bits) {
			return s, engine.Invalid("key_bits of an RSA key must be 2048, 3072, 4096 or 8192, got %d", s.Bits)
		}
	case keyEC:
		if s.Bits = cmp.Or(s.Bits, 256); curves[s.Bits] == nil {
			return s, engine.Invalid("key_bits of an EC key must be 224, 256, 384 or 521, got %d", s.Bits)
		}
	}
	return s, checkChoice("key_type", s.Type, keyRSA, keyEC, keyEd25519)
}

// specOf describes a public key, and refuses one that Grove does not certify or sign with.
func specOf(public crypto.PublicKey) (keySpec, error) {
	switch k := public.(type) {
	case *rsa.PublicKey:
		bits := k.N.BitLen()
		if bits < minRSABits || bits > maxRSABits {
			return keySpec{}, engine.Invalid("an RSA key must have %d to %d bits, got %d", minRSABits, maxRSABits, bits)
		}
		return keySpec{keyRSA, int64(bits)}, nil
	case *ecdsa.PublicKey:
		return keySpec{keyEC, int64(k.Params().BitSize)}, nil
	case ed25519.PublicKey:
		return keySpec{Type: keyEd25519}, nil
	}
	return keySpec{}, engine.Invalid("the key must be an RSA, ECDSA or Ed25519 key")
}

// isSlow reports whether a signature with such a key takes several milliseconds.
func (s keySpec) isSlow() bool { return s.Type == keyRSA && s.Bits > minRSABits }

// newPrivateKey returns the request's new key. Handlers call it after their checks.
func newPrivateKey(ctx context.Context, rq *engine.Request, s keySpec) (crypto.Signer, error) {
	switch s.Type {
	case keyEC:
		return ecdsa.GenerateKey(curves[s.Bits], rq.Rand)
	case keyEd25519:
		_, private, err := ed25519.GenerateKey(rq.Rand)
		return private, err
	}
	return engine.Once(rq, fmt.Sprint(s), func() (crypto.Signer, error) {
		leave, err := rq.AwaitCPU(ctx, engine.KeyWork(int(s.Bits)))
		if err != nil {
			return nil, err
		}
		defer leave()
		return rsa.GenerateKey(rq.Rand, int(s.Bits))
	})
}

// parsePrivateKey reads a key in PKCS #8, PKCS #1 or SEC 1, whatever the type of its block says.
func parsePrivateKey(b *pem.Block) (crypto.Signer, error) {
	if len(b.Bytes) > maxPrivateKeyBytes {
		return nil, engine.Invalid("the private key is too large: RSA keys may have %d bits", maxRSABits)
	}
	if strings.HasPrefix(b.Type, "ENCRYPTED") {
		return nil, engine.Invalid("the private key is encrypted: openssl pkey -in FILE prints it unencrypted")
	}
	parsed, err := x509.ParsePKCS8PrivateKey(b.Bytes)
	if err != nil {
		parsed, err = x509.ParsePKCS1PrivateKey(b.Bytes)
	}
	if err != nil {
		parsed, err = x509.ParseECPrivateKey(b.Bytes)
	}
	private, ok := parsed.(crypto.Signer)
	if err != nil || !ok {
		return nil, engine.Invalid("the private key must be an unencrypted RSA, ECDSA or Ed25519 key " +
			"in PKCS #8, PKCS #1 or SEC 1")
	}
	_, err = specOf(private.Public())
	return private, err
}

// marshalPrivateKey encodes a key in PKCS #8, or else in the traditional form of its type.
func marshalPrivateKey(private crypto.Signer, pkcs8 bool) (*pem.Block, error) {
	if k, ok := private.(*rsa.PrivateKey); ok && !pkcs8 {
		return &pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(k)}, nil
	}
	if k, ok := private.(*ecdsa.PrivateKey); ok && !pkcs8 {
		der, err := x509.MarshalECPrivateKey(k)
		return &pem.Block{Type: "EC PRIVATE KEY", Bytes: der}, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	return &pem.Block{Type: "PRIVATE KEY", Bytes: der}, err
}

func samePublicKey(a, b crypto.PublicKey) bool {
	k, ok := a.(interface{ Equal(crypto.PublicKey) bool })
	return ok && k.Equal(b)
}
