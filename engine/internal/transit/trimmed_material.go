package transit

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"strconv"

	"github.com/tokengrove/grove/engine"
)

const (
	// maxTrimmedDigests bounds the settings, which every request reads, and the work of one trim.
	maxTrimmedDigests = 1000
	digestSize        = 16
)

// materialDigest identifies a symmetric key, or the public key of a pair.
func materialDigest(material []byte) []byte {
	sum := sha256.Sum256(append([]byte("trimmed transit material\x00"), material...))
	return sum[:digestSize]
}

func (k *key) trimmedDigests() ([]byte, error) {
	if k.Trimmed == nil {
		return nil, nil
	}
	return k.rq.Open(settingsPrefix+k.folder, k.Trimmed)
}

// rememberTrimmed records the versions below a number before their deletion, so that no import brings
// them back. The digests are sealed, because they would confirm a guessed key.
func (k *key) rememberTrimmed(first int) error {
	if !k.Imported {
		return nil
	}
	digests, err := k.trimmedDigests()
	if err != nil {
		return err
	}
	after := padded(max(0, first-1-maxTrimmedDigests))
	for _, name := range k.rq.Storage.Names(k.versionFolder(), after, maxTrimmedDigests) {
		n, _ := strconv.Atoi(name)
		if n >= first {
			break
		}
		material, err := k.storedMaterial(n)
		if err != nil {
			return err
		}
		digests = append(digests, materialDigest(material)...)
	}
	digests = digests[max(0, len(digests)-maxTrimmedDigests*digestSize):]
	k.Trimmed, err = k.rq.Seal(settingsPrefix+k.folder, digests)
	return err
}

// storedMaterial opens no private key, which would be slow for RSA.
func (k *key) storedMaterial(n int) ([]byte, error) {
	if k.typ.signs() {
		stored, err := k.stored(n)
		return stored.Public, err
	}
	v, err := k.open(n)
	if err != nil {
		return nil, err
	}
	return v.Key, nil
}

func (k *key) checkNotTrimmed(v *version) error {
	digests, err := k.trimmedDigests()
	if err != nil {
		return err
	}
	material := v.Key
	if k.typ.signs() {
		material = v.publicDER
	}
	wanted := materialDigest(material)
	for digest := range slices.Chunk(digests, digestSize) {
		if bytes.Equal(digest, wanted) {
			return engine.Invalid("a trimmed version of the key had this material: import new material, " +
				"or import this one as another key")
		}
	}
	return nil
}
