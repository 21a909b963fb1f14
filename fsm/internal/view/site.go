package view

import (
	"cmp"
	"time"

	"github.com/tokengrove/grove/fsm/internal/feature/members"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/token"
)

// Membership reads the members and the autopilot configuration.
type Membership struct{ of *members.Membership }

// Membership returns the members and the autopilot configuration.
func (v Cluster) Membership() Membership { return Membership{members.Of(v.m)} }

// All returns all announced nodes but those that were cleaned up, sorted by ID.
func (v Membership) All() []members.Member { return v.of.All() }

// Autopilot returns the autopilot configuration.
func (v Membership) Autopilot() members.Autopilot { return v.of.Autopilot() }

// CleanedUp returns the dead nodes that may return, sorted by ID.
func (v Membership) CleanedUp() []members.Member { return v.of.CleanedUp() }

// Get returns the announced addresses of a node.
func (v Membership) Get(id string) (members.Member, bool) { return v.of.Get(id) }

// Maintenance reads the archive and the snapshot schedules.
type Maintenance struct{ of *site.Maintenance }

// Maintenance returns the archive and the snapshot schedules.
func (v Cluster) Maintenance() Maintenance { return Maintenance{site.Of(v.m)} }

// Archive returns the configuration of the archive.
func (v Maintenance) Archive() site.ArchiveConfig { return v.of.Archive() }

// FormerArchiveRetention returns the retention that the archive had when it was last disabled, or 0.
func (v Maintenance) FormerArchiveRetention() time.Duration { return v.of.FormerArchiveRetention() }

// LastBackup returns the start of the last complete backup, on demand or scheduled.
func (v Maintenance) LastBackup() token.Instant { return v.of.LastBackup() }

// LastRetain returns how many snapshots a schedule keeps, or kept until its deletion.
func (v Maintenance) LastRetain(name string) uint32 { return v.of.LastRetain(name) }

// Schedule returns the schedule with that name.
func (v Maintenance) Schedule(name string) (site.Schedule, bool) { return v.of.Schedule(name) }

// Schedules returns the schedules of automatic snapshots, sorted by name.
func (v Maintenance) Schedules() []site.Schedule { return v.of.Schedules() }

// APIAddress returns the API address of the member with the lowest ID that has one, or "".
func (v Scope) APIAddress() (address string) {
	for _, member := range members.Of(v.m).All() {
		address = cmp.Or(address, member.APIAddr)
	}
	return address
}
