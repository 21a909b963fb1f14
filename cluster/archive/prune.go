package archive

import (
	"context"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// RetainedFrom returns the oldest moment that the retention covers, or 0 if it covers all. The time between
// two bases counts as one interval at most, so that clocks that leap ahead do not age the archive.
func (a *Archive) RetainedFrom(
	ctx context.Context, now token.Instant, retention, interval time.Duration,
) (token.Instant, error) {
	bases, err := a.listBases(ctx)
	if err != nil {
		return 0, err
	}
	for _, b := range slices.Backward(bases) {
		counted := min(max(0, now.Sub(b.at)), interval)
		if counted >= retention {
			return b.at.Add(counted - retention), nil
		}
		now, retention = min(now, b.at), retention-counted
	}
	return 0, nil
}

// Prune deletes the objects that only moments before keep need, and returns their number. It first reads
// the base on which the later moments then depend. Key files and claims stay.
func (a *Archive) Prune(ctx context.Context, keep token.Instant) (deleted int, err error) {
	bases, err := a.listBases(ctx)
	if err != nil {
		return 0, err
	}
	for i, b := range slices.Backward(bases) {
		if b.at > keep || b.number == bases[0].number {
			continue
		}
		o, err := a.readObject(ctx, b.number)
		if err == nil && o.Base != b.String() {
			continue
		} else if err == nil {
			err = a.verifyBase(ctx, o)
		}
		if err == nil {
			return a.deleteBefore(ctx, b.number, bases[:i])
		} else if !isDamage(err) {
			return 0, err
		}
	}
	return 0, nil
}

// deleteBefore deletes the chain before an object, and then the older bases. Those remind the next Prune
// of unfinished work.
func (a *Archive) deleteBefore(ctx context.Context, cut uint64, bases []baseName) (deleted int, err error) {
	folders, err := listNumbers(ctx, a.store, chainFolder)
	if err != nil {
		return 0, err
	}
	for _, folder := range folders {
		if folder > cut/objectsPerFolder {
			break
		}
		numbers, err := listNumbers(ctx, a.store, chainSubfolder(folder))
		for ; err == nil && len(numbers) > 0 && numbers[0] < cut; numbers = numbers[1:] {
			if err = a.store.Delete(ctx, chainName(numbers[0])); err == nil {
				deleted++
			}
		}
		if err != nil {
			return deleted, err
		}
		if len(numbers) == 0 {
			a.store.Delete(ctx, chainSubfolder(folder)) // an empty folder that stays does no harm
		}
	}
	for _, b := range bases {
		if err := a.store.Delete(ctx, b.String()); err != nil {
			return deleted, err
		}
		deleted++
	}
	return deleted, nil
}
