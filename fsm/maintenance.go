package fsm

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// Maintenance holds the schedules of automatic snapshots and the origin of a restored state.
type Maintenance struct {
	lastRestore LastRestore
	schedules   map[string]Schedule
	lastBackup  token.Instant // see RowLastBackup

	// The other fields are not part of the state. They inform the replica about the last entry.
	checkpoint   uint64    // index of the last Checkpoint
	majorityHash StateHash // from the last ConfirmCheckpoint
}

func newMaintenance() Maintenance { return Maintenance{schedules: map[string]Schedule{}} }

func (u *Maintenance) check() error {
	if len(u.schedules) > maxSchedules {
		return fmt.Errorf("%d configurations of automatic snapshots, at most %d", len(u.schedules), maxSchedules)
	}
	for _, name := range slices.Sorted(maps.Keys(u.schedules)) {
		s := u.schedules[name]
		if s.Name != name {
			return fmt.Errorf("automatic snapshots %q are stored as %q", s.Name, name)
		}
		if err := s.check(); err != nil {
			return fmt.Errorf("automatic snapshots %q: %w", name, err)
		}
	}
	return nil
}

// Schedule configures automatic snapshots and records their results.
type Schedule struct {
	Name       string        `cbor:"1,keyasint"`
	Interval   time.Duration `cbor:"2,keyasint"`
	Retain     uint32        `cbor:"3,keyasint"`
	PathPrefix string        `cbor:"4,keyasint"`
	FilePrefix string        `cbor:"5,keyasint"`
	MaxSpace   uint64        `cbor:"6,keyasint,omitempty"` // in bytes; 0: unlimited
	Last       SnapshotRun   `cbor:"7,keyasint,omitzero"`  // latest attempt
	Good       SnapshotRun   `cbor:"8,keyasint,omitzero"`  // latest success
	Failures   uint64        `cbor:"9,keyasint,omitempty"` // consecutive
}

// SnapshotRun is the result of one automatic snapshot.
type SnapshotRun struct {
	Start token.Instant `cbor:"1,keyasint"`
	End   token.Instant `cbor:"2,keyasint"`
	Index uint64        `cbor:"3,keyasint,omitempty"`
	File  string        `cbor:"4,keyasint,omitempty"`
	Node  string        `cbor:"5,keyasint,omitempty"`
	Error string        `cbor:"6,keyasint,omitempty"` // "" after a success
}

const (
	// maxSchedules is the largest number of schedules.
	maxSchedules = 64
	// maxScheduleText is the largest length of each text of a schedule, in bytes.
	maxScheduleText = 1024
	// MinSnapshotInterval is the shortest interval of a schedule.
	MinSnapshotInterval = time.Second
	// snapshotRetry is the delay before the first retry of a failed snapshot.
	snapshotRetry = 5 * time.Second
	// MaxRetain is the largest number of files that a schedule keeps.
	MaxRetain = 10_000
)

// Next returns when the next snapshot is due: one interval after the start of the last one. After a
// failure it is due earlier, with a delay that doubles with each further failure.
func (s *Schedule) Next() token.Instant {
	switch {
	case s.Last.Start == 0:
		return 0
	case s.Failures > 0:
		return s.Last.End.Add(min(s.Interval, snapshotRetry<<min(s.Failures-1, 6)))
	}
	return s.Last.Start.Add(s.Interval)
}

// check returns an error if the schedule is invalid.
func (s *Schedule) check() error {
	switch {
	case s.Name == "" || len(s.Name) > maxScheduleText:
		return fmt.Errorf("a configuration of automatic snapshots needs a name of at most %d bytes", maxScheduleText)
	case s.Interval < MinSnapshotInterval:
		return fmt.Errorf("interval %s: %s or more is allowed", s.Interval, MinSnapshotInterval)
	case s.Retain < 1 || s.Retain > MaxRetain:
		return fmt.Errorf("retain %d: 1 to %d is allowed", s.Retain, MaxRetain)
	case s.PathPrefix == "" || len(s.PathPrefix) > maxScheduleText:
		return fmt.Errorf("path_prefix: a folder of at most %d bytes is needed", maxScheduleText)
	case s.FilePrefix == "" || len(s.FilePrefix) > maxScheduleText || strings.ContainsAny(s.FilePrefix, "/\\*?[\x00"):
		return fmt.Errorf("file_prefix %q: a name without slashes, *, ? and [ is needed", s.FilePrefix)
	}
	return nil
}

