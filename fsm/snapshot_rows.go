package fsm

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// RowKind is the kind of a snapshot row. The numbers are on disk: never reuse one.
type RowKind uint8

// The kinds of rows, in their order in a snapshot.
const (
	RowHeader  RowKind = 1
	RowSession RowKind = 2
	RowPolicy  RowKind = 3
	RowRole    RowKind = 4
	RowMount   RowKind = 5
	RowMember  RowKind = 6
	RowChange  RowKind = 7
	RowToken   RowKind = 8
	// Cluster membership.
	RowJoinToken   RowKind = 30
	RowTrust       RowKind = 31
	RowAutopilot   RowKind = 32
	RowIncarnation RowKind = 33
	// Storage and failed logins of mounts.
	RowStorage  RowKind = 50
	RowFailures RowKind = 51

	RowAuditDevice   RowKind = 60
	RowAuditHeader   RowKind = 61
	RowPurgeProgress RowKind = 62
	RowRequest       RowKind = 63 // request that caused a death in the reclaim queue

	RowLastRestore RowKind = 70
	RowSchedule    RowKind = 71
	RowCubbyhole   RowKind = 80

	RowAnswer RowKind = 90

	RowKeyring               RowKind = 100
	RowRevokedPath           RowKind = 101
	RowLostRange             RowKind = 102
	RowLeases                RowKind = 110 // header of the leases
	RowLease                 RowKind = 111
	RowRemovedOwner          RowKind = 112 // removed token with unrevoked leases
	RowLeasePrefixRevocation RowKind = 113
	RowDisabledMount         RowKind = 114 // disabled mount with unrevoked leases

	RowSessionResult        RowKind = 120
	RowPathPrefixRevocation RowKind = 121 // revoked source paths that are not marked yet
	RowRevokedToken         RowKind = 150 // revoked by a filter and not marked yet

	RowUseTracking RowKind = 152 // time from which the uses of tokens are recorded
	RowLock        RowKind = 153

	RowNotice     RowKind = 156
	RowSentExpiry RowKind = 157
	RowReceipt    RowKind = 160

	RowSetting RowKind = 165

	RowMemoryBudget RowKind = 170
)

// HeaderRow is the first row. It holds the identity, time and counters.
type HeaderRow struct {
	Index       uint64        `cbor:"1,keyasint"`
	At          token.Instant `cbor:"2,keyasint"`
	Epoch       uint64        `cbor:"3,keyasint"`
	ClusterID   string        `cbor:"4,keyasint"`
	ClusterName string        `cbor:"5,keyasint"`
	Salt        token.Salt    `cbor:"6,keyasint"`
	Forest      forest.Header `cbor:"7,keyasint"`
	Floor       uint64        `cbor:"8,keyasint,omitempty"` // see changes.floor
	// Version is the cluster version, omitted if 0. It is in the first row, so that a build that is
	// too old reports that instead of an unknown row.
	Version uint32 `cbor:"9,keyasint,omitempty"`
}

// SessionRow is one session. At cluster version 0, Results holds its results, sorted by sequence
// number. From version 1 on, each result is a row of its own, which bounds the size of rows.
type SessionRow struct {
	Session SessionID     `cbor:"1,keyasint"`
	Node    string        `cbor:"2,keyasint"`
	Low     uint64        `cbor:"3,keyasint"`
	Used    token.Instant `cbor:"4,keyasint"`
	Results []ResultRow   `cbor:"5,keyasint,omitempty"`
}

// ResultRow is one result in a SessionRow.
type ResultRow struct {
	Seq    uint64 `cbor:"1,keyasint"`
	Result Result `cbor:"2,keyasint"`
}

// SessionResultRow is one result of a session, from cluster version 1 on.
type SessionResultRow struct {
	Session SessionID `cbor:"1,keyasint"`
	Seq     uint64    `cbor:"2,keyasint"`
	Result  Result    `cbor:"3,keyasint"`
}

// Frozen is an immutable copy of a Machine at one log index. Any goroutine may read it while the
// machine continues.
type Frozen struct {
	header      HeaderRow
	forest      *forest.Frozen
	rules       frozenRules
	mounts      frozenMounts
	cubbyholes  storage.PerToken
	leases      frozenLeases
	tokens      frozenTokens
	dedup       frozenDeduplication
	membership  memberRows
	maintenance maintenanceRows
	keys        keyState
	audit       auditState
	budget      MemoryBudget
}

