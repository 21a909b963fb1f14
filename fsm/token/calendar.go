package token

import (
	"errors"
	"math"
	"slices"
	"time"
)

// MaxEras is the number of eras that a Calendar remembers.
const MaxEras = 16

// ClockTolerance is the largest difference between two times that counts as jitter and not as a step.
const ClockTolerance = 500 * time.Millisecond

// Era is a period in which cluster time is ahead of real time by a constant offset.
type Era struct {
	From   Instant       `cbor:"1,keyasint"`
	Offset time.Duration `cbor:"2,keyasint"`
}

// Calendar translates between cluster time and real time. An Instant is cluster time, which always
// runs, and never goes back for a token. Real time is what the clocks of a majority of the voters read. The two
// are equal until those clocks are set back. Cluster time is then ahead by an offset.
//
// A Calendar is immutable and cheap to copy. In the zero value, both times have always been equal.
type Calendar struct {
	eras *[]Era // ascending; a pointer keeps the type comparable
}

// CalendarOf returns the calendar with the eras that Eras has returned.
func CalendarOf(eras []Era) (Calendar, error) {
	if len(eras) == 0 || len(eras) > MaxEras {
		return Calendar{}, errors.New("a calendar has no eras, or too many")
	}
	for i, e := range eras {
		outOfOrder := i > 0 && e.From <= eras[i-1].From
		if e.Offset < 0 || outOfOrder {
			return Calendar{}, errors.New("the eras of a calendar are out of order, or have a negative offset")
		}
	}
	return Calendar{eras: &eras}, nil
}

// Eras returns the eras, oldest first. The offset before the first one is 0. Callers only read them.
func (c Calendar) Eras() []Era {
	if c.eras == nil {
		return nil
	}
	return *c.eras
}

// Offset returns how far cluster time is ahead of real time at present.
func (c Calendar) Offset() time.Duration { return c.offsetAt(math.MaxInt64) }

func (c Calendar) offsetAt(i Instant) time.Duration {
	for _, e := range slices.Backward(c.Eras()) {
		if e.From <= i {
			return e.Offset
		}
	}
	return 0
}

// With returns the calendar whose present era is e. If e does not begin after the last era, that
// era gets the offset of e instead.
func (c Calendar) With(e Era) Calendar {
	if e.Offset == c.Offset() {
		return c
	}
	eras := slices.Clone(c.Eras())
	if last := len(eras) - 1; last >= 0 && e.From <= eras[last].From {
		eras[last].Offset = e.Offset
	} else {
		eras = append(eras[max(0, len(eras)+1-MaxEras):], e)
	}
	return Calendar{eras: &eras}
}

// Time returns the real time of i in UTC. For a future instant, that is the time that the clocks
// will read. For a past instant, it is the time that they read then. If the clocks were later set
// back to before that time, Time uses the present offset instead, so that no past event has a
// future date. The instant 0, which means never, is not translated.
func (c Calendar) Time(i Instant) time.Time {
	eras := c.Eras()
	if i == 0 || len(eras) == 0 {
		return i.Time()
	}
	present, offset := eras[len(eras)-1], c.offsetAt(i)
	if i.Add(-offset) > present.From.Add(-present.Offset) {
		offset = present.Offset
	}
	return i.Time().Add(-offset)
}

// Instant is the inverse of Time. If the clocks have read t more than once, it returns the last of
// these instants. If they have skipped t, it uses the present offset.
func (c Calendar) Instant(t time.Time) Instant {
	eras, end := c.Eras(), Instant(math.MaxInt64)
	if len(eras) == 0 {
		return InstantOf(t)
	}
	for _, e := range slices.Backward(eras) {
		if i := boundedInstant(t.Add(e.Offset)); e.From <= i && i <= end {
			return i
		}
		end = e.From - 1
	}
	if i := boundedInstant(t); i <= end {
		return i
	}
	return boundedInstant(t.Add(c.Offset()))
}

// boundedInstant is InstantOf without overflow.
func boundedInstant(t time.Time) Instant { return Instant(t.Sub(time.Unix(0, 0))) }
