package site

import (
	"fmt"
	"time"

	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/token"
)

// The types of this file are declared here because cluster provides them and httpapi shows them, and
// neither imports the other. They travel between nodes as JSON.

// ArchiveMoment is the state after one log entry. The CBOR keys are in the archive.
type ArchiveMoment struct {
	// Timeline counts from 1. Each restore and each promotion begins the next one.
	Timeline uint32        `cbor:"1,keyasint" json:"timeline"`
	Index    uint64        `cbor:"2,keyasint" json:"index"`
	At       token.Instant `cbor:"3,keyasint" json:"at"`
}

// String describes the moment for an operator.
func (m ArchiveMoment) String() string {
	return fmt.Sprintf("%s (timeline %d, index %d)", m.At.Time().UTC().Format(time.RFC3339Nano), m.Timeline, m.Index)
}

// ArchiveSpan is a stretch of a timeline in which every moment is restorable.
type ArchiveSpan struct{ From, To ArchiveMoment }

// ArchiveTimeline is the history of one cluster between two restores. A gap lies between any two spans.
type ArchiveTimeline struct {
	ID         uint32
	ClusterID  string
	StoreEpoch uint64
	Spans      []ArchiveSpan
}

// ArchiveAccess is what an operator supplies to open an archive. The keys are never stored.
type ArchiveAccess struct {
	Location             ArchiveLocation // zero for the configured archive
	SealKeys, UnsealKeys []string
}

// ArchiveStatus is the progress of the leader in writing or following the archive.
type ArchiveStatus struct {
	Node string // that reports it; "" if it does not lead
	// Last is the newest moment in the archive, or the one that a standby has reached. It is zero until
	// the leader knows it.
	Last ArchiveMoment
	// Lag is how long ago the archive last had all of the log, or a standby all of the archive.
	Lag        time.Duration
	LagEntries uint64 // the log entries that the archive lacks
	Error      string // of the last attempt

	// LastBase is the time of the newest base snapshot. LastGap is the end of the newest gap in the
	// timeline, or 0.
	LastBase, LastGap token.Instant

	// The other fields describe a standby.
	Primary  string // ID of the cluster whose log it replays, or that has taken the archive over since
	Verified uint64 // the last index at which its state hash was compared with the primary's
	// Demoted reports that the archive ends with the demotion of the primary. Only a promotion finds out whether
	// that cluster has served since.
	Demoted bool
	// Expected reports that the primary has ArchiveConfig.HasStandby.
	Expected bool
	// Site is nil on a primary, and if the leader runs a release that does not report it.
	Site *StandbySite
}

// PromotionRequest holds the choices of an operator who promotes a standby.
type PromotionRequest struct {
	// Force settles for the state that the standby has if the archive is damaged or unreachable.
	Force bool
}

// Promotion reports what a standby has taken over.
type Promotion struct {
	Primary string        // ID of the replaced cluster
	Last    ArchiveMoment // the end of its log in the archive
	// Complete reports that the primary was demoted, and has confirmed after the claim that it has not served since.
	Complete bool
	// Missing is the time from Last to the claim. Writes that the primary has acknowledged in it are
	// lost. It is zero if Complete is true.
	Missing  time.Duration
	Verified uint64 // see ArchiveStatus
	// Resumed reports that a former primary has kept its own state, which is newer than the archive. Last is then
	// the moment at which it had stopped serving.
	Resumed bool
	Restore restore.RestoreReport
	Lacks   SiteSettings // of the replaced cluster
	// Warnings name the steps that a forced promotion has skipped.
	Warnings []string
}
