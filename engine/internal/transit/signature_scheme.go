package transit

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"encoding/base64"
	"io"
	"math/big"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// scheme holds the options of a signature. Each type of key ignores those of the others.
type scheme struct {
	hash       crypto.Hash // 0 for the algorithm "none"
	prehashed  bool
	pkcs1v15   bool // instead of PSS
	saltLength int  // as in rsa.PSSOptions
	jws        bool // r | s instead of ASN.1, and base64url
}

func parseScheme(v engine.Values, t *keyType) (s scheme, err error) {
	s.prehashed = v.Boolean("prehashed")
	switch name := v.Text("signature_algorithm"); name {
	case "", "pss", "pkcs1v15":
		s.pkcs1v15 = name == "pkcs1v15"
	default:
		if t.isRSA() {
			return s, engine.Invalid("unsupported signature_algorithm %.64q; allowed: pss, pkcs1v15", name)
		}
	}
	switch name := v.Text("marshaling_algorithm"); name {
	case "", "asn1", "jws":
		s.jws = name == "jws"
	default:
		return s, engine.Invalid("invalid marshaling_algorithm %.64q; allowed: asn1, jws", name)
	}
	switch text := strings.ToLower(v.Text("salt_length")); text {
	case "", "auto":
	case "hash":
		s.saltLength = rsa.PSSSaltLengthEqualsHash
	default:
		n, err := strconv.ParseInt(text, 10, 32)
		if s.saltLength = int(n); err != nil || n < rsa.PSSSaltLengthEqualsHash {
			return s, engine.Invalid("invalid salt_length %.64q; allowed: auto, hash or a number of bytes", text)
		}
	}
	if name := v.Text("hash_algorithm"); name != "none" {
		s.hash, err = engine.ParseHash(name)
	} else if !s.prehashed || !s.pkcs1v15 {
		err = engine.Invalid("hash_algorithm=none requires both prehashed=true and signature_algorithm=pkcs1v15")
	}
	return s, err
}

func (s *scheme) encoding() *base64.Encoding {
	if s.jws {
		return base64.RawURLEncoding
	}
	return base64.StdEncoding
}

func (s *scheme) digest(input []byte) []byte {
	if s.prehashed {
		return input
	}
	h := s.hash.New()
	h.Write(input)
	return h.Sum(nil)
}

// sign fails only for an input or options that do not fit the key.
func (s *scheme) sign(random io.Reader, private crypto.Signer, input []byte) ([]byte, error) {
	switch private := private.(type) {
	case *rsa.PrivateKey:
		if s.pkcs1v15 {
			return rsa.SignPKCS1v15(nil, private, s.hash, s.digest(input))
		}
		return rsa.SignPSS(random, private, s.hash, s.digest(input), &rsa.PSSOptions{SaltLength: s.saltLength})
	case *ecdsa.PrivateKey:
		if !s.jws {
			return ecdsa.SignASN1(random, private, s.digest(input))
		}
		r, t, err := ecdsa.Sign(random, private, s.digest(input))
		if err != nil {
			return nil, err
		}
		size := scalarSize(private.Curve)
		return append(r.FillBytes(make([]byte, size)), t.FillBytes(make([]byte, size))...), nil
	}
	return private.Sign(random, input, crypto.Hash(0))
}

func (s *scheme) verify(public crypto.PublicKey, input, signature []byte) bool {
	switch public := public.(type) {
	case *rsa.PublicKey:
		if s.pkcs1v15 {
			return rsa.VerifyPKCS1v15(public, s.hash, s.digest(input), signature) == nil
		}
		return rsa.VerifyPSS(public, s.hash, s.digest(input), signature, &rsa.PSSOptions{SaltLength: s.saltLength}) == nil
	case *ecdsa.PublicKey:
		if !s.jws {
			return ecdsa.VerifyASN1(public, s.digest(input), signature)
		}
		size := scalarSize(public.Curve)
		return len(signature) == 2*size && ecdsa.Verify(public, s.digest(input),
			new(big.Int).SetBytes(signature[:size]), new(big.Int).SetBytes(signature[size:]))
	case ed25519.PublicKey:
		return ed25519.Verify(public, input, signature)
	}
	return false
}
