package transit

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/tokengrove/grove/engine"
)

var keySchema = &engine.Schema{
	Noun: "key", Help: "A key encrypts or signs. Each rotation adds a version to it.",
	Deletion: "Nothing that the key has encrypted can be decrypted again. The key must have deletion_allowed.",
	Groups: []engine.Group{
		{Title: "Key", Fields: []engine.Field{
			{Name: "type", Kind: engine.Text, Default: defaultType.name, Choices: typeNames(), CreateOnly: true,
				Help: "The algorithm and the size of the key."},
			{Name: "auto_rotate_period", Kind: engine.Seconds, CreateOnly: true,
				Help: "The age at which Grove rotates the key, at least an hour. With 0, it never does."},
		}},
		{Title: "Derivation and export", Advanced: true, Fields: []engine.Field{
			{Name: "derived", Kind: engine.Boolean, CreateOnly: true,
				Help: "Each request must name a context, such as a tenant, and uses a key derived for it."},
			{Name: "convergent_encryption", Kind: engine.Boolean, CreateOnly: true,
				Help: "Equal plaintexts in one context get equal ciphertexts. The key must be derived."},
			{Name: "exportable", Kind: engine.Boolean, CreateOnly: true,
				Help: "The secret key can be exported. This cannot be undone."},
			{Name: "allow_plaintext_backup", Kind: engine.Boolean, CreateOnly: true,
				Help: "An exportable key can be backed up in clear. This cannot be undone."},
			{Name: "key_size", Kind: engine.Integer, CreateOnly: true,
				Help: "The bytes of a key of the type hmac, from 32 to 512. By default, it has 32."},
		}},
	},
	Compat: engine.Fields{"context": engine.Text},
}

var keyConfigFields = engine.Fields{
	"min_decryption_version": engine.Integer, "min_encryption_version": engine.Integer,
	"deletion_allowed": engine.Boolean, "exportable": engine.Boolean, "allow_plaintext_backup": engine.Boolean,
	"auto_rotate_period": engine.Seconds, "allow_pkcs1v15_decryption": engine.Boolean,
}

func listKeys(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	return &engine.Response{Keys: rq.ListPage(namePrefix)}, nil
}