// Freeze returns an immutable copy. It must run on the machine's writer, and every search, scrape
// and snapshot calls it, so a table that can grow must be shared and not copied. Freeze copies the
// page tables of the forest and of the idempotency records, the results and deaths that are under
// way, and the small tables of the cluster's membership.
func (m *Machine) Freeze() *Frozen {
	f := &Frozen{
		header: HeaderRow{
			Index: m.meta.index, At: m.meta.at, Epoch: m.rules.epoch,
			ClusterID: m.meta.identity.ClusterID, ClusterName: m.meta.identity.ClusterName, Salt: m.meta.identity.Salt,
			Floor: m.rules.changes.floor, Version: m.meta.version,
		},
		rules:       m.rules.freeze(),
		cubbyholes:  m.cubbyholes.held,
		leases:      m.leases.freeze(),
		mounts:      m.mounts.freeze(),
		membership:  m.membership.rows(),
		forest:      m.tokens.forest.Freeze(),
		maintenance: m.maintenance.freeze(),
		audit:       m.audit,
		tokens:      m.tokens.freeze(),
		keys:        m.keys,
		budget:      m.budget,
		dedup:       frozenDeduplication{m.dedup.freezeSessions(), m.dedup.answers.Freeze()},
	}
	f.header.Forest = f.forest.Header()
	return f
}

// Index returns the log index of the copy.
func (f *Frozen) Index() uint64 { return f.header.Index }

// Header returns the first snapshot row.
func (f *Frozen) Header() HeaderRow { return f.header }

// Rows yields every row in canonical order: equal states yield equal rows on every replica. It
// stops at the first error of yield and returns it.
func (f *Frozen) Rows(yield func(RowKind, any) error) error {
	return f.rows(yield, func(t forest.TokenRow) error { return yield(RowToken, t) })
}

// Encoded yields the CBOR body of each row, in the order of Rows. A body is valid until the next
// one.
func (f *Frozen) Encoded(yield func(kind RowKind, body []byte) error) error {
	var body []byte
	var err error
	other := func(kind RowKind, row any) error {
		if body, err = appendRow(body[:0], kind, row); err != nil {
			return err
		}
		return yield(kind, body)
	}
	return f.rows(other, func(t forest.TokenRow) error {
		if body, err = appendTokenRow(body[:0], &t); err != nil {
			return err
		}
		return yield(RowToken, body)
	})
}

// rows passes the rows of tokens to tokens, and all others to yield.
func (f *Frozen) rows(yield func(RowKind, any) error, tokens func(forest.TokenRow) error) error {
	if f.Index() == 0 {
		yield = unversioned(yield)
	}
	if err := yield(RowHeader, f.header); err != nil {
		return err
	}
	if err := f.sessionRows(yield); err != nil {
		return err
	}
	if err := yieldRows(RowPolicy, f.rules.policies.Values(), yield); err != nil {
		return err
	}
	if err := yieldRows(RowRole, f.rules.roles.Values(), yield); err != nil {
		return err
	}
	if err := yieldRows(RowMount, f.mounts.mounts.Values(), yield); err != nil {
		return err
	}
	if err := yieldRows(RowMember, f.membership.members, yield); err != nil {
		return err
	}
	if err := yieldRows(RowChange, f.rules.changes.rows(), yield); err != nil {
		return err
	}
	if err := f.forest.Tokens(tokens); err != nil {
		return err
	}
	if err := yieldRows(RowJoinToken, f.membership.joins, yield); err != nil {
		return err
	}
	if err := yieldRows(RowTrust, f.membership.trust, yield); err != nil {
		return err
	}
	if err := yieldRows(RowAutopilot, f.membership.autopilot, yield); err != nil {
		return err
	}
	if err := yieldRows(RowIncarnation, f.membership.incarnations, yield); err != nil {
		return err
	}
	if err := f.mounts.storageRows(yield); err != nil {
		return err
	}
	if err := yieldRows(RowFailures, f.mounts.failures.Values(), yield); err != nil {
		return err
	}
	if err := f.audit.rows(yield); err != nil {
		return err
	}
	if err := yieldRows(RowRequest, f.forest.Requests(), yield); err != nil {
		return err
	}
	if err := f.maintenance.yield(yield); err != nil {
		return err
	}
	if err := cubbyholeRows(f.cubbyholes, yield); err != nil {
		return err
	}
	if err := f.dedup.answerRows(yield); err != nil {
		return err
	}
	if err := f.keys.rows(yield); err != nil {
		return err
	}
	if err := f.leases.rows(yield); err != nil {
		return err
	}
	if err := f.sessionResults(yield); err != nil {
		return err
	}
	if err := unmarkedRows(f.forest, yield); err != nil {
		return err
	}
	if err := f.tokens.rows(yield); err != nil {
		return err
	}
	if err := f.rules.settingRows(yield); err != nil {
		return err
	}
	if err := f.budget.rows(yield); err != nil {
		return err
	}
	if err := yieldRows(RowRecentRevocation, f.tokens.recent, yield); err != nil {
		return err
	}
	return f.maintenance.lastBackupRow(yield)
}

