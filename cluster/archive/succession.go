package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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
var ErrRetiredKey = errors.New("keys that a rotation or a promotion has locked out open the seal key of this " +
	"cluster, and writing with it would let them in again")

// ErrNeedsRotation is an ErrRetiredKey with the usual remedy.
var ErrNeedsRotation = fmt.Errorf("%w: run `grove operator rotate-seal-key` on this cluster, "+
	"with -ignore-archive if it refuses", ErrRetiredKey)

// IsSuperseded reports whether a key file leads from a later key to this one. A rotation or a promotion leaves that
// trace also if the store loses the chain objects around it. It reads only the names, so it needs no key.
func (a *Archive) IsSuperseded(ctx context.Context, key keyring.SealID) (bool, error) {
	names, err := a.store.List(ctx, keyFolder)
	return slices.ContainsFunc(names, func(name string) bool {
		via, _ := viaOf(name)
		return !via.IsZero() && keyGivenBy(name) == key
	}), err
}

// CheckSuccessorKey returns ErrRetiredKey if the archive has used a key that does not open its end. Earlier keys
// lead to such a key, and after TakeOver it would lead to all later ones.
func (a *Archive) CheckSuccessorKey(ctx context.Context, key seal.Key) error {
	reader, err := a.withOnly(ctx, key)
	if err != nil || !slices.Contains(reader.SealKeys(), key) {
		return err
	}
	if _, err = reader.End(ctx); errors.Is(err, ErrLocked) {
		return ErrNeedsRotation
	}
	return err
}

// TakeOver ends the span at the end of the chain. When it returns, no entry of the previous writer can be added,
// and the keys of s open the archive. The Claim must precede it, or a busy writer would win each next number.
func (a *Archive) TakeOver(ctx context.Context, s Successor) error {
	for w := (&Writer{archive: a, cfg: WriterConfig{Tenure: s.Tenure}}); ; {
		// An object that follows the check makes the last step fail.
		if err := cmp.Or(w.findEnd(ctx), a.CheckSuccessorKey(ctx, s.Openers.Key)); err != nil {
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
