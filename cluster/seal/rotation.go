package seal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/tokengrove/grove/fsm/keyring"
)

// maxOtherKeys bounds the pending and the retired keys of a node, each.
const maxOtherKeys = 32

// Keys are the seal keys that a node holds. A value is immutable.
type Keys struct {
	Current Key
	// Pending are the keys of rotations that the node has not seen committed, oldest first.
	Pending []Key
	// Retired are earlier keys, oldest first. A replica needs them until it has caught up.
	Retired []Key
}

// Find returns the key with an ID.
func (ks Keys) Find(id keyring.SealID) (Key, bool) {
	for _, k := range slices.Concat([]Key{ks.Current}, ks.Pending, ks.Retired) {
		if !k.IsZero() && k.ID() == id {
			return k, true
		}
	}
	return Key{}, false
}

// WithPending returns keys that also hold k.
func (ks Keys) WithPending(k Key) Keys {
	if _, held := ks.Find(k.ID()); !held {
		ks.Pending = appendBounded(ks.Pending, k)
	}
	return ks
}

// Following returns the keys after the rotation that r shows: if the newest data key is encrypted
// with a pending key, that key becomes the current one. A retired key never returns, so replaying
// old log entries changes nothing.
func (ks Keys) Following(r *keyring.Ring) Keys {
	i := slices.IndexFunc(ks.Pending, func(k Key) bool { return k.ID() == r.Last().Seal })
	if i < 0 {
		return ks
	}
	return Keys{Current: ks.Pending[i], Pending: slices.Delete(slices.Clone(ks.Pending), i, i+1), Retired: appendBounded(ks.Retired, ks.Current)}
}

// appendBounded returns a new list that ends with k and has at most maxOtherKeys elements.
func appendBounded(keys []Key, k Key) []Key {
	return append(slices.Clone(keys[max(0, len(keys)+1-maxOtherKeys):]), k)
}

// Reencrypt returns the data keys encrypted with the seal key to. Data keys that ks cannot decrypt
// stay as they are; they come from another cluster's snapshot.
func (ks Keys) Reencrypt(random io.Reader, dataKeys []keyring.Key, to Key) ([]keyring.Key, error) {
	dataKeys = slices.Clone(dataKeys)
	id := to.ID()
	for i := range dataKeys {
		k := &dataKeys[i]
		from, held := ks.Find(k.Seal)
		if !held || from == to {
			continue
		}
		plain, err := from.unwrap(*k)
		if err != nil {
			return nil, fmt.Errorf("decrypting the data key of term %d: %w", k.Term, err)
		}
		if k.Sealed, err = to.wrap(random, k.Cluster, k.Term, plain); err != nil {
			return nil, err
		}
		k.Seal = id
	}
	return dataKeys, nil
}

// NewDataKey makes the data key of a term, encrypted with k.
func (k Key) NewDataKey(random io.Reader, cluster string, term uint32) (keyring.Key, error) {
	data, err := NewKey(random)
	if err != nil {
		return keyring.Key{}, err
	}
	sealed, err := k.wrap(random, cluster, term, data[:])
	return keyring.Key{Term: term, Cluster: cluster, Seal: k.ID(), Sealed: sealed}, err
}

// sealKeyPurpose is the purpose of the envelope that the replicated state holds.
const sealKeyPurpose = "seal key"

// WrapSealKey returns the form of a seal key that snapshots carry. It is zero if the Keeper has no
// envelope key.
func (k *Keeper) WrapSealKey(key Key) (keyring.WrappedKey, error) {
	e, err := k.Seal(sealKeyPurpose, key[:])
	if err != nil || e == nil {
		return keyring.WrappedKey{}, err
	}
	return keyring.WrappedKey{ID: key.ID(), Type: e.Type, EnvelopeKey: e.WrappedKey, Data: e.Data}, nil
}

// UnwrapSealKey is the inverse of WrapSealKey.
func (k *Keeper) UnwrapSealKey(ctx context.Context, w keyring.WrappedKey) (Key, error) {
	plain, err := k.Open(ctx, sealKeyPurpose, &Envelope{Type: w.Type, WrappedKey: w.EnvelopeKey, Data: w.Data})
	if err != nil {
		return Key{}, err
	}
	if len(plain) != KeyLength || Key(plain).ID() != w.ID {
		return Key{}, errors.New("the envelope holds another seal key than it names")
	}
	return Key(plain), nil
}
