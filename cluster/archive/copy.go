package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/internal/datadir"
	"github.com/tokengrove/grove/fsm"
)

// Copy keeps the end of an archive in a local folder: the key files, one base, and the chain from that base on. The
// objects keep their bytes, so the folder is an archive itself, and needs the same keys. A copy never goes back,
// because it may have objects that its source has lost. It is not safe for concurrent use, but its folder may be
// read at any time.
type Copy struct {
	store      folderStore
	first, end *object // nil while the copy has no state
	keyFiles   []string
	// damaged reports that the folder may have objects after end.
	damaged bool
	// badBases are damaged in the source, and too large to be tried at each step.
	badBases []string
}

// OpenCopy authenticates all that a folder has. Damage ends the copy early, or leaves it without a state, until
// Update replaces it. The parent of dir must belong to the copy.
func OpenCopy(ctx context.Context, dir string, keys Keys) (*Copy, error) {
	parent := filepath.Dir(dir)
	if err := cmp.Or(disk.MkdirAll(parent), disk.FinishReplacements(parent, datadir.OwnsInCopy)); err != nil {
		return nil, err
	}
	c := &Copy{store: folderStore(dir)}
	a, err := Open(ctx, c.store, keys)
	if err == nil {
		err = c.load(ctx, a)
	}
	c.damaged = err != nil
	return c, cmp.Or(ctx.Err(), disk.MkdirAll(dir))
}

func (c *Copy) load(ctx context.Context, a *Archive) error {
	number, err := a.firstNumber(ctx)
	if err != nil {
		return err
	}
	first, err := a.readObject(ctx, number)
	if err != nil {
		return err
	} else if err := a.verifyBase(ctx, first); err != nil {
		return err
	}
	c.first = first
	c.end, err = a.walkSpan(ctx, first, nil)
	return cmp.Or(err, c.Check(ctx))
}

// Check returns an error if the folder has lost its base or its last object.
func (c *Copy) Check(ctx context.Context) error {
	if c.end == nil || c.damaged {
		return nil
	}
	last, err := (&Archive{store: c.store}).lastNumber(ctx)
	if err == nil && last != c.end.number {
		err = fmt.Errorf("%s ends with object %d instead of %d", c.store, last, c.end.number)
	}
	_, baseErr := os.Stat(c.store.URL(c.first.Base))
	return cmp.Or(err, baseErr)
}

// End returns the last moment of the copy, or zero.
func (c *Copy) End() fsm.ArchiveMoment {
	if c.end == nil {
		return fsm.ArchiveMoment{}
	}
	return c.end.Position.To
}

// IsLater reports whether a follows b. The timelines start again if a store has lost the whole chain, so the
// time decides first.
func IsLater(a, b fsm.ArchiveMoment) bool { return CompareMoments(a, b) > 0 }

// CompareMoments orders moments like IsLater.
func CompareMoments(a, b fsm.ArchiveMoment) int {
	return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Timeline, b.Timeline), cmp.Compare(a.Index, b.Index))
}

var (
	errSpanEnds = errors.New("the next span of the archive has no usable base")
	errBehind   = errors.New("the archive does not continue the copy, and has no later state")
)

// Update adds the new objects of src. With list, it also makes sure that those are all, and moves on to a newer
// base, which bounds the size of the copy.
func (c *Copy) Update(ctx context.Context, src *Archive, list bool) error {
	if c.end == nil || c.damaged {
		return c.replace(ctx, src, 0)
	}
	last := c.end.number
	if list {
		var err error
		if last, err = src.lastNumber(ctx); err != nil {
			return err
		}
	}
	err := c.extend(ctx, src)
	if err == nil && list {
		err = c.confirmEnd(ctx, src, last)
	}
	switch {
	case errors.Is(err, errSpanEnds):
		before := c.first
		if failure := c.replace(ctx, src, c.end.number); failure != nil || c.first != before {
			return failure
		}
	case err == nil && list:
		return c.replace(ctx, src, c.first.number)
	case isDamage(err) && !errors.Is(err, ErrLocked) && list:
		return c.replace(ctx, src, 0)
	}
	return err
}

