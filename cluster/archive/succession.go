package archive

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/tokengrove/grove/cluster/seal"
)

// Successor is a cluster that continues the chain of another one.
type Successor struct {
	Tenure  Tenure
	Openers Openers
	// KeyWasUsed reports that the seal key of Openers has protected the state of the predecessor.
	KeyWasUsed bool
}

// ErrRetiredKey reports a seal key that the primary has used, and that does not open the end of the archive.
var ErrRetiredKey = errors.New("the primary has locked out everybody who knows the seal key of this cluster, " +
	"and writing with that key would let them in again: run `grove operator rotate-seal-key` on this cluster")

// CheckSuccessorKey returns ErrRetiredKey if the predecessor or the archive has used the key of s, and the key
// does not open the end. Earlier keys lead to such a key, and after TakeOver it would lead to all later ones.
func (a *Archive) CheckSuccessorKey(ctx context.Context, s Successor) error {
	reader, err := a.withOnly(ctx, s.Openers.Key)
	if err != nil || !s.KeyWasUsed && !slices.Contains(reader.SealKeys(), s.Openers.Key) {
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
	if err := a.CheckSuccessorKey(ctx, s); err != nil {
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

// ShareKey lets the key at the end of the chain open the seal key of a successor, so that the replaced cluster
// can follow. It does nothing if one of the keys that the successor has locked out would then open it too.
func (a *Archive) ShareKey(ctx context.Context, key seal.Key, lockedOut []seal.Key) error {
	w := &Writer{archive: a}
	if err := w.findEnd(ctx); err != nil || w.EndsWithKey(key) {
		return err
	}
	reader, err := a.withOnly(ctx, lockedOut...)
	if _, opens := reader.known(w.end.key.ID()); err != nil || opens {
		return err
	}
	return a.publish(ctx, linkFile(key, w.end.key))
}
