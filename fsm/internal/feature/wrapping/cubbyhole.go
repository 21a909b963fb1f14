package wrapping

import (
	"errors"
	"fmt"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/cubbyhole"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// Bounds of cubbyholes. A write that would exceed one is refused.
const (
	MaxCubbyholeEntries = cubbyhole.MaxEntries    // per token
	MaxCubbyholeBytes   = cubbyhole.MaxBytes      // keys and sealed values per token
	MaxCubbyholes       = cubbyhole.MaxTotalBytes // all tokens, including the overhead
	// MaxOwnCubbyholes is the part of MaxCubbyholes for entries that tokens write themselves, from
	// cluster version 1 on. The rest is reserved for wrapped responses.
	MaxOwnCubbyholes = MaxCubbyholes / 4 * 3
)

// CubbyholeStore holds the private storage of each token, by hash. The storage of a dead token is
// inaccessible, and is dropped when the forest removes the token. The proposer encrypts the values
// with a key derived from the token's ID, which is not in the log, in snapshots or in memory.
type CubbyholeStore struct {
	table cubbyhole.Table

	meta   *core.Metadata
	tokens *core.Tokens
}

// Of returns the cubbyholes and wrapped responses.
func Of(m *core.Machine) *CubbyholeStore { return core.AreaOf[*CubbyholeStore](m) }

func (h *CubbyholeStore) Init(m *core.Machine) {
	*h = CubbyholeStore{table: cubbyhole.NewTable(), meta: &m.Meta, tokens: &m.Tokens}
}

// Full reports whether MaxCubbyholes is reached.
func (h *CubbyholeStore) Full() bool { return h.table.Full() }

// RemoveToken deletes the cubbyhole of a token.
func (h *CubbyholeStore) RemoveToken(t token.Hash) {
	if h.table.Len() > 0 {
		h.table.Set(t, storage.Store{})
	}
}

// Get returns the encrypted cubbyhole of a token, false if the token is not alive. The Store
// may be read without the machine's lock.
func (h *CubbyholeStore) Get(t token.Hash, now token.Instant) (storage.Store, bool) {
	if _, alive := h.tokens.Lookup(t, now); !alive {
		return storage.Store{}, false
	}
	return h.table.Visible(t), true
}

// Export returns the keys and values of a token's cubbyhole.
func (h *CubbyholeStore) Export(t token.Hash) (rows []core.StorageRow) {
	h.table.Of(t).Walk("", func(key string, e storage.Entry) bool {
		rows = append(rows, core.StorageRow{Key: key, Value: e.Value})
		return true
	})
	return rows
}

// Import gives a token the cubbyhole that Export has returned.
func (h *CubbyholeStore) Import(t token.Hash, rows []core.StorageRow) {
	for _, row := range rows {
		h.table.Set(t, h.table.Of(t).Put(row.Key, storage.Entry{Value: row.Value, Version: h.meta.Index}))
	}
}

// Usage returns the number of tokens with a cubbyhole and the approximate memory of all
// cubbyholes.
func (h *CubbyholeStore) Usage() (tokens, bytes int) {
	return h.table.Len(), h.table.Size()
}

// WriteCubbyhole writes an entry to the caller's cubbyhole. The value is encrypted.
type WriteCubbyhole struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Path   string      `cbor:"2,keyasint"`
	Value  []byte      `cbor:"3,keyasint"`
	// Replaces reports that the proposer saw an existing entry: updating needs another capability
	// than creating.
	Replaces bool `cbor:"4,keyasint,omitempty"`
}

func (*WriteCubbyhole) Kind() core.Kind                      { return KindWriteCubbyhole }
func (*WriteCubbyhole) Scoped()                              {}
func (*WriteCubbyhole) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *WriteCubbyhole) Sender() core.Caller                { return c.Caller }

func (*WriteCubbyhole) Traits() core.Traits {
	return core.Traits{NeedsStoredCaller: true, Prechecks: true}
}

// Conflicts reports whether the proposer authorised the wrong capability, create or update.
func (c *WriteCubbyhole) Conflicts(m *core.Machine) bool {
	return (Of(m).table.Of(c.Caller.Token).Find(c.Path).Version != 0) != c.Replaces
}

// Growth gives cubbyholes no reserve, because every token has one.
func (c *WriteCubbyhole) Growth(m *core.Machine) core.Growth {
	if old := Of(m).table.Of(c.Caller.Token).Find(c.Path); old.Version != 0 && len(c.Value) <= len(old.Value) {
		return core.NoGrowth
	}
	return core.OrdinaryGrowth
}

func (c *WriteCubbyhole) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if x.Caller == 0 {
		return core.Refuse(core.Invalid, refusal.CubbyholeWithoutCaller)
	}
	e := storage.Entry{Value: c.Value, Version: x.Index}
	total := m.Meta.FairBound(MaxOwnCubbyholes)
	bounds := core.Bound(&m.Meta, cubbyhole.EarlierBounds(total), cubbyhole.PresentBounds(total))
	after, err := Of(m).table.With(c.Caller.Token, c.Path, e, bounds)
	if err == nil && !m.Meta.Prechecking {
		Of(m).table.Set(c.Caller.Token, after)
	}
	return cubbyholeResult(err)
}

