package archive

import (
	"context"
	"crypto/sha256"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/task"
)

// Scrubber verifies the objects that a replay to the end needs: the newest base, and the chain from there.
// It reads each object once, and again when the listing shows a change. A disk can also change an object by
// itself, so a new pass over all begins after maxScrubAge, and on request. It is safe for concurrent use.
type Scrubber struct {
	now    func() time.Time
	passes atomic.Uint64  // counts those that have begun
	turn   task.Semaphore // guards the other fields

	began time.Time // of the last pass, which spans several scrubs if they are interrupted
	base  Listed
	chain map[uint64]scrubbed
}

// maxScrubAge is the longest time between two passes.
const maxScrubAge = 24 * time.Hour

// scrubbed is what a Scrubber remembers of an authentic chain object.
type scrubbed struct {
	version        string
	previous, hash [sha256.Size]byte
}

// NewScrubber returns a Scrubber that has read nothing yet.
func NewScrubber(now func() time.Time) *Scrubber {
	return &Scrubber{now: now, turn: make(task.Semaphore, 1)}
}

// Scrub returns a DamageError unless one seal key alone restores the archive up to one object. With reread, it
// relies on no reading from before the call. It may run while its Writer goes on.
type Scrub func(ctx context.Context, reread bool) error

// Scrub returns the check of the present end, with the present key. SetKeys must precede it.
func (w *Writer) Scrub(s *Scrubber) Scrub {
	a, key, end := w.archive, w.key, w.end
	return func(ctx context.Context, reread bool) error {
		if end == nil {
			return nil
		}
		earlier := s.passes.Load() // requests that wait together share the next pass
		select {
		case s.turn <- struct{}{}:
			defer s.turn.Release()
		case <-ctx.Done():
			return errors.New("the leader is still reading the objects since the last base snapshot")
		}
		if now := s.now(); reread && s.passes.Load() == earlier || now.Sub(s.began).Abs() > maxScrubAge {
			s.passes.Add(1)
			s.began, s.base, s.chain = now, Listed{}, map[uint64]scrubbed{}
		}
		return s.scrub(ctx, a, key, end)
	}
}

func (s *Scrubber) scrub(ctx context.Context, a *Archive, key seal.Key, end *object) (err error) {
	// After damage, it looks again: a base may have arrived, and pruning may have followed.
	for tried := (Listed{}); ; {
		base, start, findErr := a.newestBase(ctx, end)
		if findErr != nil {
			return findErr
		} else if err != nil && base == tried {
			return err
		}
		if tried, err = base, s.scrubBase(ctx, a, base, start); err == nil {
			err = s.scrubChain(ctx, a, start.number, end)
		}
		if err == nil {
			err = a.checkKeyReaches(ctx, key, start)
		}
		if !isDamage(err) {
			return err
		}
	}
}

// newestBase returns the last base of the span of end that the store has, and the object that names it.
// If it lists none, that is the first base, without a version.
func (a *Archive) newestBase(ctx context.Context, end *object) (Listed, *object, error) {
	files, err := a.store.ListVersions(ctx, baseFolder)
	if err != nil {
		return Listed{}, nil, err
	}
	for _, file := range slices.Backward(files) {
		if b, ok := parseBaseName(file.Name); ok && b.number >= end.Position.Span && b.number <= end.number {
			if o, err := a.readObject(ctx, b.number); err != nil || o.Base == b.String() {
				return file, o, err
			}
		}
	}
	o, err := a.readObject(ctx, end.Position.Span)
	return Listed{}, o, err
}

func (s *Scrubber) scrubBase(ctx context.Context, a *Archive, base Listed, start *object) error {
	if base == s.base && base.Version != "" {
		return nil
	}
	err := a.verifyBase(ctx, start)
	if err == nil {
		s.base = base
	}
	return err
}

func (s *Scrubber) scrubChain(ctx context.Context, a *Archive, first uint64, end *object) error {
	maps.DeleteFunc(s.chain, func(number uint64, _ scrubbed) bool { return number < first })
	versions := map[string]string{} // all are listed first, so that none is newer than the content that is read
	for folder := first / objectsPerFolder; folder <= end.number/objectsPerFolder; folder++ {
		files, err := a.store.ListVersions(ctx, chainSubfolder(folder))
		if err != nil {
			return err
		}
		for _, file := range files {
			versions[chainSubfolder(folder)+"/"+file.Name] = file.Version
		}
	}
	var reader readAhead
	for number := first; number <= end.number; number++ {
		// An object without a version is read too, because the listing of a network file system may be out of date.
		if version := versions[chainName(number)]; version == "" || version != s.chain[number].version {
			o, err := reader.object(ctx, a, number)
			if err != nil {
				return err
			}
			s.chain[number] = scrubbed{version, o.Previous, o.hash}
		}
		if number > first && s.chain[number].previous != s.chain[number-1].hash {
			return a.brokenLink(number)
		}
	}
	if s.chain[end.number].hash != end.hash {
		return a.damage(chainName(end.number), errNotAuthentic)
	}
	return nil
}

// checkKeyReaches returns a DamageError unless key alone opens a chain object. Each key leads only to the one
// before it, so it then opens all later objects too.
func (a *Archive) checkKeyReaches(ctx context.Context, key seal.Key, o *object) error {
	if o.key == key {
		return nil
	}
	_, err := a.readerWith(key).readObject(ctx, o.number)
	return err
}
