package kv

import (
	"cmp"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// The bounds of the history of a secret.
const (
	DefaultMaxVersions = 10
	// MaxVersions bounds the setting of that name, and so the work of deleting one secret.
	MaxVersions = 100_000
)

// MaxDeleteAfter bounds Settings.DeleteAfter, so that a time of deletion cannot overflow.
const MaxDeleteAfter = 100 * 365 * 24 * time.Hour

// Settings apply to a mount or to one secret. The CBOR keys are on disk: never reuse one.
type Settings struct {
	MaxVersions uint32 `cbor:"1,keyasint,omitempty"`
	// DeleteAfter is the time after which a new version is deleted, or 0. A negative value of the
	// mount turns off the values of all its secrets.
	DeleteAfter         time.Duration `cbor:"2,keyasint,omitempty"`
	CASRequired         bool          `cbor:"3,keyasint,omitempty"`
	MetadataCASRequired bool          `cbor:"4,keyasint,omitempty"`
}

// SettingsChange holds the settings that a request names. The others are nil.
type SettingsChange struct {
	MaxVersions         *uint32        `cbor:"1,keyasint,omitempty"`
	DeleteAfter         *time.Duration `cbor:"2,keyasint,omitempty"`
	CASRequired         *bool          `cbor:"3,keyasint,omitempty"`
	MetadataCASRequired *bool          `cbor:"4,keyasint,omitempty"`
}

// Changed returns s after c.
func (s Settings) Changed(c SettingsChange) Settings {
	return Settings{
		MaxVersions:         min(*cmp.Or(c.MaxVersions, &s.MaxVersions), MaxVersions),
		DeleteAfter:         min(*cmp.Or(c.DeleteAfter, &s.DeleteAfter), MaxDeleteAfter),
		CASRequired:         *cmp.Or(c.CASRequired, &s.CASRequired),
		MetadataCASRequired: *cmp.Or(c.MetadataCASRequired, &s.MetadataCASRequired),
	}
}

// Effective combines the settings of a secret with those of its mount, as Vault does: the longer
// history, the earlier deletion, and every requirement of either.
func (s Settings) Effective(mount Settings) Settings {
	s.MaxVersions = cmp.Or(max(s.MaxVersions, mount.MaxVersions), DefaultMaxVersions)
	s.CASRequired = s.CASRequired || mount.CASRequired
	s.MetadataCASRequired = s.MetadataCASRequired || mount.MetadataCASRequired
	if s.DeleteAfter == 0 || mount.DeleteAfter != 0 && mount.DeleteAfter < s.DeleteAfter {
		s.DeleteAfter = mount.DeleteAfter
	}
	s.DeleteAfter = max(s.DeleteAfter, 0)
	return s
}

// deletionTime returns the time at which a version that is written at now is deleted, or 0.
func (s Settings) deletionTime(now token.Instant) token.Instant {
	if s.DeleteAfter == 0 {
		return 0
	}
	return now.Add(s.DeleteAfter)
}