// unmarkedRows yields the revocations whose paths or tokens are not marked yet.
func unmarkedRows(z *forest.Frozen, yield func(RowKind, any) error) error {
	if err := yieldRows(RowPathPrefixRevocation, z.PrefixRevocations(), yield); err != nil {
		return err
	}
	return yieldRows(RowRevokedToken, slices.Collect(z.RevokedTokens), yield)
}

// unversioned removes the versions of storage entries, which are indexes of one cluster's log.
func unversioned(yield func(RowKind, any) error) func(RowKind, any) error {
	return func(kind RowKind, row any) error {
		switch r := row.(type) {
		case StorageRow:
			r.Version = 0
			row = r
		case CubbyholeRow:
			r.Version = 0
			row = r
		}
		return yield(kind, row)
	}
}

func yieldRows[T any](kind RowKind, rows []T, yield func(RowKind, any) error) error {
	for _, r := range rows {
		if err := yield(kind, r); err != nil {
			return err
		}
	}
	return nil
}

// Restorer builds a Machine from the rows of a snapshot.
type Restorer struct {
	machine *Machine
	forest  *forest.Builder
	last    RowKind
}

// NewRestorer returns an empty Restorer.
func NewRestorer() *Restorer {
	m := New()
	m.tokens.forest = nil
	return &Restorer{machine: m, forest: forest.NewBuilder()}
}

// Add adds the next row, given its kind and CBOR body. Rows must come in the order of Frozen.Rows.
// Unknown kinds and fields are errors.
func (r *Restorer) Add(kind RowKind, body []byte) error {
	if kind == RowToken {
		var row forest.TokenRow
		if err := DecodeTokenRow(string(body), &row); err != nil {
			return err
		}
		return r.AddToken(&row)
	}
	if err := r.checkOrder(kind); err != nil {
		return err
	}
	if err := r.add(kind, body); err != nil {
		return fmt.Errorf("snapshot row of kind %d: %w", kind, err)
	}
	return nil
}

// AddToken adds a decoded row of kind RowToken. It keeps no reference to row.
func (r *Restorer) AddToken(row *forest.TokenRow) error {
	if err := r.checkOrder(RowToken); err != nil {
		return err
	}
	if err := r.forest.Add(*row); err != nil {
		return fmt.Errorf("snapshot row of kind %d: %w", RowToken, err)
	}
	return nil
}

// checkOrder returns an error if a row of that kind may not follow the last one.
func (r *Restorer) checkOrder(kind RowKind) error {
	if kind < r.last || (kind == RowHeader) != (r.last == 0) {
		return fmt.Errorf("snapshot row of kind %d after one of kind %d", kind, r.last)
	}
	r.last = kind
	return nil
}