// cubbyholeResult returns the result of a write to a cubbyhole.
func cubbyholeResult(err error) core.Result {
	if cubbyhole.LacksRoom(err) {
		return core.RefuseFor(core.Unavailable, err)
	}
	return core.RefuseInvalid(err)
}

// DeleteCubbyhole deletes an entry of the caller's cubbyhole. A missing entry is no error.
type DeleteCubbyhole struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Path   string      `cbor:"2,keyasint"`
}

func (*DeleteCubbyhole) Kind() core.Kind       { return KindDeleteCubbyhole }
func (*DeleteCubbyhole) Scoped()               {}
func (c *DeleteCubbyhole) Sender() core.Caller { return c.Caller }
func (*DeleteCubbyhole) Traits() core.Traits   { return core.Traits{NeedsStoredCaller: true} }

func (c *DeleteCubbyhole) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	Of(m).table.Set(c.Caller.Token, Of(m).table.Of(c.Caller.Token).Delete(c.Path))
	return core.Result{}
}

func (c *DeleteCubbyhole) GoingBack(*core.Machine) core.Outcome {
	return restore.Keep(core.Repeated, func(rw *restore.Part) {
		if Of(rw.Past).table.Of(c.Caller.Token).Find(c.Path).Version == 0 {
			return
		}
		// Only the holder of the token may know the path.
		if rw.Record(restore.LaterDeletion, "a value in the cubbyhole of token "+string(rw.Step.Caller)); !rw.Step.Undone {
			rw.Repeat(c)
		}
	})
}

// Check verifies that every cubbyhole belongs to a token and is within its bounds.
func (h *CubbyholeStore) Check(*core.Machine) error {
	return h.table.Check(func(t token.Hash, s storage.Store) error {
		if h.tokens.Forest.Find(t) == 0 {
			return errors.New("the token is gone")
		}
		return core.CheckStore(s, h.meta)
	})
}

func (h *CubbyholeStore) Memory() []core.MemoryCount {
	return core.CountedAs("cubbyholes", func() int { return footprint.Text(h.table.Size()) })
}

func (h *CubbyholeStore) Account(a *core.Accounting) {
	table := func() ordered.Tree[storage.Store] { return h.table.Freeze().ByHash() }
	core.Follow(a, table, func(hash string, s storage.Store, _ int) (namespace.ID, int) {
		return a.HomeOfToken(token.Hash([]byte(hash))), cubbyhole.SizeOf(s)
	})
}

func (*CubbyholeStore) BelongsTo() core.Side { return core.Data }
func (*CubbyholeStore) Scoped()              {}

// Merge lowers the versions of entries that come from a longer log.
func (h *CubbyholeStore) Merge(mg *core.RestoreMerge) {
	if !mg.Preview {
		h.table.CapVersions(h.meta.Index)
	}
}

// CubbyholeRow is one entry of a token's cubbyhole.
type CubbyholeRow struct {
	Token   token.Hash `cbor:"1,keyasint"`
	Path    string     `cbor:"2,keyasint"`
	Value   []byte     `cbor:"3,keyasint,omitempty"`
	Version uint64     `cbor:"4,keyasint"`
}

// RowCubbyhole is the kind of the snapshot rows of cubbyholes.
const RowCubbyhole core.RowKind = 80

func (h *CubbyholeStore) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{core.NewRowType(RowCubbyhole, "cubbyhole_entries", h.restore)}
}

// restore adds the next entry of a snapshot.
func (h *CubbyholeStore) restore(row CubbyholeRow) error {
	s := h.table.Of(row.Token)
	if s.Find(row.Path).Version != 0 || row.Version == 0 {
		return fmt.Errorf("entry %q of the cubbyhole of %s, of version %d, after one of version %d",
			row.Path, row.Token, row.Version, s.Find(row.Path).Version)
	}
	h.table.Set(row.Token, s.Put(row.Path, storage.Entry{Value: row.Value, Version: row.Version}))
	return nil
}

// frozenCubbyholes is an immutable copy of a CubbyholeStore.
type frozenCubbyholes struct {
	held        storage.PerToken
	unversioned bool // the rows omit the versions, which are indexes of one cluster's log
}

func (h *CubbyholeStore) Freeze(*core.Machine) core.FrozenArea {
	return frozenCubbyholes{held: h.table.Freeze()}
}
func (f frozenCubbyholes) Portable() core.FrozenArea { return frozenCubbyholes{f.held, true} }
func (f frozenCubbyholes) Rows() []core.RowSet {
	return []core.RowSet{core.RowsFrom(RowCubbyhole, f.entries)}
}

// entries yields all entries, sorted by token and path.
func (f frozenCubbyholes) entries(yield func(CubbyholeRow) bool) {
	more := true
	f.held.Walk(func(t token.Hash, s storage.Store) bool {
		s.Walk("", func(path string, e storage.Entry) bool {
			if f.unversioned {
				e.Version = 0
			}
			more = yield(CubbyholeRow{Token: t, Path: path, Value: e.Value, Version: e.Version})
			return more
		})
		return more
	})
}
