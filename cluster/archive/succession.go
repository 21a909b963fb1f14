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
	// ShareWith are the seal keys that may open that of Openers, so that the replaced cluster can follow. Only the
	// one at the end of the chain gets a link, because the store may have lost a rotation.
	ShareWith []keyring.SealID
}

// ErrRetiredKey reports a seal key that must not open an archive.
var ErrRetiredKey = errors.New("keys that a rotation has locked out open the seal key of this cluster, and writing " +
	"with it would let them in again")

// ErrNeedsRotation is an ErrRetiredKey with the usual remedy.
var ErrNeedsRotation = fmt.Errorf("%w: run `grove operator rotate-seal-key` on this cluster, "+
	"with -ignore-archive if it refuses", ErrRetiredKey)

// Superseded returns those of keys to which the key files lead from an unknown key, but not back. A rotation leaves
// that trace also if the store loses the chain objects around it. It reads only the names, so it needs no key.
func (a *Archive) Superseded(ctx context.Context, keys, known []keyring.SealID) ([]keyring.SealID, error) {
	names, err := a.store.List(ctx, keyFolder)
	opens, openedBy := links{}, links{}
	for _, name := range names {
		if via, isLink := viaOf(name); isLink {
			key := keyGivenBy(name)
			opens[via], openedBy[key] = append(opens[via], key), append(openedBy[key], via)
		}
	}
	return slices.DeleteFunc(slices.Clone(keys), func(key keyring.SealID) bool {
		reached := opens.from(key)
		for opener := range openedBy.from(key) {
			if !reached[opener] && !slices.Contains(known, opener) {
				return false
			}
		}
		return true
	}), err
}

// links is a directed graph of seal keys.
type links map[keyring.SealID][]keyring.SealID

// from returns a key, and all to which links lead from it.
func (l links) from(key keyring.SealID) map[keyring.SealID]bool {
	reached := map[keyring.SealID]bool{}
	for next := []keyring.SealID{key}; len(next) > 0; next = next[1:] {
		if !reached[next[0]] {
			reached[next[0]], next = true, append(next, l[next[0]]...)
		}
	}
	return reached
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

// Link lets a key and each of the others open one another.
func (a *Archive) Link(ctx context.Context, key seal.Key, others ...seal.Key) error {
	for _, other := range others {
		// The second file alone would look like a rotation.
		if err := a.publish(ctx, linkFile(key, other), linkFile(other, key)); err != nil {
			return err
		}
	}
	return nil
}

// LinkedWith returns the known keys for which the archive has both files of Link.
func (a *Archive) LinkedWith(key seal.Key) []seal.Key {
	return slices.DeleteFunc(a.SealKeys(), func(other seal.Key) bool {
		return !a.hasKeyFile(linkFile(key, other)) || !a.hasKeyFile(linkFile(other, key))
	})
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
		if theirs := w.end.key; theirs != s.Openers.Key && slices.Contains(s.ShareWith, theirs.ID()) {
			if err := a.Link(ctx, s.Openers.Key, theirs); err != nil {
				return err
			}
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
