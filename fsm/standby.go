package fsm

import "github.com/tokengrove/grove/fsm/internal/feature/site"

type (
	// StandbySite describes what a standby has besides the state in its leader's memory.
	StandbySite = site.StandbySite
	// StandbyCopy describes the copy of the archive on the disk of one node.
	StandbyCopy = site.StandbyCopy
	// SiteSettings names settings that a promotion does not bring along.
	SiteSettings = site.SiteSettings
)

// LackedSettings returns the settings of the primary for which m, a standby, has none of the same name.
func (m *Machine) LackedSettings(primary *Machine) SiteSettings {
	return site.LackedSettings(m.core, primary.core)
}
