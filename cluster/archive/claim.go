package archive

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/tokengrove/grove/cluster/seal"
)

// claim is the body of a claim.
type claim struct {
	Cluster string `cbor:"1,keyasint"`
	// After is the number of the last chain object before the claim, 0 for an empty chain.
	After uint64 `cbor:"2,keyasint,omitempty"`
}

// outdatedAt reports whether the chain shows that another cluster has taken the archive over since the claim.
// The store may have lost the claim of that cluster, which must not stop it.
func (c claim) outdatedAt(end Position) bool {
	// The previous writer may add one object before it finds the claim.
	return c.After != 0 && end.Span > c.After+1 && end.Cluster != c.Cluster && end.Claimant == ""
}

// lastClaim returns the zero claim if there is none.
//
// A claim that no known key opens does not count, because anybody with access to the store could stop
// the primary with one. The claim that replaces a primary is encrypted with that primary's key.
func (a *Archive) lastClaim(ctx context.Context) (claim, error) {
	numbers, err := a.listNumbers(ctx, claimFolder)
	for _, number := range slices.Backward(numbers) {
		name := claimName(number)
		data, key, err := a.getEncrypted(ctx, name)
		if isDamage(err) {
			continue
		} else if err != nil {
			return claim{}, err
		}
		if c, err := decrypt[claim](key, name, data); err == nil {
			return c, nil
		}
	}
	return claim{}, err
}

// ErrRetiredKey reports a seal key that the archive has used before a rotation at its present writer.
var ErrRetiredKey = errors.New("a rotation at the primary has locked out everybody who knows the seal key of this " +
	"cluster, and writing with that key would let them in again: run `grove operator rotate-seal-key` on this cluster")

// CheckSuccessorKey returns ErrRetiredKey if the archive has used a key that does not open its end. Earlier
// keys lead to such a key, and after a claim it would lead to all later ones.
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

// Claim makes a cluster the writer of the archive. When it returns, no entry of the previous writer can
// be added. After an error the previous writer may have stopped nevertheless.
func (a *Archive) Claim(ctx context.Context, cluster string, o Openers) error {
	w := &Writer{archive: a}
	if err := w.findEnd(ctx); err != nil {
		return err
	}
	if err := a.CheckSuccessorKey(ctx, o.Key); err != nil {
		return err
	}
	theirs := o.Key
	if w.end != nil {
		theirs = w.end.key
	}
	if err := w.SetKeys(ctx, o); err != nil {
		return err
	}
	if theirs != o.Key {
		if err := a.publish(ctx, linkFile(o.Key, theirs)); err != nil {
			return err
		}
	}
	if err := a.storeClaim(ctx, claim{cluster, w.nextNumber() - 1}, theirs); err != nil {
		return err
	}
	// The previous writer looks for claims after each conflict, so it wins at most a few times.
	for w.end != nil {
		closing := &object{Position: w.end.Position}
		closing.Position.Claimant, w.key = cluster, w.end.key
		if err := w.append(ctx, closing); !errors.Is(err, fs.ErrExist) {
			return err
		}
		if err := w.findEnd(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (a *Archive) storeClaim(ctx context.Context, c claim, key seal.Key) error {
	numbers, err := a.listNumbers(ctx, claimFolder)
	if err != nil {
		return err
	}
	name := claimName(slices.Max(append(numbers, 0)) + 1)
	data, err := encrypt(key, name, c)
	if err != nil {
		return err
	}
	if err = a.store.Create(ctx, name, data); errors.Is(err, fs.ErrExist) {
		return errors.New("another cluster is claiming the archive at this moment")
	}
	return err
}
