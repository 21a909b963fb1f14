package archive

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm"
)

// FindFirst searches backwards for an entry that match accepts, in one timeline or, with 0, in all. After
// a match it goes on for the given time of the log. It returns the earliest match, or false if there is none.
func (a *Archive) FindFirst(
	ctx context.Context, timeline uint32, within time.Duration, match func(Entry) bool,
) (found fsm.ArchiveMoment, ok bool, err error) {
	var reader readAhead
	var damage error
	spans, err := a.spans(ctx)
	for _, s := range slices.Backward(spans) {
		if timeline != 0 && timeline != s.To.Timeline {
			continue
		}
		reader, damage = readAhead{backwards: true}, cmp.Or(s.damage, damage)
		for number := s.last; number >= s.first; number-- {
			o, err := reader.object(ctx, a, number)
			if isDamage(err) && !ok {
				damage = err
				continue
			} else if err != nil {
				return found, false, err
			}
			if ok && o.Position.To.At.Add(within) < found.At {
				break
			}
			if i := slices.IndexFunc(o.Entries, match); i >= 0 {
				e := o.Entries[i]
				found, ok = fsm.ArchiveMoment{Timeline: s.To.Timeline, Index: e.Index, At: e.At}, true
			}
		}
		if ok {
			return found, true, nil
		}
	}
	return found, false, cmp.Or(err, damage) // the entry may be in the damaged part
}
