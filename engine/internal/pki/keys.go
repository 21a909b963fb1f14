package pki

import (
	"cmp"
	"context"
	"crypto"
	"slices"

	"github.com/tokengrove/grove/engine"
)

var newKeyFields = engine.Fields{"key_name": engine.Text, "key_type": engine.Text, "key_bits": engine.Integer}

func (k *key) describe() map[string]any {
	return map[string]any{"key_id": k.ID, "key_name": k.Name, "key_type": k.Spec.Type}
}

func listKeys(a *authority, rq *engine.Request) (*engine.Response, error) {
	info := map[string]map[string]any{}
	for _, k := range a.Keys {
		info[string(k.ID)] = map[string]any{"key_name": k.Name, "is_default": k.ID == a.DefaultKey}
	}
	return listWithInfo(rq, info), nil
}

func readKey(a *authority, rq *engine.Request) (*engine.Response, error) {
	k := a.findKey(rq.Text("key_ref"))
	if k == nil {
		return nil, engine.ErrNotFound
	}
	id, err := subjectKeyID(k.Public)
	data := k.describe()
	data["subject_key_id"] = colonHex(id)
	return &engine.Response{Data: data}, err
}

func renameKey(_ context.Context, a *authority, rq *engine.Request) (*engine.Response, error) {
	k, name := a.findKey(rq.Text("key_ref")), rq.Text("key_name")
	if k == nil {
		return nil, engine.Invalid(missingKey, rq.Text("key_ref"))
	}
	if err := checkName("key_name", name, name != k.Name && a.findKey(name) != nil); err != nil {
		return nil, err
	}
	k.Name = name
	return &engine.Response{Data: k.describe()}, nil
}

func deleteKey(_ context.Context, a *authority, rq *engine.Request) (*engine.Response, error) {
	k := a.findKey(rq.Text("key_ref"))
	if k == nil {
		deleteMissing(rq, keyPrefix, rq.Text("key_ref"))
		return nil, nil
	}
	if i := find(a.Issuers, func(i *issuer) bool { return i.key == k }); i != nil {
		return nil, engine.Invalid("issuer %s uses the key: delete the issuer first", i.ID)
	}
	a.markDeleted(k.deletionMark())
	if a.Keys = slices.DeleteFunc(a.Keys, func(other *key) bool { return other == k }); a.DefaultKey == k.ID {
		a.DefaultKey = ""
	}
	return nil, nil
}

func (e *Engine) createKey(ctx context.Context, a *authority, rq *engine.Request) (*engine.Response, error) {
	if err := checkChoice("the type in the path", rq.Text("exported"), "internal", "exported"); err != nil {
		return nil, err
	}
	k, private, err := e.obtainKey(ctx, a, rq)
	if err != nil {
		return nil, err
	}
	data := k.describe()
	if isExported(rq) {
		err = outputFormat{}.addPrivateKey(data, "", private)
		delete(data, "private_key_type")
	}
	return &engine.Response{Data: data}, err
}

func isExported(rq *engine.Request) bool { return rq.Text("exported") == "exported" }

// obtainKey generates and stores the key of a new CA, or returns the existing one that key_ref names.
func (e *Engine) obtainKey(ctx context.Context, a *authority, rq *engine.Request) (*key, crypto.Signer, error) {
	if err := a.checkNewNames(rq); err != nil {
		return nil, nil, err
	}
	switch source := rq.Text("exported"); source {
	case "existing", "": // intermediate/cross-sign has no type in its path
		k := a.findKey(rq.Text("key_ref"))
		if k == nil {
			return nil, nil, engine.Invalid(missingKey, rq.Text("key_ref"))
		}
		private, err := k.open(rq)
		return k, private, err
	case "internal", "exported":
	default:
		return nil, nil, checkChoice("the type in the path", source, "internal", "exported", "existing")
	}
	spec, err := requestedKeySpec(rq)
	if err := cmp.Or(err, requestedSignature(rq).check(spec.Type)); err != nil {
		return nil, nil, err
	}
	private, err := newPrivateKey(ctx, rq, spec)
	if err != nil {
		return nil, nil, err
	}
	k, _, err := a.addKey(rq, private, rq.Text("key_name"))
	return k, private, err
}

func readKeysConfig(a *authority, _ *engine.Request) (*engine.Response, error) {
	return &engine.Response{Data: map[string]any{"default": a.DefaultKey}}, nil
}

func writeKeysConfig(_ context.Context, a *authority, rq *engine.Request) (*engine.Response, error) {
	ref := rq.Text("default")
	k := a.findKey(ref)
	if k == nil || ref == "" {
		return nil, engine.Invalid("default must be the ID or the name of a key, got %.130q", ref)
	}
	a.DefaultKey = k.ID
	return readKeysConfig(a, rq)
}