// confirmEnd returns a DamageError unless src has the last object of the copy, and that is not before last.
func (c *Copy) confirmEnd(ctx context.Context, src *Archive, last uint64) error {
	if last > c.end.number {
		return src.damage(chainName(c.end.number+1), errMissing)
	}
	data, err := src.get(ctx, chainName(c.end.number))
	if err == nil && !bytes.Equal(data, c.end.stored) {
		err = src.damage(chainName(c.end.number), errBehind)
	}
	return err
}

// walkSpan passes the objects after from to visit, which may be nil, until one is missing. It returns the last
// object that it has passed, or from.
func (a *Archive) walkSpan(ctx context.Context, from *object, visit func(*object) error) (*object, error) {
	for reader := new(readAhead); ; {
		o, err := reader.after(ctx, a, from)
		switch {
		case errors.Is(err, errMissing):
			return from, nil
		case err == nil && o.beginsSpan():
			err = errSpanEnds
		case err == nil && visit != nil:
			err = visit(o)
		}
		if err != nil {
			return from, err
		}
		from = o
	}
}

func (c *Copy) extend(ctx context.Context, src *Archive) (err error) {
	c.end, err = src.walkSpan(ctx, c.end, func(o *object) error { return c.add(ctx, src, o) })
	return err
}

// add stores an object after the key files that lead to its key.
func (c *Copy) add(ctx context.Context, src *Archive, o *object) error {
	src.mu.Lock()
	names := slices.Clone(src.keyFiles)
	src.mu.Unlock()
	for _, name := range names {
		if slices.Contains(c.keyFiles, name) {
			continue
		}
		f, err := src.readKeyFile(ctx, name)
		if err == nil {
			err = (&Archive{store: c.store}).replaceKeyFile(ctx, f)
		}
		if err != nil && !isDamage(err) { // src has opened o without a damaged file
			return err
		}
		c.keyFiles = append(c.keyFiles, name)
	}
	return c.store.Replace(ctx, chainName(o.number), o.stored)
}

// replace starts again from the newest usable base that follows the object after. If after is 0, there must be one.
func (c *Copy) replace(ctx context.Context, src *Archive, after uint64) error {
	bases, err := src.listBases(ctx)
	if err != nil {
		return err
	}
	for _, b := range slices.Backward(bases) {
		if b.number <= after || slices.Contains(c.badBases, b.String()) {
			continue
		}
		first, err := src.readObject(ctx, b.number)
		if err == nil && first.Base != b.String() {
			continue
		} else if err == nil {
			err = c.replaceFrom(ctx, src, first)
		}
		if !isDamage(err) {
			return err
		}
	}
	if after != 0 {
		return nil
	}
	return fmt.Errorf("%s has no usable base: %w", src.URL(), fs.ErrNotExist)
}

// replaceFrom fills a second folder, so that a crash leaves the earlier copy or the new one.
func (c *Copy) replaceFrom(ctx context.Context, src *Archive, first *object) error {
	if c.end != nil && !IsLater(first.Position.To, c.End()) { // saves the download of a base that leads no further
		end, _ := src.walkSpan(ctx, first, nil)
		if IsLater(c.End(), end.Position.To) || !c.damaged && end.hash == c.end.hash && first.hash == c.first.hash {
			return errBehind
		}
	}
	next := Copy{first: first, end: first, badBases: c.badBases}
	err := disk.ReplaceDir(string(c.store), datadir.OwnsInCopy, func(dir string) error {
		next.store = folderStore(dir)
		if err := next.fill(ctx, src); err != nil {
			return err
		}
		if err := next.extend(ctx, src); IsLater(c.End(), next.End()) { // the next Update reports other errors
			return cmp.Or(err, errBehind)
		}
		return nil
	})
	if c.badBases = next.badBases; err == nil {
		next.store = c.store
		*c = next
	}
	return err
}

// fill stores the first object and its base in an empty folder, and reads the base back.
func (c *Copy) fill(ctx context.Context, src *Archive) error {
	base, key, err := src.getEncrypted(ctx, c.first.Base)
	if err == nil {
		err = cmp.Or(c.store.Init(ctx), c.store.Replace(ctx, c.first.Base, base), c.add(ctx, src, c.first))
	}
	if err == nil {
		err = (&Archive{store: c.store}).readerWith(key).verifyBase(ctx, c.first)
	}
	if errors.Is(err, errNotAuthentic) {
		c.badBases = append(c.badBases, c.first.Base)
	}
	return err
}