// PutSchedule writes a schedule of automatic snapshots. The results of earlier snapshots stay.
type PutSchedule struct {
	Caller   Caller   `cbor:"1,keyasint"`
	Schedule Schedule `cbor:"2,keyasint"`
}

func (*PutSchedule) Kind() Kind       { return KindPutSchedule }
func (c *PutSchedule) caller() Caller { return c.Caller }

func (c *PutSchedule) apply(m *Machine, _ *applyContext) Result {
	if err := c.Schedule.check(); err != nil {
		return refuse(Invalid, "%v", err)
	}
	old, known := m.maintenance.schedules[c.Schedule.Name]
	if !known && len(m.maintenance.schedules) >= maxSchedules {
		return refuse(Invalid, "there are %d configurations of automatic snapshots: delete one first", maxSchedules)
	}
	s := c.Schedule
	s.Last, s.Good, s.Failures = old.Last, old.Good, old.Failures
	m.maintenance.schedules[s.Name] = s
	return Result{}
}

// DeleteSchedule deletes a schedule of automatic snapshots, but no files. A missing schedule is no
// error.
type DeleteSchedule struct {
	Caller Caller `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
}

func (*DeleteSchedule) Kind() Kind       { return KindDeleteSchedule }
func (c *DeleteSchedule) caller() Caller { return c.Caller }

func (c *DeleteSchedule) apply(m *Machine, _ *applyContext) Result {
	delete(m.maintenance.schedules, c.Name)
	return Result{}
}

// RecordSnapshot records the result of an automatic snapshot. Without a name, it records a backup
// that an operator has saved; see LastBackupVersion.
type RecordSnapshot struct {
	Name string      `cbor:"1,keyasint"`
	Run  SnapshotRun `cbor:"2,keyasint"`
}

func (*RecordSnapshot) Kind() Kind { return KindRecordSnapshot }

func (c *RecordSnapshot) apply(m *Machine, x *applyContext) Result {
	if c.Name == "" && m.meta.version >= LastBackupVersion {
		m.maintenance.lastBackup = max(m.maintenance.lastBackup, min(c.Run.Start, x.at))
		return Result{}
	}
	s, ok := m.maintenance.schedules[c.Name]
	if !ok {
		return refuse(NotFound, "no automatic snapshots %q", c.Name)
	}
	s.Last = c.Run
	if c.Run.Error == "" {
		s.Good, s.Failures = c.Run, 0
	} else {
		s.Failures++
	}
	m.maintenance.schedules[c.Name] = s
	return Result{}
}

// Schedules returns the schedules of automatic snapshots, sorted by name.
func (u *Maintenance) Schedules() []Schedule { return sortedValues(u.schedules) }

// Schedule returns the schedule with that name.
func (u *Maintenance) Schedule(name string) (Schedule, bool) {
	s, ok := u.schedules[name]
	return s, ok
}

// StateHash is the state hash of most voters at the index of a checkpoint.
type StateHash struct {
	Index uint64            `cbor:"1,keyasint"`
	Hash  [sha256.Size]byte `cbor:"2,keyasint"`
}

// Checkpoint makes every replica compute its state hash at the index of the entry. It does not
// change the state.
type Checkpoint struct{}

func (*Checkpoint) Kind() Kind { return KindCheckpoint }

func (*Checkpoint) apply(m *Machine, x *applyContext) Result {
	m.maintenance.checkpoint = x.index
	return Result{}
}

// ConfirmCheckpoint announces the state hash of most voters at a checkpoint. A replica with another
// hash cannot be trusted. The hash is in the log, so that a replica that was offline learns of it,
// too.
type ConfirmCheckpoint struct {
	Majority StateHash `cbor:"1,keyasint"`
}

func (*ConfirmCheckpoint) Kind() Kind { return KindConfirmCheckpoint }

func (c *ConfirmCheckpoint) apply(m *Machine, x *applyContext) Result {
	if c.Majority.Index == 0 || c.Majority.Index >= x.index {
		return refuse(Invalid, "a verdict about index %d at index %d", c.Majority.Index, x.index)
	}
	m.maintenance.majorityHash = c.Majority
	return Result{}
}

// Checkpoint returns the index of the last Checkpoint that this machine has applied, 0 if there was
// none since the last snapshot.
func (u *Maintenance) Checkpoint() uint64 { return u.checkpoint }

// MajorityHash returns the hash of the last ConfirmCheckpoint that this machine has applied.
func (u *Maintenance) MajorityHash() StateHash { return u.majorityHash }

// LastRestore describes the last restore of a snapshot.
type LastRestore struct {
	// StoreEpoch counts the restores; 0 means none.
	StoreEpoch uint64 `cbor:"1,keyasint"`
	// Restored is the time of the last restore, Snapshot that of the restored snapshot.
	Restored token.Instant `cbor:"2,keyasint"`
	Snapshot token.Instant `cbor:"3,keyasint"`
	// Cluster is the ID of the cluster that the snapshot came from.
	Cluster string `cbor:"4,keyasint"`
}

// LastRestore returns the last restore, zero if there was none.
func (u *Maintenance) LastRestore() LastRestore { return u.lastRestore }

// Restored returns the time of the last restore, 0 if there was none, and whether the snapshot came
// from another cluster.
func (m *Machine) Restored() (at token.Instant, foreign bool) {
	l := &m.maintenance.lastRestore
	return l.Restored, l.Restored != 0 && l.Cluster != m.meta.identity.ClusterID
}

// maintenanceRows are the snapshot rows of a Maintenance.
type maintenanceRows struct {
	lastRestore []LastRestore // at most one
	schedules   []Schedule
	lastBackup  token.Instant
}

func (u *Maintenance) freeze() maintenanceRows {
	r := maintenanceRows{schedules: sortedValues(u.schedules), lastBackup: u.lastBackup}
	if u.lastRestore.StoreEpoch != 0 {
		r.lastRestore = []LastRestore{u.lastRestore}
	}
	return r
}

func (r *maintenanceRows) yield(yield func(RowKind, any) error) error {
	if err := yieldRows(RowLastRestore, r.lastRestore, yield); err != nil {
		return err
	}
	return yieldRows(RowSchedule, r.schedules, yield)
}

func (u *Maintenance) restoreSchedule(s Schedule) error { return insertUnique(u.schedules, s.Name, s) }

// setLastRestore sets the last restore from its only row.
func (u *Maintenance) setLastRestore(l LastRestore) error {
	if u.lastRestore.StoreEpoch != 0 || l.StoreEpoch == 0 {
		return fmt.Errorf("a last restore of store epoch %d after one of %d", l.StoreEpoch, u.lastRestore.StoreEpoch)
	}
	u.lastRestore = l
	return nil
}

// RestoreReport describes the effect of restoring a snapshot.
type RestoreReport struct {
	Cluster string        `json:"cluster_id"` // ID of the cluster that the snapshot came from
	Index   uint64        `json:"index"`      // of the snapshot
	At      token.Instant `json:"at"`         // of the snapshot
	Tokens  uint64        `json:"tokens"`     // live tokens of the snapshot
	// those of them that are not alive in the present state
	Returned uint64 `json:"returned"`
	// live tokens of the present state that are missing in the snapshot
	Lost       uint64 `json:"lost"`
	StoreEpoch uint64 `json:"store_epoch"`
	// of the restored part of the state, see Frozen.Portable
	Hash string `json:"hash"`
	// log index from which on all nodes have the restored state
	Applied uint64 `json:"applied"`
	// Effects is nil if the leader runs a release that does not report them.
	Effects *RestoreEffects `json:"effects,omitempty"`
}

// OriginMismatch returns the reason why the snapshot does not come from the cluster with the
// state now, "" if it does.
func OriginMismatch(snapshot, now *Machine) string {
	switch {
	case !snapshot.Initialized():
		return "it is of a cluster that was never initialized"
	case snapshot.meta.identity.ClusterID != now.meta.identity.ClusterID:
		return "it is of cluster " + snapshot.meta.identity.ClusterID + ", this is cluster " + now.meta.identity.ClusterID
	case snapshot.meta.identity.Salt != now.meta.identity.Salt:
		return "its token hashes were made with another salt: since it was taken, a snapshot of another cluster was restored here"
	}
	return ""
}

// CountUnrevocableLeases returns how many leases of the present state could no longer be revoked if
// the snapshot replaced it: MergeClusterState would drop the keys that encrypt them.
func CountUnrevocableLeases(snapshot, now *Machine) (n int) {
	if OriginMismatch(snapshot, now) == "" || len(snapshot.keys.ring.Keys) == 0 || snapshot.keys.includes(&now.keys) {
		return 0
	}
	now.leases.table.Walk("", "", func(l *lease.Lease) bool {
		if _, known := snapshot.leases.table.Row(l.ID); !known {
			n++
		}
		return true
	})
	return n
}

// MergeClusterState turns m, a restored snapshot, into the next state of the cluster. It only reads
// the present state now. DescribeRestore completes the report.
//
// The snapshot provides the tokens, policies, roles, mounts and their storage, and the salt, without
// which no token would be found. For locks, signing keys and failed logins see keepProtections.
//
// The present state provides everything that identifies and operates the cluster:
//   - the identity, members, trusted authorities and autopilot configuration;
//   - the join tokens, because old ones would be valid again;
//   - the audit devices, because an old list would interrupt the audit log;
//   - the schedules of automatic snapshots, the memory budget and the cluster version;
//   - the sessions with their results, so that no proposal is applied twice.
//
// Index and time never go back, so expired tokens stay dead. The authorisation epoch increases, so
// all earlier decisions are stale. Leases issued since the snapshot are revoked, and batch tokens
// issued since are invalid. Storage entries with a later version, from the log of another cluster,
// get the present index as their version, so that the next write has a newer one.
func (m *Machine) MergeClusterState(now *Machine) RestoreReport {
	same := OriginMismatch(m, now) == ""
	c := m.MergeConfiguration(now)
	m.mounts.capVersions(m.meta.index)
	m.cubbyholes.held = m.cubbyholes.held.CapVersions(m.meta.index)
	m.tokens.mergeUses(&now.tokens, same)
	m.leases.revokeIssuedSince(&now.leases)
	return c
}

// MergeConfiguration is the part of MergeClusterState that decides about access. It is all that
// DescribeRestore needs, and it visits tokens only for locks of descendants. A preview uses it to
// keep the time short for which it reads now.
func (m *Machine) MergeConfiguration(now *Machine) RestoreReport {
	c := RestoreReport{Cluster: m.meta.identity.ClusterID, Index: m.meta.index, At: m.meta.at}
	same := OriginMismatch(m, now) == ""
	from := m.keys.mergeKeyring(&now.keys, same, m.StateVersion())
	m.meta.index, m.meta.at, m.meta.version = now.meta.index, max(m.meta.at, now.meta.at), now.meta.version
	m.rules.epoch = max(m.rules.epoch, now.rules.epoch) + 1
	m.rules.changes = changes{last: map[string]uint64{}, floor: m.rules.epoch}
	m.meta.identity.ClusterID, m.meta.identity.ClusterName = now.meta.identity.ClusterID, now.meta.identity.ClusterName
	m.dedup.sessions, m.membership, m.audit = maps.Clone(now.dedup.sessions), now.membership.clone(&m.meta), now.audit.afterRestore()
	c.StoreEpoch = max(m.maintenance.lastRestore.StoreEpoch, now.maintenance.lastRestore.StoreEpoch) + 1
	m.maintenance = Maintenance{schedules: maps.Clone(now.maintenance.schedules), lastBackup: now.maintenance.lastBackup}
	m.maintenance.lastRestore = LastRestore{StoreEpoch: c.StoreEpoch, Restored: m.meta.at, Snapshot: c.At, Cluster: c.Cluster}
	m.keys.revokedPaths.AddLostRange(revokedpath.LostRange{From: from, To: m.StateVersion(), At: m.meta.at})
	c.Effects = &RestoreEffects{Changes: m.keepProtections(now)}
	m.tokens.coverDescendants()
	m.budget = now.budget
	m.budget.ReserveStart = 0 // the reserves start anew above the restored state
	return c
}

// mergeUses keeps the uses since the snapshot, so that tokens in use do not look idle after a
// restore. Another cluster does not know these uses, and starts its tracking anew.
func (ts *Tokens) mergeUses(now *Tokens, sameCluster bool) {
	if !sameCluster {
		ts.trackedSince = 0
	}
	ts.startTracking()
	for ref := range now.forest.Walk {
		if t := now.forest.Token(ref); t.LastUsed() != 0 {
			if restored := ts.forest.Find(t.Hash()); restored != 0 {
				ts.forest.Token(restored).RecordUse(t.LastUsed())
			}
		}
	}
}

// Portable returns the part of the state that MergeClusterState takes from a snapshot. Its hash is
// the same before and after a restore, also in another cluster, unless the restore keeps locks,
// signing keys, failed logins or leases. Its index is 0, so its storage entries have no versions.
func (f *Frozen) Portable() *Frozen {
	p := *f
	p.forest, p.tokens.trackedSince = f.forest.WithoutUses(), 0
	p.header = HeaderRow{Salt: f.header.Salt, Forest: f.header.Forest}
	p.dedup.sessions, p.membership, p.rules.changes, p.maintenance, p.audit, p.keys = nil, memberRows{}, nil, maintenanceRows{}, auditState{table: &audit.Table{}}, newKeyState()
	p.budget = MemoryBudget{}
	return &p
}
