package seal

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/tokengrove/grove/fsm"
)

// A node cannot tell a planned change of its seal from a start with the wrong configuration. So it keeps
// the last envelope key of each seal that it has left, and its credentials get an envelope of each. A
// rotation of the seal key ends these former seals. A node whose seal are the unseal keys has none,
// because the unseal keys lead to every configuration. It keeps only their types, as a reminder of the rotation.

// KeyNamer is implemented by a Service that may unwrap with other keys than the one that wraps.
type KeyNamer interface {
	// KeyName returns the name of the key that has made a result of Wrap. All versions of a key have one name.
	KeyName(wrapped []byte) string
}

// StoredKey is an envelope key inside a node's credentials, or only the Type of a dropped seal. The JSON
// names are on disk.
type StoredKey struct {
	Type       string      `json:"type"`
	WrappedKey []byte      `json:"wrapped_key"`
	Key        []byte      `json:"key"`
	Recipients []Recipient `json:"recipients,omitempty"`
	// Deprecated: files of release 0.9.0 may have this field, which has no effect.
	ForClear bool `json:"for_clear,omitempty"`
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
	if key != nil && key.isOfUnsealKeys() {
		k.dropped = k.leftServices(k.key.Load())
	}
	k.key.Store(key)
	k.former = former
}

// LeftServices returns the types of the key services that have encrypted the present seal key on this node, and
// no longer are its seal. They open the disk copies and the backups of their time.
func (k *Keeper) LeftServices() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.leftServices(nil)
}

// leftServices is LeftServices for a node that leaves one more key, which may be nil. The caller holds k.mu.
func (k *Keeper) leftServices(leaving *envelopeKey) []string {
	types := slices.Clone(k.dropped)
	for _, key := range append(slices.Clone(k.former), leaving) {
		if key != nil && !key.isOfUnsealKeys() && !slices.Contains(types, key.sealType) {
			types = append(types, key.sealType)
		}
	}
	return types
}

// LoadFormerKeys takes the keys that SealCredentials has put into the credentials. All but the present
// envelope key become those of former seals.
func (k *Keeper) LoadFormerKeys(stored []StoredKey) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.former, k.dropped = nil, nil
	for _, s := range stored {
		if len(s.Key) == 0 {
			k.dropped = append(k.dropped, s.Type)
		} else if len(s.Key) == KeyLength && !k.HasKeyOf(s.WrappedKey) {
			k.former = append(k.former, &envelopeKey{
				plain: Key(s.Key), sealType: s.Type, wrapped: s.WrappedKey, recipients: s.Recipients,
			})
		}
	}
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
// envelope key calls it before its first one. The unseal keys then open the node without the new block.
func (k *Keeper) KeepUnsealKeys(recipients ...Recipient) error {
	k.changing.Lock()
	defer k.changing.Unlock()
	key, former := k.keys()
	former = slices.DeleteFunc(former, (*envelopeKey).isOfUnsealKeys)
	if len(recipients) > 0 {
		kept, err := k.newKeyFor(recipients)
		if err != nil {
			return err
		}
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
	if err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.key.Store(next)
	k.former, k.dropped = nil, nil
	return nil
}

// Rewrap is Renew for a service that may have lost the version of its key that has wrapped the present
// envelope key. That key then becomes the key of a former seal, so the node still starts if the service gets
// the version back. store writes the credentials. After an error the keys are the previous ones, so that the
// checks keep testing the key on disk.
func (k *Keeper) Rewrap(ctx context.Context, store func() error) error {
	k.changing.Lock()
	defer k.changing.Unlock()
	present, former := k.keys()
	if present == nil || !present.ofActiveSeal {
		return errors.New("the keys are not stored under the configured key service")
	}
	next, err := k.newKey(ctx)
	if err != nil {
		return err
	}
	k.setKeys(next, k.withoutSealOf(ctx, next, append(slices.Clone(former), present)))
	if err = store(); err != nil {
		k.setKeys(present, former)
	}
	return err
}

// withoutSealOf deletes the keys that the active seal, which has wrapped next, opens too.
func (k *Keeper) withoutSealOf(ctx context.Context, next *envelopeKey, keys []*envelopeKey) []*envelopeKey {
	return slices.DeleteFunc(keys, func(key *envelopeKey) bool {
		if next == nil || key.sealType != next.sealType || !k.haveOneName(key.wrapped, next.wrapped) {
			return false
		}
		_, err := unwrapKey(ctx, k.active, key.wrapped)
		return err == nil
	})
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
	former = k.withoutSealOf(ctx, next, former) // the node may return to one of them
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
