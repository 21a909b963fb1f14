package seal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
)

// maxOtherKeys bounds Keys.Others.
const maxOtherKeys = 32

// Keys are the seal keys that a node holds. A value is immutable.
type Keys struct {
	Current Key
	// Generation is the number of rotations that led to Current.
	Generation uint32
	// Others are the keys of rotations that the node has not seen committed, and earlier keys, which
	// open the snapshots of their time. The oldest is the first.
	Others []Key
}

// Find returns the key with an ID.
func (ks Keys) Find(id keyring.SealID) (Key, bool) {
	for _, k := range append([]Key{ks.Current}, ks.Others...) {
		if !k.IsZero() && k.ID() == id {
			return k, true
		}
	}
	return Key{}, false
}

// With returns keys that also hold k. Beyond maxOtherKeys, it drops the oldest.
func (ks Keys) With(k Key) Keys {
	if _, held := ks.Find(k.ID()); !held {
		ks.Others = append(slices.Clone(ks.Others[max(0, len(ks.Others)+1-maxOtherKeys):]), k)
	}
	return ks
}

// Following returns the keys after the last rotation that r shows, if they hold its key. The
// generation only grows, so replaying old log entries changes nothing.
func (ks Keys) Following(r *keyring.Ring) Keys {
	if r.SealKey.Generation <= ks.Generation {
		return ks
	}
	next, held := ks.Find(r.SealKey.ID)
	if !held {
		return ks
	}
	others := slices.DeleteFunc(slices.Clone(ks.Others), func(k Key) bool { return k == next })
	return Keys{Current: next, Generation: r.SealKey.Generation, Others: others}.With(ks.Current)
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
// envelope key, or one of unseal keys, for which snapshots carry an escrow.
func (k *Keeper) WrapSealKey(key Key) (keyring.WrappedKey, error) {
	e, err := k.Seal(sealKeyPurpose, key[:])
	if err != nil || e == nil || e.Type == fsm.ShamirSeal {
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
