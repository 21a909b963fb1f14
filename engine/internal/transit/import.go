package transit

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
)

var (
	materialFields = engine.Fields{"ciphertext": engine.Text, "hash_function": engine.Text, "public_key": engine.Text}

	importFields = engine.Fields{
		"type": engine.Text, "derived": engine.Boolean, "convergent_encryption": engine.Boolean,
		"exportable": engine.Boolean, "allow_plaintext_backup": engine.Boolean, "allow_rotation": engine.Boolean,
		"auto_rotate_period": engine.Seconds, "context": engine.Text,
	}.With(materialFields)
	importVersionFields = engine.Fields{"version": engine.Integer}.With(materialFields)
)

func (b *backend) importKey(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	if keyExists(rq) {
		return nil, engine.Invalid("the import path cannot be used with an existing key: use import_version")
	}
	s, err := requestedSettings(rq, strings.ToLower(rq.Text("type")))
	if err != nil {
		return nil, err
	}
	s.Imported, s.RotationAllowed = true, rq.Boolean("allow_rotation")
	k, err := b.newKey(rq, rq.Text("name"), s)
	if err != nil {
		return nil, err
	}
	if err := k.checkContext(); err != nil {
		return nil, err
	}
	v, err := k.importedVersion(ctx)
	if err != nil {
		return nil, err
	}
	return nil, cmp.Or(k.addVersion(v), k.save())
}

// importVersion adds a version, or the private key of a version that has only its public key.
func (b *backend) importVersion(ctx context.Context, rq *engine.Request, k *key) (*engine.Response, error) {
	if !k.Imported {
		return nil, engine.Invalid("import_version needs a key that was imported, and that Grove has not rotated")
	}
	v, err := k.importedVersion(ctx)
	if err != nil {
		return nil, err
	}
	n := cmp.Or(int(min(rq.Integer("version"), maxVersionNumber)), k.Latest)
	old, err := k.versionForReading(n)
	switch {
	case err != nil:
		return nil, err
	case old.private == nil && v.private != nil && bytes.Equal(old.publicDER, v.publicDER):
		v.created, v.HMAC, v.chain = old.created, old.HMAC, old.chain
		err = saveVersion(rq, k.versionEntry(n), v)
	case rq.Integer("version") != 0:
		return nil, engine.Invalid("version %d cannot be changed: it can only get the private key that it lacks", n)
	default:
		err = k.addImportedVersion(ctx, v)
	}
	return nil, cmp.Or(err, k.save())
}

// addImportedVersion adds no material that the key has or had. A repeated import would otherwise change
// the HMAC key, or bring a retired version back into use.
func (k *key) addImportedVersion(ctx context.Context, v *version) error {
	turns := turnsOf(k.rq)
	defer turns.stop()
	for _, n := range slices.Backward(k.numbersFrom(1)) {
		if err := turns.wait(ctx); err != nil {
			return err
		}
		stored, err := k.open(n)
		switch {
		case err != nil:
			return err
		case !stored.hasMaterialOf(v):
		case n == k.Latest:
			return nil
		default:
			return engine.Invalid("version %d of the key has this material already: import new material, "+
				"or set version=%[1]d to add the private key that it lacks", n)
		}
	}
	if err := k.checkNotTrimmed(v); err != nil {
		return err
	}
	return k.addVersion(v)
}

// importedVersion returns the version that the request holds.
func (k *key) importedVersion(ctx context.Context) (*version, error) {
	rq := k.rq
	switch isWrapped := rq.Text("ciphertext") != ""; {
	case !isWrapped && rq.Text("public_key") == "":
		return nil, engine.Invalid("provide one of 'ciphertext' or 'public_key'")
	case isWrapped:
		material, err := k.backend.unwrap(ctx, rq)
		if err != nil {
			return nil, err
		}
		if k.typ.signs() {
			material = standardPKCS8(material)
		}
		return versionFrom(rq, k.typ, material, nil)
	case !k.typ.signs() || k.Derived:
		return nil, engine.Invalid("public_key needs an asymmetric key that is not derived")
	}
	public, err := requestedPublicKey(rq)
	if err != nil {
		return nil, err
	}
	return versionFrom(rq, k.typ, nil, public)
}