func (r *Restorer) add(kind RowKind, body []byte) error {
	m := r.machine
	switch kind {
	case RowHeader:
		return decodeRow(body, func(h HeaderRow) error {
			if err := checkClusterVersion(h.Version); err != nil {
				return err
			}
			m.meta.index, m.meta.at, m.meta.version = h.Index, h.At, h.Version
			m.rules.epoch, m.rules.changes.floor = h.Epoch, h.Floor
			m.meta.identity = Identity{ClusterID: h.ClusterID, ClusterName: h.ClusterName, Salt: h.Salt}
			return r.forest.Header(h.Forest)
		})
	case RowSession:
		return decodeRow(body, m.dedup.restoreSession)
	case RowPolicy:
		return decodeRow(body, func(p policy.Policy) error { return putUnique(&m.rules.policies, p.Name, p, policyFootprint) })
	case RowRole:
		return decodeRow(body, func(ro role.Role) error { return putUnique(&m.rules.roles, ro.Name, ro, roleFootprint) })
	case RowMount:
		return decodeRow(body, func(mt mount.Mount) error { return putUnique(&m.mounts.byPath, mt.Path, mt, mountFootprint) })
	case RowMember:
		return decodeRow(body, func(mb Member) error { return insertUnique(m.membership.members, mb.ID, mb) })
	case RowChange:
		return decodeRow(body, m.rules.changes.restore)
	case RowJoinToken:
		return decodeRow(body, func(t JoinToken) error { return insertUnique(m.membership.enrollment.tokens, t.Hash, t) })
	case RowTrust:
		return decodeRow(body, m.membership.enrollment.restoreTrust)
	case RowAutopilot:
		return decodeRow(body, m.membership.restore)
	case RowIncarnation:
		return decodeRow(body, func(b IncarnationRow) error {
			return insertUnique(m.membership.incarnations, b.Node, nodeHistory{b.ID, b.Former})
		})
	case RowStorage:
		return decodeRow(body, m.mounts.restoreStorage)
	case RowFailures:
		return decodeRow(body, m.mounts.lockouts.restore)
	case RowAuditDevice, RowAuditHeader, RowPurgeProgress:
		return m.audit.restore(kind, body)
	case RowRequest:
		return decodeRow(body, r.forest.Request)
	case RowLastRestore:
		return decodeRow(body, m.maintenance.setLastRestore)
	case RowLastBackup:
		return decMode.Unmarshal(body, &m.maintenance.lastBackup)
	case RowSchedule:
		return decodeRow(body, m.maintenance.restoreSchedule)
	case RowCubbyhole:
		return decodeRow(body, m.cubbyholes.restore)
	case RowAnswer:
		return decodeRow(body, m.dedup.answers.Restore)
	case RowKeyring:
		return decodeRow(body, m.keys.restoreRing)
	case RowRevokedPath:
		return decodeRow(body, m.keys.revokedPaths.Restore)
	case RowLostRange:
		return decodeRow(body, m.keys.revokedPaths.RestoreLostRange)
	case RowLeases, RowLease, RowRemovedOwner, RowLeasePrefixRevocation, RowDisabledMount:
		return m.leases.restore(kind, body)
	case RowRevokedToken:
		return decodeRow(body, r.forest.AddRevokedToken)
	case RowPathPrefixRevocation:
		return decodeRow(body, r.forest.AddPrefixRevocation)
	case RowLock:
		return decodeRow(body, m.tokens.locks.restore)
	case RowUseTracking:
		return decMode.Unmarshal(body, &m.tokens.trackedSince)
	case RowReceipt:
		return decodeRow(body, m.tokens.receipts.Restore)
	case RowNotice, RowSentExpiry:
		return m.tokens.notices.restore(kind, body)
	case RowRecentRevocation:
		return decodeRow(body, m.tokens.recent.restore)
	case RowSetting:
		return decodeRow(body, m.rules.putSetting)
	case RowMemoryBudget:
		return decodeRow(body, m.budget.restore)
	case RowSessionResult:
		return decodeRow(body, m.dedup.restoreSessionResult)
	}
	return fmt.Errorf("unknown kind")
}

func decodeRow[T any](body []byte, use func(T) error) error {
	var v T
	if err := decMode.Unmarshal(body, &v); err != nil {
		return err
	}
	return use(v)
}

func insertUnique[K comparable, V any](dst map[K]V, k K, v V) error {
	if _, ok := dst[k]; ok {
		return fmt.Errorf("duplicate key %v", k)
	}
	dst[k] = v
	return nil
}

// putUnique is insertUnique for an ordered map.
func putUnique[V any](dst *ordered.Map[V], key string, v V, size func(V) int) error {
	if _, ok := dst.Get(key); ok {
		return fmt.Errorf("duplicate key %v", key)
	}
	putCounted(dst, key, v, size)
	return nil
}

// Finish returns the restored machine after verifying its invariants.
func (r *Restorer) Finish() (*Machine, error) {
	m, checks, err := r.Link()
	if err != nil {
		return nil, err
	}
	for _, check := range checks {
		if err := check(); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// Link returns the restored machine and the checks of its invariants. The machine must not be used
// before all checks have passed. They only read, and may run concurrently.
func (r *Restorer) Link() (*Machine, []func() error, error) {
	if r.last == 0 {
		return nil, nil, fmt.Errorf("snapshot has no header row")
	}
	f, err := r.forest.Finish()
	if err != nil {
		return nil, nil, fmt.Errorf("restoring the forest: %w", err)
	}
	r.machine.setForest(f)
	r.machine.tokens.coverDescendants()
	if err := r.machine.leases.table.BuildIndexes(); err != nil {
		return nil, nil, fmt.Errorf("restoring leases: %w", err)
	}
	checks := r.machine.Checks()
	for i, check := range checks {
		checks[i] = func() error {
			if err := check(); err != nil {
				return fmt.Errorf("restored state: %w", err)
			}
			return nil
		}
	}
	return r.machine, checks, nil
}

// sortedValues returns the values of a map in the order of its keys.
func sortedValues[V any](src map[string]V) []V {
	vs := make([]V, 0, len(src))
	for _, k := range slices.Sorted(maps.Keys(src)) {
		vs = append(vs, src[k])
	}
	return vs
}
