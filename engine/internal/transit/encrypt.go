package transit

import (
	"cmp"
	"context"
	"encoding/base64"
	"slices"

	"github.com/tokengrove/grove/engine"
)

var (
	bindingFields = engine.Fields{"context": engine.Text, "associated_data": engine.Text}
	batchFields   = engine.Fields{engine.BatchField: engine.Batch}

	encryptFields = engine.Fields{
		"plaintext": engine.Text, "key_version": engine.Integer, "type": engine.Text,
		"convergent_encryption": engine.Boolean, partialStatusField: engine.Integer,
	}.With(bindingFields, batchFields)
	decryptFields = engine.Fields{
		"ciphertext": engine.Text, "nonce": engine.Text, "padding_scheme": engine.Text, partialStatusField: engine.Integer,
	}.With(bindingFields, batchFields)
	rewrapFields = engine.Fields{
		"ciphertext": engine.Text, "nonce": engine.Text, "decrypt_padding_scheme": engine.Text, "key_version": engine.Integer,
	}.With(bindingFields, batchFields)
	dataKeyFields = engine.Fields{"bits": engine.Integer, "key_version": engine.Integer}.With(bindingFields)
)

func (b *backend) encrypt(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	k, err := b.keyForEncryption(ctx, rq)
	if err != nil {
		return nil, err
	}
	return k.serve(ctx, operation{refusesPartly: true, run: func(item engine.Values) (result, error) {
		plain, err := requiredBytes(item, "plaintext")
		if err != nil {
			return nil, err
		}
		bound, err := k.bindingOf(item)
		if err != nil {
			return nil, err
		}
		return k.encrypt(item.Integer("key_version"), plain, bound)
	}})
}

// keyForEncryption creates the key if it is missing. The ACL has asked keyExists of the same storage,
// and has then required the capability create.
func (b *backend) keyForEncryption(ctx context.Context, rq *engine.Request) (*key, error) {
	if k, err := b.findKey(rq, rq.Text("name")); k != nil || err != nil {
		return k, err
	}
	var c config
	if _, err := rq.Storage.Load(configEntry, &c); err != nil {
		return nil, err
	}
	if c.DisableUpsert {
		return b.existingKey(rq)
	}
	t, err := parseType(rq.Text("type"))
	if err != nil {
		return nil, err
	}
	if !t.isAEAD() {
		return nil, engine.Invalid("an encryption cannot create a key of the type %s: write keys/NAME first", t.name)
	}
	items, _ := rq.Items()
	derived := slices.ContainsFunc(items, hasContext)
	return b.generateKey(ctx, rq, settings{
		typ: t, Derived: derived, Convergent: rq.Boolean("convergent_encryption"), Strict: createsStrictKeys(rq),
	})
}

func (b *backend) decrypt(ctx context.Context, rq *engine.Request, k *key) (*engine.Response, error) {
	run := func(item engine.Values) (result, error) {
		bound, err := k.bindingOf(item)
		if err != nil {
			return nil, err
		}
		plain, err := k.decrypt(item, bound, item.Text("padding_scheme"))
		return result{"plaintext": base64.StdEncoding.EncodeToString(plain)}, err
	}
	return k.serve(ctx, operation{run: run, failed: result{"plaintext": ""}, refusesPartly: true})
}

func (b *backend) rewrap(ctx context.Context, rq *engine.Request, k *key) (*engine.Response, error) {
	return k.serve(ctx, operation{run: func(item engine.Values) (result, error) {
		bound, err := k.bindingOf(item)
		if err != nil {
			return nil, err
		}
		plain, err := k.decrypt(item, bound, item.Text("decrypt_padding_scheme"))
		if err != nil {
			return nil, err
		}
		return k.encrypt(item.Integer("key_version"), plain, bound)
	}})
}

func (b *backend) generateDataKey(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	bits, form := int64(256), rq.Text("type")
	switch engine.Set(rq.Values, "bits", &bits); {
	case form != "plaintext" && form != "wrapped":
		return nil, engine.Invalid("invalid path: want datakey/plaintext/NAME or datakey/wrapped/NAME")
	case bits != 128 && bits != 256 && bits != 512:
		return nil, engine.Invalid("invalid bit length %d; allowed: 128, 256, 512", bits)
	}
	k, err := b.existingKey(rq)
	if err != nil {
		return nil, err
	}
	bound, err := k.bindingOf(rq.Values)
	if err := cmp.Or(err, k.checkContext()); err != nil {
		return nil, err
	}
	dataKey, err := randomBytes(rq, int(bits/8))
	if err != nil {
		return nil, err
	}
	r, err := k.encrypt(rq.Integer("key_version"), dataKey, bound)
	if err == nil && form == "plaintext" {
		r["plaintext"] = base64.StdEncoding.EncodeToString(dataKey)
	}
	return &engine.Response{Data: r, Warnings: k.warnings}, err
}
