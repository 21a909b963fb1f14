// Package usage holds the counts of one token's requests.
//
// Contract: a History has a bounded size, and Add never changes the memory of a copy. The order in
// which reports are added does not change the counts.
package usage

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// Days is the number of days that a History keeps, counted back from its newest one.
const Days = 31

const dayLength = token.Instant(24 * time.Hour)

// Day is a day in UTC, counted from 1 January 1970.
type Day uint32

// DayOf returns the day of a date.
func DayOf(t token.Date) Day { return Day(max(t, 0) / dayLength) }

// String returns the date, as in 2026-01-31.
func (d Day) String() string {
	return time.Unix(0, int64(d)*int64(dayLength)).UTC().Format(time.DateOnly)
}

// Counts are numbers of requests. The CBOR keys of this package are on disk: never reuse one.
type Counts struct {
	Allowed uint64 `cbor:"1,keyasint,omitempty"`
	Refused uint64 `cbor:"2,keyasint,omitempty"`
}

// Plus returns the sums. They stop at the largest number instead of overflowing.
func (c Counts) Plus(o Counts) Counts {
	sum := func(a, b uint64) uint64 { return a + min(b, math.MaxUint64-a) }
	return Counts{sum(c.Allowed, o.Allowed), sum(c.Refused, o.Refused)}
}

// Address is an IP address in the form of IPv6. The zero Address is unknown.
type Address [16]byte

// Origin is where a request came from.
type Origin struct {
	// Client is unknown if a gateway or a service asked for a client and did not name it.
	Client Address `cbor:"1,keyasint,omitzero"`
	// Via is the gateway or service that asked for the client. It is zero for a direct request.
	Via Address `cbor:"2,keyasint,omitzero"`
}

// Report describes requests of one token on one day.
type Report struct {
	Token  token.Hash `cbor:"1,keyasint"`
	Counts Counts     `cbor:"2,keyasint"`
	Last   token.Date `cbor:"3,keyasint"`          // the time of the last of them
	Origin Origin     `cbor:"4,keyasint,omitzero"` // of the last of them
}

// DayCounts are the requests of one day.
type DayCounts struct {
	Day    Day    `cbor:"1,keyasint"`
	Counts Counts `cbor:"2,keyasint"`
}

// History is the usage of one token. The zero History has no request.
type History struct {
	Total  Counts      `cbor:"1,keyasint"`           // since the creation of the token
	Days   []DayCounts `cbor:"2,keyasint,omitempty"` // those with requests, oldest first
	Last   token.Date  `cbor:"3,keyasint"`
	Origin Origin      `cbor:"4,keyasint,omitzero"`
}

// Add returns h with the requests of r.
func (h History) Add(r *Report) History {
	h.Total = h.Total.Plus(r.Counts)
	if r.Last >= h.Last {
		h.Last, h.Origin = r.Last, r.Origin
	}
	day, days := DayOf(r.Last), slices.Clone(h.Days)
	i, found := h.find(day)
	if !found {
		days = slices.Insert(days, i, DayCounts{Day: day})
	}
	days[i].Counts = days[i].Counts.Plus(r.Counts)
	h.Days = slices.DeleteFunc(days, func(d DayCounts) bool { return d.Day+Days <= DayOf(h.Last) })
	return h
}

// ReturnTo returns h with the requests of all later days on the day of now.
func (h History) ReturnTo(now token.Date) History {
	if h.Last <= now {
		return h
	}
	today := DayOf(now)
	first, _ := h.find(today)
	h.Last, h.Days = now, append(slices.Clone(h.Days[:first]), DayCounts{today, h.Since(today)})
	return h
}

// On returns the requests of a day.
func (h History) On(day Day) Counts {
	if i, found := h.find(day); found {
		return h.Days[i].Counts
	}
	return Counts{}
}

// Since returns the requests of a day and all later ones.
func (h History) Since(day Day) (sum Counts) {
	first, _ := h.find(day)
	for _, d := range h.Days[first:] {
		sum = sum.Plus(d.Counts)
	}
	return sum
}

func (h History) find(day Day) (position int, found bool) {
	return slices.BinarySearchFunc(h.Days, day, func(d DayCounts, day Day) int { return cmp.Compare(d.Day, day) })
}

// Check returns an error unless Add can have produced h.
func (h History) Check() error {
	var sum Counts
	for i, d := range h.Days {
		if newest := DayOf(h.Last); d.Day > newest || d.Day+Days <= newest || i > 0 && d.Day <= h.Days[i-1].Day {
			return errors.New("the days are not sorted, or lie outside of the kept period")
		}
		sum = sum.Plus(d.Counts)
	}
	switch {
	case sum.Allowed > h.Total.Allowed || sum.Refused > h.Total.Refused:
		return errors.New("the days have more requests than the total")
	case h.Last < 0:
		return errors.New("the last request has a negative time")
	}
	return nil
}
