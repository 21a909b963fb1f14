package site

import (
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
)

// StandbySite describes what a standby has besides the state in its leader's memory. It travels between nodes as JSON.
type StandbySite struct {
	Copies []StandbyCopy // of all members
	Lacks  SiteSettings
	// NeedsRotation reports that a promotion would refuse the seal key, and that a rotation mends that.
	NeedsRotation bool
}

// StandbyCopy describes the copy of the archive on the disk of one node.
type StandbyCopy struct {
	Node string
	Last ArchiveMoment // zero without a copy
	// Lag is how long ago the copy last had all of the archive. After a restart, it is the age of Last until then.
	Lag   time.Duration
	Error string // of the last attempt to extend it
	// Silent reports that the node has not answered.
	Silent bool
}

// SiteSettings names settings that belong to a site, and that a promotion therefore does not bring along.
type SiteSettings struct{ AuditDevices, SnapshotSchedules []string }

// LackedSettings returns the settings of the primary for which the standby has none of the same name.
func LackedSettings(standby, primary *core.Machine) (lacks SiteSettings) {
	for _, d := range primary.Audit().Devices {
		if _, ok := standby.Audit().Device(d.Path); !ok {
			lacks.AuditDevices = append(lacks.AuditDevices, d.Path)
		}
	}
	for _, s := range Of(primary).Schedules() {
		if _, ok := Of(standby).schedules[s.Name]; !ok {
			lacks.SnapshotSchedules = append(lacks.SnapshotSchedules, s.Name)
		}
	}
	return lacks
}
