package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// Target selects a moment. The zero Target is the end of the archive.
type Target struct {
	// Timeline is 0 for the one that was current at At, or for the newest one that has Index.
	Timeline uint32
	// Index and At select the last entry that is not after them. If both are 0, the timeline's last one.
	Index uint64
	At    token.Instant
	// StoreEpoch lets Index select the state that the restore of that epoch has installed. Otherwise only Timeline
	// does, because the last entry before the restore has the same index.
	StoreEpoch uint64
}

// passesOver reports whether the target is in an earlier span than s, or in another timeline.
func (t Target) passesOver(s *span) bool {
	if t.Timeline != 0 && t.Timeline != s.To.Timeline || t.excludes(s.From.Index, s.From.At) {
		return true
	}
	return t.Timeline == 0 && s.Restored && t.Index == s.From.Index && t.StoreEpoch != s.StoreEpoch
}

// excludes reports whether an entry is after the target.
func (t Target) excludes(index uint64, at token.Instant) bool {
	return t.Index != 0 && index > t.Index || t.At != 0 && at > t.At
}

// reachedAt reports whether a moment is as late as the target.
func (t Target) reachedAt(m fsm.ArchiveMoment) bool {
	return t.Index != 0 && m.Index >= t.Index || t.At != 0 && m.At >= t.At
}

// liesInGap reports whether a target after the end of a span asks for a moment that is lost before the next one.
func (t Target) liesInGap(s, next *span) bool {
	if next.To.Timeline == s.To.Timeline {
		return t.Index < next.From.Index
	}
	return next.AfterGap && t.Timeline == 0 && t.At != 0
}

// span is a span as the store has it.
type span struct {
	Position            // after its last readable object
	first    uint64     // the first object that was not pruned
	last     uint64     // the last readable object
	bases    []baseName // oldest first
	damage   error      // of the object after the last readable one; nil if the span ends there
}

// spans returns all spans, oldest first. It walks back from the end of the chain, with one read for each.
func (a *Archive) spans(ctx context.Context) (all []span, err error) {
	first, err1 := a.firstNumber(ctx)
	number, err2 := a.lastNumber(ctx)
	bases, err3 := a.listBases(ctx)
	if err := cmp.Or(err1, err2, err3); err != nil {
		return nil, err
	}
	if number == 0 {
		return nil, fmt.Errorf("%w: %s has no object yet, or has lost all", ErrNoMoment, a.store.URL(chainFolder))
	}
	for number >= first {
		o, damage, err := a.lastReadable(ctx, first, number)
		if err != nil || o == nil && len(all) == 0 {
			return nil, cmp.Or(err, damage)
		} else if o == nil {
			break
		}
		s := span{
			Position: o.Position, first: max(first, o.Position.Span), last: o.number,
			damage: withLastGood(damage, o.Position.To),
		}
		s.bases = slices.DeleteFunc(slices.Clone(bases), func(b baseName) bool {
			return b.number < s.Span || b.number > o.number
		})
		all, number = append(all, s), s.Span-1
	}
	slices.Reverse(all)
	return all, nil
}

// lastReadable returns the object with the number last. If that is damaged, it returns an earlier one,
// or nil, and the damage after it. The search takes few reads, because a reader with an old key
// cannot use any object since the rotation.
func (a *Archive) lastReadable(ctx context.Context, first, last uint64) (good *object, damage, err error) {
	low, high := first, last+1 // the result is in [low-1, high)
	for step := uint64(1); low < high; step *= 2 {
		number := high - min(step, high-low)
		if good != nil {
			number = low + (high-low)/2
		}
		switch o, err := a.readObject(ctx, number); {
		case err == nil:
			good, low = o, number+1
		case isDamage(err):
			damage, high = err, number
		default:
			return nil, nil, err
		}
	}
	return good, damage, nil
}