func (b *backend) readKey(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	k, err := b.findKey(rq, rq.Text("name"))
	if k == nil {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	return k.describeForContext(ctx)
}

// describeForContext is describe for the routes that have the field context.
func (k *key) describeForContext(ctx context.Context) (*engine.Response, error) {
	if err := k.checkContext(); err != nil {
		return nil, err
	}
	return k.describe(ctx)
}

// requestedSettings returns the settings of a key that is created or imported.
func requestedSettings(rq *engine.Request, typeName string) (settings, error) {
	t, err := parseType(typeName)
	return settings{
		typ: t, Derived: rq.Boolean("derived"), Convergent: rq.Boolean("convergent_encryption"),
		Exportable: rq.Boolean("exportable"), BackupAllowed: rq.Boolean("allow_plaintext_backup"),
		RotationPeriod: rq.Seconds("auto_rotate_period"), Strict: createsStrictKeys(rq),
	}, err
}

// createKey leaves an existing key as it is, because set-up scripts run more than once.
func (b *backend) createKey(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	s, err := requestedSettings(rq, rq.Text("type"))
	if err != nil {
		return nil, err
	}
	switch size := rq.Integer("key_size"); {
	case s.typ == hmacType && (size == 0 || size >= minHMACSize && size <= maxHMACSize):
		s.Size = max(int(size), minHMACSize)
	case size != 0:
		return nil, engine.Invalid("key_size needs the type hmac, and a size from %d to %d", minHMACSize, maxHMACSize)
	}
	k, err := b.findKey(rq, rq.Text("name"))
	existed := k != nil
	if existed {
		err = k.checkSameKind(s)
	} else if err == nil {
		k, err = b.generateKey(ctx, rq, s)
	}
	if err != nil {
		return nil, err
	}
	rs, err := k.describeForContext(ctx)
	if existed && err == nil {
		rs.Warnings = append(rs.Warnings, fmt.Sprintf("key %s already existed", k.name))
	}
	return rs, err
}

// checkSameKind refuses a request to create the key that names another value for a setting which cannot
// change. Its success would promise a key that the client does not get.
func (k *key) checkSameKind(requested settings) error {
	for _, field := range []struct {
		name         string
		isSet        bool
		sent, stored any
	}{
		{"type", k.rq.Text("type") != "", requested.typ.name, k.typ.name},
		{"derived", k.rq.Has("derived"), requested.Derived, k.Derived},
		{"convergent_encryption", k.rq.Has("convergent_encryption"), requested.Convergent, k.Convergent},
		{"key_size", k.rq.Integer("key_size") != 0, requested.Size, k.Size},
		// These two can still be turned on, but never off.
		{"exportable", k.rq.Has("exportable") && k.Exportable, requested.Exportable, true},
		{"allow_plaintext_backup", k.rq.Has("allow_plaintext_backup") && k.BackupAllowed, requested.BackupAllowed, true},
	} {
		if field.isSet && field.sent != field.stored {
			return engine.Invalid("key %s already exists with %s=%v, which cannot change: "+
				"choose another name for a key with %[2]s=%[4]v", k.name, field.name, field.stored, field.sent)
		}
	}
	return nil
}

// generateKey stores a new key with its first version.
func (b *backend) generateKey(ctx context.Context, rq *engine.Request, s settings) (*key, error) {
	k, err := b.newKey(rq, rq.Text("name"), s)
	if err != nil {
		return nil, err
	}
	if err := b.rotate(ctx, k); err != nil {
		return nil, err
	}
	return k, k.save()
}

func (b *backend) deleteKey(_ context.Context, rq *engine.Request, k *key) (*engine.Response, error) {
	if !k.DeletionAllowed {
		return nil, engine.Invalid("deletion is not allowed for this key: set deletion_allowed in keys/%s/config", k.name)
	}
	k.remove()
	return nil, nil
}

// changeKey returns a handler that changes an existing key, saves it and answers with its description.
func (b *backend) changeKey(change func(context.Context, *key) error) engine.Handler {
	return b.withKey(func(ctx context.Context, rq *engine.Request, k *key) (*engine.Response, error) {
		if err := change(ctx, k); err != nil {
			return nil, err
		}
		if err := k.save(); err != nil {
			return nil, err
		}
		rs, err := k.describe(ctx)
		for _, name := range []string{"exportable", "allow_plaintext_backup"} {
			if err == nil && rq.Has(name) && rs.Data[name] != rq.Boolean(name) {
				rs.Warnings = append(rs.Warnings, name+" stays true, because the key may have left Grove already")
			}
		}
		return rs, err
	})
}

// rotate adds a random version.
func (b *backend) rotate(ctx context.Context, k *key) error {
	if k.Imported && !k.RotationAllowed {
		return engine.Invalid("imported key %s does not allow rotation: use keys/%[1]s/import_version", k.name)
	}
	if err := cmp.Or(k.checkNotSoftDeleted(), k.checkRoom()); err != nil {
		return err
	}
	v, err := b.generateVersion(ctx, k.rq, k.typ, k.Size)
	if err != nil {
		return err
	}
	k.Imported = false
	return k.addVersion(v)
}

// setSoftDeleted returns a handler that, as in OpenBao, does nothing for a missing key.
func (b *backend) setSoftDeleted(deleted bool) engine.Handler {
	change := b.changeKey(func(_ context.Context, k *key) error {
		k.SoftDeleted = deleted
		return nil
	})
	return func(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
		if !keyExists(rq) {
			return &engine.Response{Advice: []string{"There is no such key, so nothing has changed."}}, nil
		}
		return change(ctx, rq)
	}
}

func configure(_ context.Context, k *key) error {
	v, decryption, encryption := k.rq.Values, int64(k.MinDecryption), int64(k.MinEncryption)
	engine.Set(v, "min_decryption_version", &decryption)
	engine.Set(v, "min_encryption_version", &encryption)
	if err := k.setMinimums(decryption, encryption); err != nil {
		return err
	}
	engine.Set(v, "deletion_allowed", &k.DeletionAllowed)
	engine.Set(v, "allow_pkcs1v15_decryption", &k.PKCS1v15Allowed)
	engine.Set(v, "auto_rotate_period", &k.RotationPeriod)
	k.Exportable = k.Exportable || v.Boolean("exportable")
	k.BackupAllowed = k.BackupAllowed || v.Boolean("allow_plaintext_backup")
	return k.checkRotationPeriod()
}

func (k *key) setMinimums(decryption, encryption int64) error {
	if min(decryption, encryption) < 0 || max(decryption, encryption) > int64(k.Latest) {
		return engine.Invalid("min_decryption_version and min_encryption_version must be from 0 to the latest version, %d",
			k.Latest)
	}
	n := max(1, int(decryption))
	switch lowered := n < k.MinDecryption; {
	case encryption != 0 && encryption < decryption:
		return engine.Invalid("min_encryption_version %d must be 0, or at least min_decryption_version %d",
			encryption, decryption)
	case lowered && n < k.oldest():
		return engine.Invalid("min_decryption_version must be at least %d: the earlier versions are trimmed", k.oldest())
	case lowered && n < k.firstKept():
		return engine.Invalid("min_decryption_version must be at least %d while keep_versions is %d: "+
			"change that in keys/%s/trim first", k.firstKept(), k.KeepVersions, k.name)
	}
	k.MinDecryption, k.MinEncryption = n, int(encryption)
	return nil
}

func (s *settings) checkRotationPeriod() error {
	switch {
	case s.RotationPeriod == 0:
	case s.RotationPeriod < time.Hour:
		return engine.Invalid("auto rotate period must be 0 to disable or at least an hour")
	case s.Imported && !s.RotationAllowed:
		return engine.Invalid("auto_rotate_period needs a key that was imported with allow_rotation")
	}
	return nil
}
