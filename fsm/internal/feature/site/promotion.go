package site

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
)

// Succession holds what a promotion has achieved before it installs the state.
type Succession struct {
	Setup    ArchiveSetup
	Claimed  bool // the archive has the claim
	Complete bool // see Promotion
}

// MergePromoted is restore.Merge for a standby, where m is the state at the end of the archive. It
// takes only the areas of the site from now. The result is the primary of the archive, with the settings
// of its predecessor.
func MergePromoted(m *core.Machine, now *core.Machine, s Succession) restore.RestoreReport {
	u, seal := Of(m), now.Keyring().Last().Seal
	theirs, c := u.archive, &u.archive
	u.setUpArchive(s.Setup, seal) // so that the merge links none of the keys that this retires
	report := restore.Merge(m, now, core.Way{Promotion: true, Complete: s.Complete})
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
