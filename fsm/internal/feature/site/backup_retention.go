package site

import (
	"slices"
	"time"
)

// formerRetentionVersion is the cluster version from which a retention outlasts its schedule or archive.
const formerRetentionVersion = 9

// maxFormerSchedules is the number of deleted schedules whose retention is remembered.
const maxFormerSchedules = 4 * maxSchedules

// formerRetentions holds the retentions of the disabled archive and of deleted schedules. Their files stay,
// so a default would delete them when the operator sets up the same place again. A copy is immutable.
type formerRetentions struct {
	Archive   time.Duration    `cbor:"1,keyasint,omitempty"`
	Schedules []formerSchedule `cbor:"2,keyasint,omitempty"` // in the order of their deletion
}

// formerSchedule is a deleted schedule.
type formerSchedule struct {
	Name   string `cbor:"1,keyasint"`
	Retain uint32 `cbor:"2,keyasint"`
}

func (f formerRetentions) isZero() bool { return f.Archive == 0 && len(f.Schedules) == 0 }

func (f *formerRetentions) addSchedule(s Schedule) {
	others := slices.DeleteFunc(slices.Clone(f.Schedules), func(o formerSchedule) bool { return o.Name == s.Name })
	f.Schedules = append(others[max(0, len(others)+1-maxFormerSchedules):], formerSchedule{s.Name, s.Retain})
}

// LastRetain returns how many snapshots a schedule keeps, or kept until its deletion. It is 0 for a new name.
func (u *Maintenance) LastRetain(name string) uint32 {
	if s, ok := u.schedules[name]; ok {
		return s.Retain
	}
	for _, s := range u.former.Schedules {
		if s.Name == name {
			return s.Retain
		}
	}
	return 0
}

// FormerArchiveRetention returns the retention that the archive had when it was last disabled, or 0.
func (u *Maintenance) FormerArchiveRetention() time.Duration { return u.former.Archive }