// restorable returns the moments of the span that a base leads to, and the object that names that base. The
// object is 0 if there is none.
func (s *span) restorable() (moments fsm.ArchiveSpan, object uint64) {
	for _, b := range s.bases {
		// The orphan of a failed attempt to begin the span has the number of its first object, too.
		if b.number >= s.first && (b.number != s.Span || b.index == s.From.Index) {
			from := fsm.ArchiveMoment{Timeline: s.To.Timeline, Index: b.index, At: b.at}
			return fsm.ArchiveSpan{From: from, To: s.To}, b.number
		}
	}
	return fsm.ArchiveSpan{}, 0
}

// listedObjects is the least number of objects at the end of a span in which Timelines looks for holes. A week
// of objects would take 600 listings.
const listedObjects = 5 * objectsPerFolder

// splitAtHoles returns the restorable moments of a span, without those from a missing object to the next base.
func (a *Archive) splitAtHoles(ctx context.Context, s span) (parts []fsm.ArchiveSpan, err error) {
	for {
		moments, first := s.restorable()
		if first == 0 {
			return parts, nil
		}
		listFrom := min(s.bases[len(s.bases)-1].number, s.last-min(s.last, listedObjects))
		hole, err := a.findMissing(ctx, max(first, listFrom), s.last)
		if hole == 0 {
			return append(parts, moments), err
		}
		o, _, err := a.lastReadable(ctx, first, hole-1)
		if err != nil {
			return nil, err
		} else if o != nil {
			parts = append(parts, fsm.ArchiveSpan{From: moments.From, To: o.Position.To})
		}
		s.first = hole + 1
	}
}

// findMissing returns the number of the first missing chain object from first to last, or 0.
func (a *Archive) findMissing(ctx context.Context, first, last uint64) (number uint64, err error) {
	var listed []uint64
	for n := first; n <= last && err == nil; n++ {
		if n == first || n%objectsPerFolder == 0 {
			listed, err = listNumbers(ctx, a.store, chainSubfolder(n/objectsPerFolder))
		}
		if _, ok := slices.BinarySearch(listed, n); !ok && err == nil {
			// The listing of a network file system may be out of date.
			if _, err = a.get(ctx, chainName(n)); isDamage(err) {
				return n, nil
			}
		}
	}
	return 0, err
}

// Timelines returns the restorable moments, oldest first. It reads only the last object of each span, and lists
// its newer ones; Verify reads all.
func (a *Archive) Timelines(ctx context.Context) (timelines []fsm.ArchiveTimeline, err error) {
	spans, err := a.spans(ctx)
	for _, s := range spans {
		parts, err := a.splitAtHoles(ctx, s)
		if err != nil {
			return nil, err
		} else if len(parts) == 0 {
			continue
		}
		if len(timelines) == 0 || timelines[len(timelines)-1].ID != s.To.Timeline {
			timelines = append(timelines,
				fsm.ArchiveTimeline{ID: s.To.Timeline, ClusterID: s.Cluster, StoreEpoch: s.StoreEpoch})
		}
		t := &timelines[len(timelines)-1]
		t.Spans = append(t.Spans, parts...)
	}
	return timelines, err
}

// findSpan returns the position in spans of the one with the target.
func findSpan(spans []span, t Target) (int, error) {
	for i, s := range slices.Backward(spans) {
		if t.Timeline > s.To.Timeline && s.damage != nil {
			return 0, s.damage
		}
		if t.passesOver(&s) {
			continue
		}
		switch {
		case t.reachedAt(s.To):
			return i, nil
		case s.damage != nil:
			return 0, s.damage
		case i+1 < len(spans) && t.liesInGap(&s, &spans[i+1]):
			return 0, fmt.Errorf("%w: it has a gap from %v to %v", ErrNoMoment, s.To, spans[i+1].From)
		case t.Index == 0:
			return i, nil
		}
	}
	return 0, outsideError(spans)
}

func outsideError(spans []span) error {
	for _, s := range spans {
		if moments, object := s.restorable(); object != 0 {
			return fmt.Errorf("%w: it reaches from %v to %v; see `grove operator archive timelines`",
				ErrNoMoment, moments.From, spans[len(spans)-1].To)
		}
	}
	return fmt.Errorf("%w: it has no base snapshot", ErrNoMoment)
}
