package fsm

import (
	"errors"
	"fmt"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/internal/cubbyhole"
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

	meta   *metadata
	tokens *Tokens
}

func (h *CubbyholeStore) init(m *Machine) {
	*h = CubbyholeStore{table: cubbyhole.NewTable(), meta: &m.meta, tokens: &m.tokens}
}

// Full reports whether MaxCubbyholes is reached.
func (h *CubbyholeStore) Full() bool { return h.table.Full() }

// removeToken deletes the cubbyhole of a token.
func (h *CubbyholeStore) removeToken(t token.Hash) {
	if h.table.Len() > 0 {
		h.table.Set(t, storage.Store{})
	}
}

// Get returns the encrypted cubbyhole of a token, false if the token is not alive. The Store
// may be read without the machine's lock.
func (h *CubbyholeStore) Get(t token.Hash, now token.Instant) (storage.Store, bool) {
	if _, alive := h.tokens.lookup(t, now); !alive {
		return storage.Store{}, false
	}
	return h.table.Visible(t), true
}

// Usage returns the number of tokens with a cubbyhole and the approximate memory of all
// cubbyholes.
func (h *CubbyholeStore) Usage() (tokens, bytes int) {
	return h.table.Len(), h.table.Size()
}

// WriteCubbyhole writes an entry to the caller's cubbyhole. The value is encrypted.
type WriteCubbyhole struct {
	Caller Caller `cbor:"1,keyasint"`
	Path   string `cbor:"2,keyasint"`
	Value  []byte `cbor:"3,keyasint"`
	// Replaces reports that the proposer saw an existing entry: updating needs another capability
	// than creating.
	Replaces bool `cbor:"4,keyasint,omitempty"`
}

func (*WriteCubbyhole) Kind() Kind       { return KindWriteCubbyhole }
func (c *WriteCubbyhole) caller() Caller { return c.Caller }
func (*WriteCubbyhole) traits() traits   { return traits{needsStoredCaller: true} }

// conflicts reports whether the proposer authorised the wrong capability, create or update.
func (c *WriteCubbyhole) conflicts(m *Machine) bool {
	return (m.cubbyholes.table.Of(c.Caller.Token).Find(c.Path).Version != 0) != c.Replaces
}

// growth gives cubbyholes no reserve, because every token has one.
func (c *WriteCubbyhole) growth(m *Machine) growth {
	if old := m.cubbyholes.table.Of(c.Caller.Token).Find(c.Path); old.Version != 0 && len(c.Value) <= len(old.Value) {
		return noGrowth
	}
	return ordinaryGrowth
}

func (c *WriteCubbyhole) apply(m *Machine, x *applyContext) Result {
	if x.caller == 0 {
		return refuse(Invalid, refusal.CubbyholeWithoutCaller)
	}
	e := storage.Entry{Value: c.Value, Version: x.index}
	return cubbyholeResult(m.cubbyholes.table.Put(c.Caller.Token, c.Path, e, m.meta.fairBound(MaxOwnCubbyholes)))
}

// cubbyholeResult returns the result of a write to a cubbyhole.
func cubbyholeResult(err error) Result {
	if cubbyhole.LacksRoom(err) {
		return refuseFor(Unavailable, err)
	}
	return refuseInvalid(err)
}

// DeleteCubbyhole deletes an entry of the caller's cubbyhole. A missing entry is no error.
type DeleteCubbyhole struct {
	Caller Caller `cbor:"1,keyasint"`
	Path   string `cbor:"2,keyasint"`
}

func (*DeleteCubbyhole) Kind() Kind       { return KindDeleteCubbyhole }
func (c *DeleteCubbyhole) caller() Caller { return c.Caller }
func (*DeleteCubbyhole) traits() traits   { return traits{needsStoredCaller: true} }

func (c *DeleteCubbyhole) apply(m *Machine, _ *applyContext) Result {
	m.cubbyholes.table.Set(c.Caller.Token, m.cubbyholes.table.Of(c.Caller.Token).Delete(c.Path))
	return Result{}
}

// check verifies that every cubbyhole belongs to a token and is within its bounds.
func (h *CubbyholeStore) check(*Machine) error {
	return h.table.Check(func(t token.Hash, s storage.Store) error {
		if h.tokens.forest.Find(t) == 0 {
			return errors.New("the token is gone")
		}
		return checkStore(s, h.meta)
	})
}

func (h *CubbyholeStore) memory() []memoryCount {
	return []memoryCount{{"cubbyholes", func() int { return footprint.Text(h.table.Size()) }}}
}

// merge lowers the versions of entries that come from a longer log.
func (h *CubbyholeStore) merge(mg *restoreMerge) {
	if !mg.preview {
		h.table.CapVersions(h.meta.index)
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
const RowCubbyhole RowKind = 80

func (h *CubbyholeStore) rowTypes(*Restorer) []rowType {
	return []rowType{{RowCubbyhole, "cubbyhole_entries", decoding(h.restore)}}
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

func (h *CubbyholeStore) freeze(*Machine) frozenArea { return frozenCubbyholes{held: h.table.Freeze()} }
func (f frozenCubbyholes) portable() frozenArea      { return frozenCubbyholes{f.held, true} }
func (f frozenCubbyholes) rows() []rowSet            { return []rowSet{rowsFrom(RowCubbyhole, f.entries)} }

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
