package token

import (
	"slices"
	"time"
)

// Date is real time in the form of an Instant. The state holds a Date where the outside world fixes the
// moment: the end of a certificate, and the hours, days and months of budgets and usage. Compare it only
// with other dates, such as Calendar.Date of the present instant.
type Date = Instant

// DateOf converts a real time.
func DateOf(t time.Time) Date { return InstantOf(t) }

// Date is Time in the form of a Date.
func (c Calendar) Date(i Instant) Date {
	if c.eras == nil {
		return i
	}
	return DateOf(c.Time(i))
}

// InstantOfDate is the inverse of Date. It also keeps 0, which means never.
func (c Calendar) InstantOfDate(date Date) Instant {
	if c.eras == nil || date == 0 {
		return date
	}
	return c.Instant(date.Time())
}

// InRealTime returns the trail with dates in place of its instants, for a response or an audit record.
func (t Trail) InRealTime(c Calendar) Trail {
	if c.eras == nil {
		return t
	}
	t = slices.Clone(t)
	for i := range t {
		t[i] = slices.Clone(t[i])
		for j := range t[i] {
			t[i][j].At = c.Date(t[i][j].At)
		}
	}
	return t
}

// InRealTime returns the source with dates in place of its instants. The result selects the same
// credentials in audit records, whose trails have dates.
func (s Source) InRealTime(c Calendar) Source {
	s.Since, s.Until, s.Moves = c.Date(s.Since), c.Date(s.Until), slices.Clone(s.Moves)
	for i, m := range s.Moves {
		s.Moves[i].At, s.Moves[i].Until = c.Date(m.At), c.Date(m.Until)
	}
	s.Logins = slices.Clone(s.Logins)
	for i, l := range s.Logins {
		s.Logins[i].Until = c.Date(l.Until)
	}
	return s
}
