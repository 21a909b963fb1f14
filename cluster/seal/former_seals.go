package seal

import (
	"bytes"
	"context"
	"slices"

	"github.com/tokengrove/grove/fsm"
)

// A node cannot tell a planned change of its seal from a start with the wrong configuration. So it keeps
// the last envelope key of each seal that it has left, and its credentials get an envelope of each. A
// rotation of the seal key ends these former seals. A node whose seal are the unseal keys has none,
// because the unseal keys lead to every configuration.

// KeyNamer is implemented by a Service that may unwrap with other keys than the one that wraps.
type KeyNamer interface {
	// KeyName returns the name of the key that has made a result of Wrap. All versions of a key have one name.
	KeyName(wrapped []byte) string
}

// StoredKey is an envelope key inside a node's credentials. The JSON names are on disk.
type StoredKey struct {
	Type       string      `json:"type"`
	WrappedKey []byte      `json:"wrapped_key"`
	Key        []byte      `json:"key"`
	Recipients []Recipient `json:"recipients,omitempty"`
	ForClear   bool        `json:"for_clear,omitempty"`
}

// keys returns the envelope key, which may be nil, and those of the former seals.
func (k *Keeper) keys() (*envelopeKey, []*envelopeKey) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.key.Load(), slices.Clone(k.former)
}

func (k *Keeper) setKeys(key *envelopeKey, former []*envelopeKey) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.key.Store(key)
	k.former = former
}

// LoadFormerKeys takes the keys that SealCredentials has put into the credentials. All but the present
// envelope key become those of former seals.
func (k *Keeper) LoadFormerKeys(stored []StoredKey) {
	var former []*envelopeKey
	for _, s := range stored {
		if len(s.Key) == KeyLength && !k.HasKeyOf(s.WrappedKey) {
			former = append(former, &envelopeKey{
				plain: Key(s.Key), sealType: s.Type, wrapped: s.WrappedKey, recipients: s.Recipients, forClear: s.ForClear,
			})
		}
	}
	k.setKeys(k.key.Load(), former)
}

// FormerSeals returns the types of the former seals, the oldest first.
func (k *Keeper) FormerSeals() (types []string) {
	_, former := k.keys()
	for _, key := range former {
		types = append(types, key.sealType)
	}
	return types
}

// HasFormerKey reports whether wrappedKey is the envelope key of a former seal.
func (k *Keeper) HasFormerKey(wrappedKey []byte) bool {
	_, former := k.keys()
	return slices.ContainsFunc(former, func(key *envelopeKey) bool { return bytes.Equal(key.wrapped, wrappedKey) })
}

// FormerKeySets returns the unseal keys that are a former seal, if there are any.
func (k *Keeper) FormerKeySets() (sets []fsm.UnsealKeySet) {
	_, former := k.keys()
	for _, key := range former {
		for _, r := range key.recipients {
			sets = append(sets, r.Keys)
		}
	}
	return sets
}

// KeepUnsealKeys makes the recipients the only unseal keys among the former seals. A node without an
// envelope key calls it before its first one. The unseal keys then stand for the missing seal block.
func (k *Keeper) KeepUnsealKeys(recipients ...Recipient) error {
	k.changing.Lock()
	defer k.changing.Unlock()
	key, former := k.keys()
	forClear := key == nil || slices.ContainsFunc(former, func(key *envelopeKey) bool { return key.forClear })
	former = slices.DeleteFunc(former, (*envelopeKey).isOfUnsealKeys)
	if len(recipients) > 0 {
		kept, err := k.newKeyFor(recipients)
		if err != nil {
			return err
		}
		kept.forClear = forClear
		former = append(former, kept)
	}
	k.setKeys(key, former)
	return nil
}

// EndFormerSeals is Renew, but afterwards only the new envelope key opens the credentials. The holder of a
// former seal may know the previous envelope key from a copy of the disk.
func (k *Keeper) EndFormerSeals(ctx context.Context) error {
	k.changing.Lock()
	defer k.changing.Unlock()
	next, err := k.newKey(ctx)
	if err == nil {
		k.setKeys(next, nil)
	}
	return err
}

// formerAfter returns the former seals of a node whose envelope key becomes next, which may be nil.
func (k *Keeper) formerAfter(ctx context.Context, next *envelopeKey) []*envelopeKey {
	present, former := k.keys()
	switch {
	case next != nil && next.isOfUnsealKeys():
		return nil
	case present == next, present != nil && present.ofActiveSeal && k.haveOneName(present.wrapped, next.wrapped):
		return former // the seal stays
	}
	former = slices.DeleteFunc(former, func(key *envelopeKey) bool {
		if next == nil || key.sealType != next.sealType || !k.haveOneName(key.wrapped, next.wrapped) {
			return false
		}
		_, err := unwrapKey(ctx, k.active, key.wrapped)
		return err == nil // the node returns to this seal
	})
	if present != nil {
		former = append(former, present)
	}
	if next == nil {
		return slices.DeleteFunc(former, (*envelopeKey).isOfUnsealKeys) // KeepUnsealKeys precedes the next seal
	}
	return former
}

// haveOneName reports whether the active service gives one name to the keys behind two results of Wrap.
func (k *Keeper) haveOneName(a, b []byte) bool {
	namer, ok := k.active.(KeyNamer)
	return !ok || namer.KeyName(a) == namer.KeyName(b)
}

func (key *envelopeKey) isOfUnsealKeys() bool { return key.sealType == fsm.ShamirSeal }
