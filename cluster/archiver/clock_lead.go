package archiver

import (
	"context"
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

// timeAhead returns how far the cluster time of this site is ahead of the primary's clocks. Until this leader has seen an
// entry arrive, it is the figure of an earlier one.
func (f *follower) timeAhead(c fsm.ArchiveConfig) time.Duration {
	if f.lead.arrived.IsZero() {
		return c.TimeAhead
	}
	return max(0, f.svc.cfg.Now().Sub(f.lead.primaryTime()))
}

// recordTimeAhead keeps the figure for later leaders, to whom a lost primary sends no entry.
func (f *follower) recordTimeAhead(ctx context.Context, followed fsm.ArchiveConfig) error {
	c := f.svc.config()
	ahead := f.timeAhead(c)
	if (ahead-c.TimeAhead).Abs() <= maxClockLead/2 || versionOf(c) != versionOf(followed) {
		return nil
	}
	var supported bool
	f.svc.cfg.Replica.View(func(own *fsm.Machine) { supported = own.ClusterVersion() >= fsm.TimeEpochVersion })
	if !supported {
		return nil
	}
	c.TimeAhead = ahead
	return f.svc.putConfig(ctx, c, fsm.ArchiveSetup{})
}

// checkClockLead returns an error if a promotion would count a lead of the clocks as time that has passed.
func (f *follower) checkClockLead() error {
	offset := f.svc.cfg.Now().Sub(f.svc.cfg.RealNow())
	lead := f.timeAhead(f.svc.config()) - offset
	if lead <= maxClockLead {
		return nil
	}
	return fmt.Errorf("the clocks of this site are %v ahead of the dates of the primary's new entries, so its tokens "+
		"and leases would end that much early: correct the clocks of the wrong site. If both are right, the primary has "+
		"archived its entries late: write there once more", lead.Round(time.Second))
}
