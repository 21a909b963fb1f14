package archive

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/token"
)

// Verify reads every key file, chain object and base, and returns their number and the first damage.
// It replays nothing.
func (a *Archive) Verify(ctx context.Context) (objects int, err error) {
	return a.VerifyRetained(ctx, func() token.Instant { return 0 })
}

// VerifyRetained is Verify for an archive that is pruned up to the moment that keep returns. Only that
// moment tells an unfinished Prune from the loss of the first objects.
func (a *Archive) VerifyRetained(ctx context.Context, keep func() token.Instant) (objects int, err error) {
	if objects, err = a.VerifyKeys(ctx); err != nil {
		return objects, err
	}
	for {
		first, err := a.firstNumber(ctx)
		if err != nil {
			return objects, err
		}
		chain, err := a.verifyChain(ctx, first, keep())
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
	if len(keyFiles) == 0 {
		return 0, a.damage(keyFolder, a.missingKeyFiles())
	}
	for _, name := range keyFiles {
		if _, err := a.readKeyFile(ctx, name); err != nil {
			return objects, err
		}
		objects++
	}
	return objects, nil
}

// skipPruned returns the first object with a base if an unfinished Prune explains the start of the
// chain, and otherwise first.
func (a *Archive) skipPruned(ctx context.Context, first uint64, bases []baseName, keep token.Instant) uint64 {
	for _, b := range bases {
		if bases[0].number < first && first <= b.number && b.at <= keep {
			if o, err := a.readObject(ctx, b.number); err != nil || o.Base == b.String() {
				return b.number // the caller reads it again, and reports an error
			}
		}
	}
	return first
}

func (a *Archive) verifyChain(ctx context.Context, first uint64, keep token.Instant) (objects int, err error) {
	bases, err1 := a.listBases(ctx)
	last, err2 := a.lastNumber(ctx)
	if err := cmp.Or(err1, err2); err != nil || last == 0 {
		return 0, err
	}
	first = a.skipPruned(ctx, first, bases, keep)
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
