package archive

import (
	"cmp"
	"context"
	"slices"
)

// RenewKeyFiles replaces the files that give the key of o to its seal and its unseal keys, if they are
// altered.
func (w *Writer) RenewKeyFiles(ctx context.Context, o Openers) error {
	for _, f := range o.files() {
		_, err := w.archive.readKeyFile(ctx, f.name())
		if isDamage(err) {
			if err = w.archive.store.Delete(ctx, keyFolder+"/"+f.name()); err == nil {
				_, err = w.archive.storeKeyFile(ctx, f)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// FindHole returns a DamageError if the store has lost an object or a key file that a replay to the end needs.
// It lists the objects since the newest base, so it may not notice an altered one. SetKeys must precede it.
func (w *Writer) FindHole(ctx context.Context) error {
	if w.end == nil {
		return nil
	}
	base, err := w.newestBase(ctx)
	if err != nil {
		return err
	}
	if base == 0 {
		err = w.verifyFirstBase(ctx)
	} else {
		_, err = w.archive.findMissing(ctx, base, w.end.number)
	}
	if err == nil {
		err = w.checkKeyReaches(ctx, cmp.Or(base, w.End().Span))
	}
	if isDamage(err) {
		if now, listErr := w.newestBase(ctx); listErr != nil || now != base {
			return listErr // a base has arrived, and pruning may have followed
		}
	}
	return err
}

// checkKeyReaches returns a DamageError unless the key of the writer alone opens a chain object. Each key
// leads only to the one before it, so it then opens all later objects too.
func (w *Writer) checkKeyReaches(ctx context.Context, number uint64) error {
	o, err := w.archive.readObject(ctx, number)
	if err != nil || o.key == w.key {
		return err
	}
	reader, err := w.archive.withOnly(ctx, w.key)
	if err == nil {
		_, err = reader.readObject(ctx, number)
	}
	return err
}

// newestBase returns the number of the last object of the span whose base is in the store, or 0.
func (w *Writer) newestBase(ctx context.Context) (number uint64, err error) {
	bases, err := w.archive.listBases(ctx)
	for _, b := range bases {
		if b.number >= w.End().Span && b.number <= w.end.number {
			number = b.number
		}
	}
	return number, err
}

func (w *Writer) verifyFirstBase(ctx context.Context) error {
	o, err := w.archive.readObject(ctx, w.End().Span)
	if err != nil {
		return err
	}
	return w.archive.verifyBase(ctx, o)
}

// findMissing returns the number and the damage of the first missing chain object from first to last. The
// number is 0 with any other result.
func (a *Archive) findMissing(ctx context.Context, first, last uint64) (number uint64, err error) {
	var listed []uint64
	for n := first; n <= last && err == nil; n++ {
		if n == first || n%objectsPerFolder == 0 {
			listed, err = a.listNumbers(ctx, chainSubfolder(n/objectsPerFolder))
		}
		if _, ok := slices.BinarySearch(listed, n); !ok && err == nil {
			// The listing of a network file system may be out of date.
			if _, err = a.get(ctx, chainName(n)); isDamage(err) {
				return n, err
			}
		}
	}
	return 0, err
}
