package site

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/token"
)

// Succession holds what a promotion has achieved before it installs the state.
type Succession struct {
	Setup    ArchiveSetup
	Claimed  bool // the archive has the claim
	Complete bool // see Promotion
	Unfenced bool // nothing stops the primary yet
	// RealNow is the real time of the promotion. Without it, the result keeps the cluster time of the standby.
	RealNow token.Instant
}

// MergePromoted is restore.Merge for a standby, where m is the state at the end of the archive. It
// takes only the areas of the site from now. The result is the primary of the archive, with the settings
// of its predecessor.
func MergePromoted(m *core.Machine, now *core.Machine, s Succession) restore.RestoreReport {
	u, seal := Of(m), now.Keyring().Last().Seal
	theirs, c := u.archive, &u.archive
	u.setUpArchive(s.Setup, seal) // so that the merge links none of the keys that this retires
	way := core.Way{Promotion: true, Complete: s.Complete, Unfenced: s.Unfenced}
	if now.Meta.Supports(core.TimeEpochVersion) {
		way.RealNow = s.RealNow
	}
	report := restore.Merge(m, now, way)
	u.setUpArchive(s.Setup, seal)
	if theirs.Enabled() {
		c.Retention, c.BaseInterval = theirs.Retention, theirs.BaseInterval
		c.HasStandby, c.StopAfter = theirs.HasStandby, theirs.StopAfter
		c.Drills.Interval, c.Drills.AllObjects = theirs.Drills.Interval, theirs.Drills.AllObjects
	}
	*c = c.Promoted(s.Claimed)
	c.Revision, c.RoleSince = c.Revision+1, m.Meta.At
	return report
}
