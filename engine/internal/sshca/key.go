package sshca

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/crypto/ssh"

	"github.com/tokengrove/grove/engine"
)

// maxGeneratedBits bounds the time for generating an RSA key, which cannot be canceled.
const maxGeneratedBits = 4096

// maxKeyText bounds a key in a request. A private RSA key of 8,192 bits takes 6.5 kB.
const maxKeyText = 8 << 10

// keyFamily is a kind of key without its size.
type keyFamily string

const (
	familyRSA     keyFamily = "rsa"
	familyECDSA   keyFamily = "ec"
	familyEd25519 keyFamily = "ed25519"
	familyDSA     keyFamily = "dsa"
)

// keySpec is a kind of key. The bits are 0 if the family has one size, or if a name leaves them open.
type keySpec struct {
	family keyFamily
	bits   int
}

// keyTypes holds the names that requests and roles use for kinds of keys.
var keyTypes = map[string]keySpec{
	"rsa": {family: familyRSA}, ssh.KeyAlgoRSA: {family: familyRSA},
	"ed25519": {family: familyEd25519}, ssh.KeyAlgoED25519: {family: familyEd25519},
	"ec": {family: familyECDSA}, "ecdsa": {family: familyECDSA},
	ssh.KeyAlgoECDSA256: {familyECDSA, 256}, ssh.KeyAlgoECDSA384: {familyECDSA, 384},
	ssh.KeyAlgoECDSA521: {familyECDSA, 521},
	"dsa":               {family: familyDSA}, "ssh-dss": {family: familyDSA},
}

var curves = map[int]elliptic.Curve{256: elliptic.P256(), 384: elliptic.P384(), 521: elliptic.P521()}

func (s keySpec) String() string {
	if s.bits == 0 {
		return string(s.family)
	}
	return fmt.Sprintf("%s with %d bits", s.family, s.bits)
}

// specOf returns the kind of a key. It returns false for DSA, which OpenSSH no longer accepts, and
// for a certificate.
func specOf(key ssh.PublicKey) (keySpec, bool) {
	if plain, ok := key.(ssh.CryptoPublicKey); ok {
		switch k := plain.CryptoPublicKey().(type) {
		case *rsa.PublicKey:
			return keySpec{familyRSA, k.N.BitLen()}, true
		case *ecdsa.PublicKey:
			return keySpec{familyECDSA, k.Params().BitSize}, true
		case ed25519.PublicKey:
			return keySpec{family: familyEd25519}, true
		}
	}
	return keySpec{}, false
}

var keySpecFields = engine.Fields{"key_type": engine.Text, "key_bits": engine.Integer}

// requestedSpec returns the kind of key that the keySpecFields ask to generate.
func requestedSpec(v engine.Values) (keySpec, error) {
	name, bits := cmp.Or(v.Text("key_type"), "rsa"), v.Integer("key_bits")
	spec := keyTypes[name]
	switch {
	case spec.bits != 0, spec.family == familyEd25519: // the name implies the size
	case spec.family == familyRSA:
		if spec.bits = int(cmp.Or(bits, 4096)); spec.bits < 2048 || spec.bits > maxGeneratedBits {
			return spec, engine.Invalid("key_bits must be from 2048 to %d for an RSA key, got %d: "+
				"generate a larger key with ssh-keygen", maxGeneratedBits, bits)
		}
	case spec.family == familyECDSA:
		if spec.bits = int(cmp.Or(bits, 256)); curves[spec.bits] == nil {
			return spec, engine.Invalid("key_bits must be 256, 384 or 521 for an EC key, got %d", bits)
		}
	default:
		return spec, engine.Invalid("key_type %.64q is unknown: use ed25519, ec, rsa, or their names in OpenSSH", name)
	}
	return spec, nil
}

// warnOfFurtherKeys tells a client that has sent a whole authorized_keys file.
func warnOfFurtherKeys(v engine.Values) []string {
	if _, hasMore, _ := parseKeyFile(v.Text("public_key")); hasMore {
		return []string{"public_key has further lines, and only its first key counts."}
	}
	return nil
}

// parsePublicKey parses the field public_key.
func parsePublicKey(text string) (ssh.PublicKey, keySpec, error) {
	switch {
	case text == "":
		return nil, keySpec{}, engine.Invalid("missing public_key")
	case len(text) > maxKeyText:
		return nil, keySpec{}, engine.Invalid("public_key may have at most %d bytes", maxKeyText)
	}
	key, _, err := parseKeyFile(text)
	if err != nil {
		return nil, keySpec{}, engine.Invalid("failed to parse public_key as SSH key: %v", err)
	}
	spec, ok := specOf(key)
	if !ok {
		return nil, spec, engine.Invalid("public_key has the type %s: use a plain Ed25519, ECDSA or RSA key", key.Type())
	}
	return key, spec, nil
}

// checkKeyPair checks the private key of an imported issuer against its public key.
func checkKeyPair(ctx context.Context, rq *engine.Request, private string, public ssh.PublicKey) error {
	if len(private) > maxKeyText {
		return engine.Invalid("private_key may have at most %d bytes", maxKeyText)
	}
	leave, err := rq.AwaitCPU(ctx, engine.ShortWork) // the type is unknown until the key is parsed
	if err != nil {
		return err
	}
	defer leave()
	signer, err := ssh.ParsePrivateKey([]byte(private))
	if _, encrypted := errors.AsType[*ssh.PassphraseMissingError](err); encrypted {
		return engine.Invalid("private_key has a passphrase: remove it from a copy with ssh-keygen -p")
	} else if err != nil {
		return engine.Invalid("could not parse private_key: send an Ed25519, ECDSA or RSA key in PEM")
	}
	probe := []byte("key pair check")
	if signature, err := signer.Sign(rq.Rand, probe); err != nil || public.Verify(probe, signature) != nil ||
		!slices.Equal(signer.PublicKey().Marshal(), public.Marshal()) {
		return engine.Invalid("public_key does not belong to private_key")
	}
	return nil
}
