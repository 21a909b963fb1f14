package wire

import "github.com/tokengrove/grove/fsm/token"

// ArchiveMoment is the state after one log entry. Its time has the format of RFC 3339.
type ArchiveMoment struct {
	Timeline uint32 `json:"timeline"`
	Index    uint64 `json:"index"`
	Time     string `json:"time"`
}

// ArchiveStatus is the role of a cluster, and the progress of its leader. Unknown times are empty.
type ArchiveStatus struct {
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

	Primary       string `json:"primary"`
	VerifiedIndex uint64 `json:"verified_index"`
	Demoted       bool   `json:"demoted"`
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
}

// RevokedRoots lists the root tokens that a site has revoked while it does not serve.
type RevokedRoots struct {
	Accessors []token.Accessor `json:"accessors"`
}
