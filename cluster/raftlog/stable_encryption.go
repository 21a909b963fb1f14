package raftlog

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/tokengrove/grove/cluster/seal"
)

// On a node with a disk key, a value in raft.db is encryptedValueMark followed by the value,
// encrypted with that key and bound to the value's name. No term or address in clear begins with
// that mark.
const encryptedValueMark = "\x00GROVEENC"

func valueContext(name []byte) string { return "stable " + string(name) }

// SetKey makes s encrypt its values, and refuse those in clear. The zero key turns both off.
func (s *Stable) SetKey(key seal.DiskKey) { s.key = key }

// AcceptKey lets s also read the values that key has encrypted, as an interrupted Rewrite leaves them.
func (s *Stable) AcceptKey(key seal.DiskKey) { s.accepted = key }

// Get implements raft.StableStore.
func (s *Stable) Get(name []byte) ([]byte, error) {
	stored, err := s.getStored(name)
	if err != nil {
		return nil, err
	}
	message, encrypted := bytes.CutPrefix(stored, []byte(encryptedValueMark))
	key := cmp.Or(s.key, s.accepted)
	switch {
	case encrypted:
		stored, err = key.Decrypt(message, valueContext(name))
	case !s.key.IsZero():
		err = errors.New("it is not encrypted")
	}
	if err != nil {
		return nil, s.damagedValue(name, err)
	}
	return stored, nil
}

// GetUint64 implements raft.StableStore.
func (s *Stable) GetUint64(name []byte) (uint64, error) {
	v, err := s.Get(name)
	if err != nil {
		return 0, err
	}
	if len(v) != 8 {
		return 0, s.damagedValue(name, errors.New("it is not a number"))
	}
	return binary.BigEndian.Uint64(v), nil
}

func (s *Stable) damagedValue(name []byte, why error) error {
	return fmt.Errorf("%s: %w: %s: %v", filepath.Join(s.dir, "raft.db"), ErrDamaged, name, why)
}

func encodeUint64(v uint64) []byte { return binary.BigEndian.AppendUint64(nil, v) }

// getStored returns a value as it is on the disk.
func (s *Stable) getStored(name []byte) (v []byte, err error) {
	err = s.db.View(func(tx *bbolt.Tx) error {
		v = bytes.Clone(tx.Bucket([]byte(boltBucket)).Get(name))
		if v == nil {
			return raftboltdb.ErrKeyNotFound
		}
		return nil
	})
	return v, err
}

// put stores values by name in one transaction, which takes two syncs.
func (s *Stable) put(key seal.DiskKey, values map[string][]byte) error {
	return s.db.Update(func(tx *bbolt.Tx) error {
		for name, v := range values {
			if !key.IsZero() {
				v = append([]byte(encryptedValueMark), key.Encrypt(v, valueContext([]byte(name)))...)
			}
			if err := tx.Bucket([]byte(boltBucket)).Put([]byte(name), v); err != nil {
				return err
			}
		}
		return nil
	})
}

// Rewrite re-encrypts the term and the vote. The key from decrypts the present values, and the key
// to encrypts the new ones. Either key may be zero.
func (s *Stable) Rewrite(from, to seal.DiskKey) error {
	s.key, s.accepted = seal.DiskKey{}, from
	for _, name := range []string{keyTerm, keyVoteTerm, keyCandidate} {
		v, err := s.Get([]byte(name))
		if err == nil {
			err = s.put(to, map[string][]byte{name: v})
		}
		if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
			return err
		}
	}
	return nil
}
