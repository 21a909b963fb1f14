package certificate

import (
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

const (
	// leapMargin is how long after the end of a certificate an entry shows a leap. A leader adds an entry
	// at each end, so a later one means that the clocks were set ahead, or that the cluster was off.
	leapMargin = time.Minute
	// retentionTime is how long the cluster runs before it believes a leap.
	retentionTime = 30 * 24 * time.Hour
	// minRetentionTime is the least time that a further leap leaves of a Retention.
	minRetentionTime = time.Hour
)

// Retention keeps the certificates from before a leap of time although they have expired. If the clocks
// were wrong, they are valid again after the correction, and must still be in their revocation lists.
// Later certificates leave as usual, so a Retention never holds more than the table had at the leap.
//
// The zero value keeps nothing. The CBOR keys are on disk: never reuse one.
type Retention struct {
	Leap  token.Instant `cbor:"1,keyasint"` // of the last leap; the certificates stored before it stay
	Until token.Instant `cbor:"2,keyasint"`
	// After is the Record.ExpiryKey of the last certificate that Reclaim has kept.
	After []byte `cbor:"3,keyasint,omitempty"` // is replaced, never changed
}

// Moment is the time of an entry on both scales.
type Moment struct {
	At   token.Instant
	Date token.Date
}

// RetainAfterLeap begins or continues a Retention if time has leapt between two consecutive entries. The
// time between them does not count for a running Retention, which thus also ends in a cluster that is often off.
func (t *Table) RetainAfterLeap(previous, now Moment) {
	r, missed := &t.retention, now.Date.Add(-leapMargin)
	switch running := r.Until > previous.At; {
	case running && (r.Until <= now.At.Add(-leapMargin) || t.hasEndBetween(previous.Date, missed)):
		r.Leap, r.Until = now.At, now.At.Add(max(r.Until.Sub(previous.At), minRetentionTime))
	case t.hasEndBetween(previous.Date, missed):
		*r = Retention{Leap: now.At, Until: now.At.Add(retentionTime)}
	}
}

// hasEndBetween reports whether a certificate has expired at to, but not at from.
func (v *View) hasEndBetween(from, to token.Date) bool {
	if from >= to {
		return false
	}
	for c := range v.byExpiryAfter(firstUnexpiredKey(from)) {
		return c.Expired(to)
	}
	return false
}

// firstUnexpiredKey returns a key between those of the expired certificates and those of the others.
func firstUnexpiredKey(date token.Date) string {
	return numberKey(uint64(max(0, date.Add(-lastSecond)+1)))
}

// removeExpired visits at most limit expired certificates, and returns the rest of the limit. That is
// negative if more have expired.
func (t *Table) removeExpired(now Moment, limit int) int {
	r := &t.retention
	if r.Until <= now.At {
		*r = Retention{}
	} else if len(r.After) > 0 && string(r.After) > firstUnexpiredKey(now.Date) { // the clocks were set back
		r.After = []byte(firstUnexpiredKey(now.Date))
	}
	for c := range t.byExpiryAfter(string(r.After)) {
		if !c.Expired(now.Date) {
			break
		}
		if limit--; limit < 0 {
			break
		}
		if r.Until != 0 && c.stored() < r.Leap {
			r.After = []byte(c.ExpiryKey())
		} else {
			t.Remove(c.ID(), now.At)
		}
	}
	return limit
}

// NextDeadline is NextDeadlineIn for a cluster whose clocks were never set back.
func (v *View) NextDeadline() token.Instant { return v.NextDeadlineIn(token.Calendar{}) }

// NextDeadlineIn returns the time from which Reclaim has an expired certificate to visit, or 0.
func (v *View) NextDeadlineIn(calendar token.Calendar) token.Instant {
	until := v.retention.Until
	for c := range v.byExpiryAfter(string(v.retention.After)) {
		if end := calendar.InstantOfDate(c.NotAfter().Add(lastSecond)); until == 0 || end < until {
			return end
		}
		break
	}
	return until
}
