package transit

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"strconv"
	"time"

	"github.com/tokengrove/grove/engine"
)

// describe returns the response that shows a key. It has no secret.
func (k *key) describe(ctx context.Context) (*engine.Response, error) {
	versions, err := k.describeVersions(ctx)
	if err != nil {
		return nil, err
	}
	data := result{
		"name": k.name, "type": k.typ.name, "derived": k.Derived, "keys": versions, "latest_version": k.Latest,
		"min_available_version": min(k.MinAvailable, k.oldest()), "min_decryption_version": k.MinDecryption,
		"min_encryption_version": k.MinEncryption, "keep_versions": k.KeepVersions,
		"deletion_allowed": k.DeletionAllowed, "exportable": k.Exportable, "allow_plaintext_backup": k.BackupAllowed,
		"supports_encryption": k.typ.encrypts(), "supports_decryption": k.typ.encrypts(),
		"supports_signing": k.typ.signs(), "supports_derivation": k.typ.derives(),
		"auto_rotate_period": int64(k.RotationPeriod / time.Second), "imported_key": k.Imported,
		"soft_deleted": k.SoftDeleted,
	}
	if k.typ == hmacType {
		data["key_size"] = k.Size
	}
	if k.Imported {
		data["imported_key_allow_rotation"] = k.RotationAllowed
	}
	if k.PKCS1v15Allowed {
		data["allow_pkcs1v15_decryption"] = true
	}
	if k.Restored != 0 {
		data["restore_info"] = result{"time": formatTime(k.rq.Time(k.Restored)), "version": k.RestoredVersion}
	}
	if k.Derived {
		data["kdf"], data["convergent_encryption"] = "hkdf_sha256", k.Convergent
	}
	if k.CounterKDF {
		data["kdf"], data["kdf_mode"] = "hmac-sha256-counter", "hmac-sha256-counter"
	}
	if k.Convergent {
		data["convergent_encryption_version"] = cmp.Or(k.FirstScheme, convergentPerVersion)
	}
	rs := &engine.Response{Data: data}
	if k.checkRoom() != nil {
		rs.Warnings = []string{"the key has the highest possible version, and cannot be rotated"}
	}
	return rs, nil
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

const (
	// shownCopies is how often the bytes of a version are in memory while a response shows it.
	shownCopies = 6
	// shownTimeBytes is the size of a symmetric version in a response.
	shownTimeBytes = 24
)

// reserveToShow precedes the building of a response with that many bytes of versions.
func (k *key) reserveToShow(size int) error { return k.rq.ReserveMemory(size * shownCopies) }

func (k *key) storedBytes(numbers []int) (size int) {
	for _, n := range numbers {
		stored, _ := k.rq.Storage.Peek(k.versionEntry(n))
		size += len(stored)
	}
	return size
}

// describeVersions shows the versions in use. A symmetric one is only the time of its creation.
func (k *key) describeVersions(ctx context.Context) (result, error) {
	numbers := k.numbersFrom(k.MinDecryption)
	size := len(numbers) * shownTimeBytes
	if k.typ.signs() {
		size = k.storedBytes(numbers)
	}
	if err := k.reserveToShow(size); err != nil {
		return nil, err
	}
	versions, turns := result{}, turnsOf(k.rq)
	defer turns.stop()
	for i, n := range numbers {
		if i > cheapBatch {
			if err := turns.wait(ctx); err != nil {
				return nil, err
			}
		}
		v, err := k.stored(n)
		if err != nil {
			return nil, err
		}
		if !k.typ.signs() {
			versions[strconv.Itoa(n)] = k.rq.Time(v.Created).Unix()
			continue
		}
		public, err := k.shownPublicKey(n, &v)
		if err != nil {
			return nil, err
		}
		name := k.typ.name
		if k.typ.curve != nil {
			name = k.typ.curve.Params().Name
		}
		versions[strconv.Itoa(n)] = result{
			"name": name, "public_key": public, "creation_time": formatTime(k.rq.Time(v.Created)),
			"certificate_chain": formatChain(v.Chain),
		}
	}
	return versions, nil
}

// shownPublicKey returns PEM, or base64 for Ed25519. A derived key has a public key only for a context.
func (k *key) shownPublicKey(n int, stored *storedVersion) (string, error) {
	switch {
	case k.typ != ed25519Type:
		return encodePEM("PUBLIC KEY", stored.Public), nil
	case !k.Derived:
		return base64.StdEncoding.EncodeToString(stored.Public[len(stored.Public)-ed25519.PublicKeySize:]), nil
	case k.rq.Text("context") == "":
		return "", nil
	}
	v, err := k.open(n)
	if err != nil {
		return "", err
	}
	_, public, err := k.pairFor(v, k.rq.Values)
	if err != nil {
		return "", err
	}
	return base64.StdEncoding.EncodeToString(public.(ed25519.PublicKey)), nil
}
