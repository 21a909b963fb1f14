package archive

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
)

// Verify reads every key file, chain object and base, and returns their number and the first damage.
// It replays nothing.
func (a *Archive) Verify(ctx context.Context) (objects int, err error) {
	if objects, err = a.VerifyKeys(ctx); err != nil {
		return objects, err
	}
	for {
		first, err := a.firstNumber(ctx)
		if err != nil {
			return objects, err
		}
		chain, err := a.verifyChain(ctx, first)
		if errors.Is(err, errMissing) {
			if now, listErr := a.firstNumber(ctx); listErr == nil && now > first {
				continue // the primary is pruning
			}
		}
		return objects + chain, err
	}
}

// VerifyKeys reads every key file, also those for other means of opening the archive than the reader's. It
// returns their number and the first damage.
func (a *Archive) VerifyKeys(ctx context.Context) (objects int, err error) {
	if _, err := a.loadKeys(ctx, keyring.SealID{}); err != nil {
		return 0, err
	}
	a.mu.Lock()
	keyFiles := slices.Clone(a.keyFiles)
	a.mu.Unlock()
	for _, name := range keyFiles {
		if _, err := a.readKeyFile(ctx, name); err != nil {
			return objects, err
		}
		objects++
	}
	return objects, nil
}

func (a *Archive) verifyChain(ctx context.Context, first uint64) (objects int, err error) {
	bases, err1 := a.listBases(ctx)
	last, err2 := a.lastNumber(ctx)
	if err := cmp.Or(err1, err2); err != nil || last == 0 {
		return 0, err
	}
	var good fsm.ArchiveMoment
	o, err := a.readObject(ctx, first)
	if err == nil && o.Base == "" { // pruning ends at an object with a base
		return 0, a.damage(chainName(first-1), errMissing)
	}
	for reader := new(readAhead); err == nil; o, err = reader.after(ctx, a, o) {
		uploaded := slices.ContainsFunc(bases, func(b baseName) bool { return b.number == o.number && b.String() == o.Base })
		// Only a base that later moments depend on must exist.
		if uploaded || o.beginsSpan() || o.number == first {
			if err = a.verifyBase(ctx, o); err != nil {
				break
			}
			objects++
		}
		if objects, good = objects+1, o.Position.To; o.number == last {
			break
		}
	}
	return objects, withLastGood(err, good)
}
