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
}

// lastClaimant returns the ID of the cluster that has claimed the archive last, or "" if none has.
//
// A claim that no known key opens does not count, because anybody with access to the store could stop
// the primary with one. The claim that replaces a primary is encrypted with that primary's key.
func (a *Archive) lastClaimant(ctx context.Context) (string, error) {
	numbers, err := a.listNumbers(ctx, claimFolder)
	for _, number := range slices.Backward(numbers) {
		name := claimName(number)
		data, key, err := a.getEncrypted(ctx, name)
		if isDamage(err) {
			continue
		} else if err != nil {
			return "", err
		}
		if c, err := decrypt[claim](key, name, data); err == nil {
			return c.Cluster, nil
		}
	}
	return "", err
}

// Claim makes a cluster the writer of the archive. When it returns, no entry of the previous writer can
// be added. After an error the previous writer may have stopped nevertheless.
func (a *Archive) Claim(ctx context.Context, cluster string, o Openers) error {
	w := &Writer{archive: a}
	if err := w.findEnd(ctx); err != nil {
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
	if err := a.storeClaim(ctx, claim{cluster}, theirs); err != nil {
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
