package wire

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/token"
)

// ArchiveMoment is the state after one log entry. Its time has the format of RFC 3339.
type ArchiveMoment struct {
	Timeline uint32 `json:"timeline"`
	Index    uint64 `json:"index"`
	Time     string `json:"time"`
}

// ArchiveStatus is the role of a cluster, and the progress of its leader. Unknown times are empty.
type ArchiveStatus struct {
	ClusterID string `json:"cluster_id"`
	Enabled   bool   `json:"enabled"`
	Location  string `json:"location"`
	Role      string `json:"role"`
	RoleSince string `json:"role_since"`
	Successor string `json:"successor"`

	Node       string  `json:"node"`
	Timeline   uint32  `json:"timeline"`
	LastIndex  uint64  `json:"last_index"`
	LastTime   string  `json:"last_time"`
	LagSeconds float64 `json:"lag_seconds"`
	LagEntries uint64  `json:"lag_entries"`
	Error      string  `json:"error"`
	LastBase   string  `json:"last_base_time"`
	LastGap    string  `json:"last_gap_time"`

	Primary       string        `json:"primary"`
	VerifiedIndex uint64        `json:"verified_index"`
	Demoted       bool          `json:"demoted"`
	NeedsRotation bool          `json:"needs_rotation"`
	Copies        []StandbyCopy `json:"copies"`
	Lacks         SiteSettings  `json:"lacks"`
}

// StandbyCopy is the copy of the archive on the disk of one node.
type StandbyCopy struct {
	Node       string        `json:"node"`
	Reachable  bool          `json:"reachable"`
	Last       ArchiveMoment `json:"last"`
	LagSeconds float64       `json:"lag_seconds"`
	Error      string        `json:"error"`
}

// String describes the copy for an operator.
func (c StandbyCopy) String() string {
	text := fmt.Sprintf("ends at %s, lag %.1fs", c.Last.Time, c.LagSeconds)
	if !c.Reachable {
		text = "unknown"
	} else if c.Last.Timeline == 0 {
		text = "none yet"
	}
	if c.Error != "" {
		text += ": " + c.Error
	}
	return text
}

// SiteSettings names settings of a primary that a promotion does not bring along.
type SiteSettings struct {
	AuditDevices      []string `json:"audit_devices"`
	SnapshotSchedules []string `json:"snapshot_schedules"`
}

// String lists the settings for an operator. It is empty if there are none.
func (s SiteSettings) String() string {
	var parts []string
	if len(s.AuditDevices) > 0 {
		parts = append(parts, "the audit devices "+strings.Join(s.AuditDevices, ", "))
	}
	if len(s.SnapshotSchedules) > 0 {
		parts = append(parts, "the snapshot schedules "+strings.Join(s.SnapshotSchedules, ", "))
	}
	return strings.Join(parts, " and ")
}

// ArchiveSpan is a stretch of a timeline in which every moment is restorable.
type ArchiveSpan struct {
	ClusterID string        `json:"cluster_id"`
	From      ArchiveMoment `json:"from"`
	To        ArchiveMoment `json:"to"`
}

// ArchiveTimelines lists the spans of an archive, oldest first.
type ArchiveTimelines struct {
	Spans []ArchiveSpan `json:"spans"`
}

// Promotion reports what a standby has taken over.
type Promotion struct {
	Replaced       string        `json:"replaced_cluster_id"`
	Last           ArchiveMoment `json:"last"`
	Complete       bool          `json:"complete"`
	MissingSeconds float64       `json:"missing_seconds"`
	VerifiedIndex  uint64        `json:"verified_index"`
	Tokens         uint64        `json:"tokens"`
	Index          uint64        `json:"index"`
	Lacks          SiteSettings  `json:"lacks"`
}

// RevokedRoots lists the root tokens that a site has revoked while it does not serve.
type RevokedRoots struct {
	Accessors []token.Accessor `json:"accessors"`
}
