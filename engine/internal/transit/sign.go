package transit

import (
	"cmp"
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/hmac"
	"encoding/base64"

	"github.com/tokengrove/grove/engine"
)

var (
	inputFields  = engine.Fields{"input": engine.Text, "context": engine.Text, "algorithm": engine.Text}.With(batchFields)
	schemeFields = engine.Fields{
		"hash_algorithm": engine.Text, "prehashed": engine.Boolean, "signature_algorithm": engine.Text,
		"marshaling_algorithm": engine.Text, "salt_length": engine.Text,
	}

	hmacFields   = engine.Fields{"key_version": engine.Integer}.With(inputFields)
	signFields   = hmacFields.With(schemeFields)
	verifyFields = engine.Fields{"signature": engine.Text, "hmac": engine.Text}.With(inputFields, schemeFields)
)

func (b *backend) sign(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	k, err := b.existingKey(rq)
	if err != nil {
		return nil, err
	}
	s, err := parseScheme(rq.Values)
	if err := cmp.Or(k.checkSigns(), err); err != nil {
		return nil, err
	}
	rs, err := k.serve(ctx, operation{run: func(item engine.Values) (result, error) { return k.sign(&s, item) }})
	if name := rq.Text("algorithm"); err == nil && name != "" && name != cmp.Or(rq.Text("hash_algorithm"), "sha2-256") {
		rs.Warnings = append(rs.Warnings, "algorithm has no effect on a signature: use hash_algorithm")
	}
	return rs, err
}

func (k *key) checkSigns() error {
	if !k.typ.signs() {
		return engine.Invalid("key type %s does not support signing", k.typ.name)
	}
	return nil
}

func (k *key) sign(s *scheme, item engine.Values) (result, error) {
	input, err := s.inputOf(item)
	if err != nil {
		return nil, err
	}
	n, v, err := k.versionForUse(item.Integer("key_version"))
	if err != nil {
		return nil, err
	}
	private, public, err := k.pairFor(v, item)
	if err != nil {
		return nil, err
	}
	if private == nil {
		return nil, errOnlyPublic(n)
	}
	signature, err := s.sign(k.rq.Rand, private, input)
	if err != nil {
		return nil, engine.Invalid("the input, hash_algorithm or salt_length does not fit the key: %v", err)
	}
	r := result{"signature": formatVersioned(n, signature, s.encoding()), "key_version": n}
	if k.Derived {
		r["public_key"] = base64.StdEncoding.EncodeToString(public.(ed25519.PublicKey))
	}
	return r, nil
}

// pairFor returns the key pair of a version for the context of an item.
func (k *key) pairFor(v *version, item engine.Values) (crypto.Signer, crypto.PublicKey, error) {
	context, err := k.contextOf(item)
	if err != nil || !k.Derived {
		return v.private, v.public, err
	}
	seed, err := v.derive(context, ed25519.SeedSize)
	if err != nil {
		return nil, nil, err
	}
	private := ed25519.NewKeyFromSeed(seed)
	return private, private.Public(), nil
}

func (b *backend) verify(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	k, err := b.existingKey(rq)
	if err != nil {
		return nil, err
	}
	s, err := parseScheme(rq.Values)
	if err != nil {
		return nil, err
	}
	return k.serve(ctx, operation{failed: result{"valid": false}, run: func(item engine.Values) (result, error) {
		var valid bool
		var err error
		switch hasSignature := item.Text("signature") != ""; {
		case hasSignature == (item.Text("hmac") != ""):
			err = engine.Invalid("provide one of 'signature' or 'hmac'")
		case hasSignature:
			valid, err = k.verifySignature(&s, item)
		default:
			valid, err = k.verifyHMAC(cmp.Or(rq.Text("hash_algorithm"), rq.Text("algorithm")), item)
		}
		return result{"valid": valid}, err
	}})
}

func (k *key) verifySignature(s *scheme, item engine.Values) (bool, error) {
	input, err := s.inputOf(item)
	if err := cmp.Or(k.checkSigns(), err); err != nil {
		return false, err
	}
	n, signature, err := parseVersioned(item, "signature", s.encoding())
	if err != nil {
		return false, err
	}
	v, err := k.versionForReading(n)
	if err != nil {
		return false, err
	}
	_, public, err := k.pairFor(v, item)
	return err == nil && s.verify(public, input, signature), err
}

func (b *backend) hmac(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	k, err := b.existingKey(rq)
	if err != nil {
		return nil, err
	}
	if _, err := engine.ParseHash(rq.Text("algorithm")); err != nil {
		return nil, err
	}
	return k.serve(ctx, operation{run: func(item engine.Values) (result, error) {
		n, v, err := k.versionForUse(item.Integer("key_version"))
		if err != nil {
			return nil, err
		}
		sum, err := v.hmac(rq.Text("algorithm"), item)
		return result{"hmac": formatVersioned(n, sum, base64.StdEncoding)}, err
	}})
}

func (k *key) verifyHMAC(algorithm string, item engine.Values) (bool, error) {
	n, claimed, err := parseVersioned(item, "hmac", base64.StdEncoding)
	if err != nil {
		return false, err
	}
	v, err := k.versionForReading(n)
	if err != nil {
		return false, err
	}
	sum, err := v.hmac(algorithm, item)
	return err == nil && hmac.Equal(sum, claimed), err
}

// hmac returns the HMAC of an item's input.
func (v *version) hmac(algorithm string, item engine.Values) ([]byte, error) {
	if item.Text("context") != "" {
		return nil, engine.Invalid("the key of an HMAC is never derived, so a context would separate nothing: " +
			"omit it, or make it a part of the input")
	}
	input, err := requiredBytes(item, "input")
	if err != nil {
		return nil, err
	}
	h, err := engine.ParseHash(algorithm)
	if err != nil {
		return nil, err
	}
	mac := hmac.New(h.New, v.HMAC)
	mac.Write(input)
	return mac.Sum(nil), nil
}
