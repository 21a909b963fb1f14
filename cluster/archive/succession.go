package archive

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm/keyring"
)

// Successor is a cluster that continues the chain of another one.
type Successor struct {
	Tenure  Tenure
	Openers Openers
}

// ErrRetiredKey reports a seal key that must not open an archive.
var ErrRetiredKey = errors.New("keys that a rotation has locked out open the seal key of this cluster, and writing " +
	"with it would let them in again: run `grove operator rotate-seal-key` on this cluster")

// CheckSuccessorKey returns ErrRetiredKey if the archive has used a key that does not open its end. Earlier keys
// lead to such a key, and after TakeOver it would lead to all later ones.
func (a *Archive) CheckSuccessorKey(ctx context.Context, key seal.Key) error {
	reader, err := a.withOnly(ctx, key)
	if err != nil || !slices.Contains(reader.SealKeys(), key) {
		return err
	}
	if _, err = reader.End(ctx); errors.Is(err, ErrLocked) {
		return ErrRetiredKey
	}
	return err
}

// TakeOver ends the span at the end of the chain. When it returns, no entry of the previous writer can be added,
// and the keys of s open the archive. The Claim must precede it, or a busy writer would win each next number.
func (a *Archive) TakeOver(ctx context.Context, s Successor) error {
	if err := a.CheckSuccessorKey(ctx, s.Openers.Key); err != nil {
		return err
	}
	for w := (&Writer{archive: a, cfg: WriterConfig{Tenure: s.Tenure}}); ; {
		if err := w.findEnd(ctx); err != nil {
			return err
		} else if w.end == nil {
			return w.SetKeys(ctx, s.Openers)
		}
		if err := w.checkEnd(); err != nil && !errors.Is(err, ErrUnclaimed) {
			return err
		}
		if err := w.SetKeys(ctx, s.Openers); err != nil {
			return err
		}
		closing := &object{Position: w.end.Position}
		closing.Position.Claimant, w.key = s.Tenure.Cluster, w.end.key
		if err := w.append(ctx, closing); !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
}

// ShareKey lets the seal key of a replaced cluster open that of its successor, so that it can follow. It does
// nothing unless the chain ends with one of the given keys: the store may have lost a rotation.
func (a *Archive) ShareKey(ctx context.Context, key seal.Key, with []keyring.SealID) error {
	w := &Writer{archive: a}
	if err := w.findEnd(ctx); err != nil || w.EndsWithKey(key) || !slices.Contains(with, w.end.key.ID()) {
		return err
	}
	return a.publish(ctx, linkFile(key, w.end.key))
}
