package pluginhost

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"unicode/utf8"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/storage"
)

// fencedStorage implements plugin.Storage for one epoch. The process is the only writer of its mount, so it reads
// the local replica.
type fencedStorage struct {
	host  *Host
	ctx   context.Context // of the instance
	mount string          // UUID
	epoch uint64
	// ofCopy refuses new entries of the write-ahead log. A plugin writes one before it changes a password, so
	// that also stops a timer which has started without the call Initialize. A revocation may write other keys.
	ofCopy bool

	written atomic.Uint64 // the highest log index among the writes
	// inDoubt reports a write that may still commit. Only a new epoch rules that out.
	inDoubt atomic.Bool
}

var errFenced error = refusal.New(refusal.PluginFenced)

const (
	// keyPrefix keeps the keys of a plugin apart from those to which restores give a meaning.
	keyPrefix = "data/"
	// emptySegment stands for the empty segments that Vault's storage allows and Grove's does not.
	emptySegment = "\x00"
	// walPrefix is the folder in which the SDK of plugins keeps their write-ahead log.
	walPrefix = "wal/"
)

// storedKey returns the key of the mount's storage for that of a plugin.
func storedKey(key string) (string, error) {
	if !utf8.ValidString(key) || strings.Contains(key, emptySegment) {
		return "", errors.New("a storage key must be UTF-8 without NUL")
	}
	segments := strings.Split(key, "/")
	for i, s := range segments {
		if s == "" {
			segments[i] = emptySegment
		}
	}
	return keyPrefix + strings.Join(segments, "/"), nil
}

// sealContext binds a value to its mount and key.
func (s *fencedStorage) sealContext(stored string) []byte { return []byte(s.mount + "\x00" + stored) }

// snapshot returns the storage with all writes of the process, unless that is deposed or cut off.
func (s *fencedStorage) snapshot(ctx context.Context) (store storage.Store, err error) {
	c := s.host.cfg.Cluster
	if err := s.host.confirm(ctx); err != nil {
		return store, err
	}
	if err := c.WaitIndex(ctx, s.written.Load()); err != nil {
		return store, err
	}
	c.View(func(m *fsm.Machine) {
		if store = m.MountTable().Storage(s.mount); !m.View().PluginHolds(s.mount, s.epoch) {
			store, err = storage.Store{}, errFenced
		}
	})
	return store, err
}

// check returns the error that a read would get.
func (s *fencedStorage) check(ctx context.Context) error {
	_, err := s.snapshot(ctx)
	return err
}

func (s *fencedStorage) Get(ctx context.Context, key string) (value []byte, found bool, err error) {
	if key, err = storedKey(key); err != nil {
		return nil, false, err
	}
	store, err := s.snapshot(ctx)
	e := store.Find(key)
	if err != nil || e.Version == 0 {
		return nil, false, err
	}
	if value, err = s.host.cfg.Sealer.Open(e.Value, s.sealContext(key)); err != nil {
		return nil, false, fmt.Errorf("decrypting a stored value: %w", err)
	}
	return value, true, nil
}

// List treats a prefix without a final slash as a folder, too.
func (s *fencedStorage) List(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	folder := keyPrefix
	if prefix != "" {
		key, err := storedKey(strings.TrimSuffix(prefix, "/"))
		if err != nil {
			return nil, err
		}
		folder = key + "/"
	}
	if limit <= 0 {
		limit = math.MaxInt
	}
	store, err := s.snapshot(ctx)
	names := store.List(folder, after, limit)
	for i, name := range names {
		names[i] = strings.TrimPrefix(name, emptySegment)
	}
	return names, err
}

func (s *fencedStorage) Put(ctx context.Context, key string, value []byte) (err error) {
	if s.ofCopy && strings.HasPrefix(key, walPrefix) {
		return engine.ErrCopy
	}
	if key, err = storedKey(key); err != nil {
		return err
	}
	if value, err = s.host.cfg.Sealer.Seal(value, s.sealContext(key)); err != nil {
		return fmt.Errorf("encrypting a value: %w", err)
	}
	if len(value) > storage.MaxValue { // it must not reach the log
		return refusal.New(refusal.StorageValueTooLarge, storage.MaxValue, key, len(value))
	}
	return s.write(ctx, fsm.Write{Kind: fsm.WritePut, Key: key, Value: value})
}

func (s *fencedStorage) Delete(ctx context.Context, key string) (err error) {
	if key, err = storedKey(key); err != nil {
		return err
	}
	return s.write(ctx, fsm.Write{Kind: fsm.WriteDelete, Key: key})
}

// write waits through an election, because the value may be the only copy of a new password.
func (s *fencedStorage) write(ctx context.Context, w fsm.Write) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	r, repeated, err := s.host.proposeUntilDone(ctx, &fsm.WritePluginStorage{Mount: s.mount, Epoch: s.epoch, Write: w})
	if repeated {
		s.inDoubt.Store(true)
	}
	if err != nil {
		return err
	}
	for old := s.written.Load(); old < r.Index && !s.written.CompareAndSwap(old, r.Index); {
		old = s.written.Load()
	}
	return r.Err()
}
