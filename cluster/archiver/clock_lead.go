package archiver

import (
	"fmt"
	"time"

	"github.com/tokengrove/grove/fsm"
)

const (
	// maxArrivalTime is the longest time between the start of a read that lacks an entry and the end of the read that
	// has it, for which the entry counts as new.
	maxArrivalTime = 10 * time.Second
	// maxClockLead is far above the time that a new entry needs from the primary to a standby.
	maxClockLead = time.Minute
)

// clockLead measures how far the clocks of a standby are ahead of those of its primary, by the dates of the entries that
// arrive while it reads the archive. It keeps the entry with the least lead, because others may have been archived late.
type clockLead struct {
	last     fsm.ArchiveMoment // the end of the archive at the last read
	lastRead time.Time         // the start of that read

	arrived time.Time // when that entry was read, by the monotonic clock; zero before the first
	written time.Time // the date of that entry by the primary's clocks
}

// observe follows a read that began at begin and has reached the end of the archive. written is the date of end.
func (l *clockLead) observe(begin time.Time, end fsm.ArchiveMoment, written time.Time) {
	isNew := end.At != l.last.At && time.Since(l.lastRead) <= maxArrivalTime
	if isNew && (l.arrived.IsZero() || written.After(l.primaryTime())) {
		l.arrived, l.written = time.Now(), written
	}
	l.last, l.lastRead = end, begin
}

func (l *clockLead) primaryTime() time.Time { return l.written.Add(time.Since(l.arrived)) }

// check returns an error if a promotion at the real time now would count a lead as time that has passed.
func (l *clockLead) check(now time.Time) error {
	lead := now.Sub(l.primaryTime())
	if l.arrived.IsZero() || lead <= maxClockLead {
		return nil
	}
	return fmt.Errorf("the clocks of this site are %v ahead of the dates of the primary's new entries, so its tokens "+
		"and leases would end that much early: correct the clocks of the wrong site", lead.Round(time.Second))
}
