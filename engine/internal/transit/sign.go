package transit

import (
	"cmp"
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/hmac"
	"encoding/base64"
	"slices"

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

func (b *backend) sign(ctx context.Context, rq *engine.Request, k *key) (*engine.Response, error) {
	s, err := parseScheme(rq.Values, k.typ)
	if err := cmp.Or(k.checkSigns(), err); err != nil {
		return nil, err
	}
	return k.serve(ctx, operation{
		failed: result{"key_version": 0}, warnings: warnOfSignFields(rq.Values),
		run: func(item engine.Values) (result, error) { return k.sign(&s, item) },
	})
}

func warnOfSignFields(v engine.Values) (warnings []string) {
	if name := v.Text("algorithm"); name != "" && name != cmp.Or(v.Text("hash_algorithm"), "sha2-256") {
		warnings = append(warnings, "algorithm has no effect on a signature: use hash_algorithm")
	}
	if !slices.Contains([]string{"", "pss", "pkcs1v15"}, v.Text("signature_algorithm")) {
		warnings = append(warnings, "signature_algorithm has no effect, because the key is no RSA key")
	}
	return warnings
}

func isBatch(v engine.Values) bool {
	items, _ := v[engine.BatchField].([]engine.Values)
	return items != nil
}

// inputOf returns the data to sign or verify. It refuses an empty hash, for which anyone can make an
// ECDSA signature.
func (k *key) inputOf(item engine.Values, prehashed bool) ([]byte, error) {
	input, err := requiredBytes(item, "input")
	if err == nil && prehashed && k.typ != ed25519Type && len(input) == 0 {
		return nil, engine.Invalid("the input is empty: with prehashed, it must be a hash")
	}
	return input, err
}

func (k *key) checkSigns() error {
	if !k.typ.signs() {
		return engine.Invalid("key type %s does not support signing", k.typ.name)
	}
	return nil
}

func (k *key) sign(s *scheme, item engine.Values) (result, error) {
	input, err := k.inputOf(item, s.prehashed)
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
	r := result{"signature": k.template().format(n, signature, s.encoding()), "key_version": n}
	if k.Derived {
		r["public_key"] = base64.StdEncoding.EncodeToString(public.(ed25519.PublicKey))
		if isBatch(k.rq.Values) {
			r["publickey"] = r["public_key"] // Vault's name in a batch
		}
	}
	return r, nil
}

// pairFor returns the key pair of a version for the context of an item.
func (k *key) pairFor(v *version, item engine.Values) (crypto.Signer, crypto.PublicKey, error) {
	context, err := k.contextOf(item)
	if err != nil || !k.Derived {
		return v.private, v.public, err
	}
	seed, err := k.derive(v, context, ed25519.SeedSize)
	if err != nil {
		return nil, nil, err
	}
	private := ed25519.NewKeyFromSeed(seed)
	return private, private.Public(), nil
}

func (b *backend) verify(ctx context.Context, rq *engine.Request, k *key) (*engine.Response, error) {
	items, _ := rq.Items()
	s, err := parseScheme(rq.Values, k.typ)
	op := operation{failed: result{"valid": false}, isHMAC: func(item engine.Values) bool { return !hasSignature(item) }}
	switch {
	case !slices.ContainsFunc(items, hasSignature): // an HMAC needs no scheme
	case err != nil:
		return nil, err
	case slices.ContainsFunc(items, func(item engine.Values) bool { return hasSignature(item) && item.Text("hmac") != "" }):
		op.warnings = []string{"hmac is not verified beside a signature"}
	}
	op.run = func(item engine.Values) (result, error) {
		var valid bool
		var err error
		switch {
		case hasSignature(item):
			valid, err = k.verifySignature(&s, item)
		case item.Text("hmac") == "":
			err = engine.Invalid("provide one of 'signature' or 'hmac'")
		default:
			valid, err = k.verifyHMAC(cmp.Or(rq.Text("hash_algorithm"), rq.Text("algorithm")), item)
		}
		return result{"valid": valid}, err
	}
	return k.serve(ctx, op)
}

func hasSignature(item engine.Values) bool { return item.Text("signature") != "" }

func (k *key) verifySignature(s *scheme, item engine.Values) (bool, error) {
	input, err := k.inputOf(item, s.prehashed)
	if err := cmp.Or(k.checkSigns(), err); err != nil {
		return false, err
	}
	n, signature, err := k.template().parse(item, "signature", s.encoding())
	if err != nil {
		return false, err
	}
	v, err := k.versionForReading(n)
	if err != nil {
		return false, err
	}
	_, public, err := k.pairFor(v, item)
	if err != nil || s.verify(public, input, signature) {
		return err == nil, err
	}
	// Vault signs with algorithm if hash_algorithm is present but empty.
	if !k.rq.Has("hash_algorithm") || k.rq.Text("hash_algorithm") != "" {
		return false, nil
	}
	asInVault := *s
	asInVault.hash, err = engine.ParseHash(k.rq.Text("algorithm"))
	return err == nil && asInVault.verify(public, input, signature), nil
}

func (b *backend) hmac(ctx context.Context, rq *engine.Request, k *key) (*engine.Response, error) {
	if _, err := engine.ParseHash(rq.Text("algorithm")); err != nil {
		return nil, err
	}
	always := func(engine.Values) bool { return true }
	return k.serve(ctx, operation{isHMAC: always, run: func(item engine.Values) (result, error) {
		input, err := requiredBytes(item, "input")
		if err != nil {
			return nil, err
		}
		n, v, err := k.versionForUse(item.Integer("key_version"))
		if err != nil {
			return nil, err
		}
		sum, err := v.hmac(rq.Text("algorithm"), input)
		return result{"hmac": defaultTemplate.format(n, sum, base64.StdEncoding)}, err
	}})
}

func (k *key) verifyHMAC(algorithm string, item engine.Values) (bool, error) {
	n, claimed, err := defaultTemplate.parse(item, "hmac", base64.StdEncoding)
	if err != nil {
		return false, err
	}
	v, err := k.versionForReading(n)
	if err != nil {
		return false, err
	}
	input, err := k.inputOf(item, false)
	if err != nil {
		return false, err
	}
	sum, err := v.hmac(algorithm, input)
	return err == nil && hmac.Equal(sum, claimed), err
}

func (v *version) hmac(algorithm string, input []byte) ([]byte, error) {
	if len(v.HMAC) == 0 {
		return nil, engine.Invalid("the version has no HMAC key: use a later one")
	}
	h, err := engine.ParseHash(algorithm)
	if err != nil {
		return nil, err
	}
	mac := hmac.New(h.New, v.HMAC)
	mac.Write(input)
	return mac.Sum(nil), nil
}
