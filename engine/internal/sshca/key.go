package sshca

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/tokengrove/grove/engine"
)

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
	var sizes []int64 // the first one is the default
	switch {
	case spec.bits != 0:
		sizes = []int64{int64(spec.bits)}
	case spec.family == familyRSA:
		sizes = []int64{4096, 3072, 2048}
	case spec.family == familyECDSA:
		sizes = []int64{256, 384, 521}
	case spec.family == familyEd25519:
		return spec, nil // like ssh-keygen, ignore the bits
	default:
		return spec, engine.Invalid("key_type %.64q is unknown: use ed25519, ec, rsa, or their names in OpenSSH", name)
	}
	if bits = cmp.Or(bits, sizes[0]); !slices.Contains(sizes, bits) {
		return spec, engine.Invalid("key_bits must be one of %v for the key_type %s, got %d", sizes, name, bits)
	}
	return keySpec{spec.family, int(bits)}, nil
}

// parseKeyLine parses a public key or a certificate: one line of an authorized_keys file, or only its
// base64 part. It refuses options such as from="…", because a certificate would not keep them.
func parseKeyLine(text string) (ssh.PublicKey, error) {
	line := strings.TrimSpace(text)
	words := strings.Fields(line)
	switch {
	case strings.Contains(line, "PRIVATE KEY"):
		return nil, errors.New("it is a private key; send the content of the file that ends in .pub")
	case len(words) == 0 || strings.ContainsAny(line, "\r\n"):
		return nil, errors.New("it must be one line, such as the content of id_ed25519.pub")
	}
	wire, err := base64.StdEncoding.DecodeString(words[min(1, len(words)-1)])
	if err != nil {
		return nil, errors.New("it must start with the type of the key, followed by the key in base64")
	}
	key, err := ssh.ParsePublicKey(wire)
	if err != nil {
		return nil, fmt.Errorf("%.200v", err)
	}
	if len(words) > 1 && words[0] != key.Type() {
		return nil, fmt.Errorf("it must start with the type of the key, which is %s", key.Type())
	}
	return key, nil
}

// parsePublicKey parses the field public_key.
func parsePublicKey(text string) (ssh.PublicKey, keySpec, error) {
	switch {
	case text == "":
		return nil, keySpec{}, engine.Invalid("missing public_key")
	case len(text) > maxKeyText:
		return nil, keySpec{}, engine.Invalid("public_key may have at most %d bytes", maxKeyText)
	}
	key, err := parseKeyLine(text)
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
