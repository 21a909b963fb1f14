package fsm

import (
	"errors"
	"fmt"
	"maps"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// Bounds of cubbyholes. A write that would exceed one is refused.
const (
	MaxCubbyholeEntries = 1024      // per token
	MaxCubbyholeBytes   = 4 << 20   // keys and sealed values per token
	MaxCubbyholes       = 512 << 20 // all tokens, including the overhead
	// MaxOwnCubbyholes is the part of MaxCubbyholes for entries that tokens write themselves, from
	// cluster version 1 on. The rest is reserved for wrapped responses.
	MaxOwnCubbyholes = MaxCubbyholes / 4 * 3
)

// cubbyholeOverhead is the approximate memory of an entry or owner in addition to keys and values.
const cubbyholeOverhead = 512

// CubbyholeStore holds the private storage of each token, by hash. The storage of a dead token is
// inaccessible, and is dropped when the forest removes the token. The proposer encrypts the values
// with a key derived from the token's ID, which is not in the log, in snapshots or in memory.
type CubbyholeStore struct {
	held storage.PerToken
	// wrapped is the size of the wrapped responses that each token has created, see creatorKey.
	wrapped map[token.Hash]int

	meta   *metadata
	tokens *Tokens
}

func (h *CubbyholeStore) init(m *Machine) {
	*h = CubbyholeStore{wrapped: map[token.Hash]int{}, meta: &m.meta, tokens: &m.tokens}
}

// size returns the approximate memory of all cubbyholes.
func (h *CubbyholeStore) size() int {
	return h.held.Bytes() + cubbyholeOverhead*(h.held.Entries()+h.held.Len())
}

// Full reports whether MaxCubbyholes is reached.
func (h *CubbyholeStore) Full() bool { return h.size() >= MaxCubbyholes }

// share returns the most that one token may use if all tokens may use most: an eighth of the
// remaining room, so that few tokens cannot exhaust it.
func (h *CubbyholeStore) share(most int) int { return max(0, most-h.size()) / 8 }

// removeToken deletes the cubbyhole of a token.
func (h *CubbyholeStore) removeToken(t token.Hash) {
	if h.held.Len() > 0 {
		h.set(t, storage.Store{})
	}
}

// set replaces the cubbyhole of a token.
func (h *CubbyholeStore) set(t token.Hash, s storage.Store) {
	for _, c := range [...]struct {
		s    storage.Store
		sign int
	}{{h.held.Of(t), -1}, {s, 1}} {
		creator, ok := creatorOf(c.s)
		if !ok {
			continue
		}
		if h.wrapped[creator] += c.sign * sizeOf(c.s); h.wrapped[creator] == 0 {
			delete(h.wrapped, creator)
		}
	}
	h.held = h.held.With(t, s)
}

// sizeOf returns the approximate memory of one cubbyhole.
func sizeOf(s storage.Store) int { return s.Bytes() + cubbyholeOverhead*(s.Len()+1) }

// put writes one entry, unless it would exceed a bound. most bounds all entries of this kind
// together; 0 means no bound, as at cluster version 0.
func (h *CubbyholeStore) put(t token.Hash, path string, e storage.Entry, most int) (r Result, ok bool) {
	if err := storage.CheckKey(path); err != nil {
		return refuseFor(Invalid, err), false
	}
	s := h.held.Of(t)
	after := h.held.With(t, s.Put(path, e))
	switch kept := after.Of(t); {
	case kept.Len() > MaxCubbyholeEntries && kept.Len() > s.Len():
		return refuse(Invalid, refusal.CubbyholeTooManyEntries, MaxCubbyholeEntries), false
	case kept.Bytes() > MaxCubbyholeBytes && kept.Bytes() > s.Bytes():
		return refuse(Invalid, refusal.CubbyholeTooLarge, MaxCubbyholeBytes, kept.Bytes()), false
	case h.Full() && (kept.Bytes() > s.Bytes() || kept.Len() > s.Len()):
		return refuse(Unavailable, refusal.CubbyholesFull, MaxCubbyholes>>20), false
	case most > 0 && kept.Bytes() > h.share(most) && kept.Bytes() > s.Bytes():
		return refuse(Unavailable, refusal.CubbyholeOverShare, h.size()>>20), false
	}
	h.set(t, after.Of(t))
	return Result{}, true
}

// Get returns the encrypted cubbyhole of a token, false if the token is not alive. The Store
// may be read without the machine's lock.
func (h *CubbyholeStore) Get(t token.Hash, now token.Instant) (storage.Store, bool) {
	if _, alive := h.tokens.lookup(t, now); !alive {
		return storage.Store{}, false
	}
	return h.held.Of(t).Delete(creatorKey), true
}

// Usage returns the number of tokens with a cubbyhole and the approximate memory of all
// cubbyholes.
func (h *CubbyholeStore) Usage() (tokens, bytes int) {
	return h.held.Len(), h.size()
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
	return (m.cubbyholes.held.Of(c.Caller.Token).Find(c.Path).Version != 0) != c.Replaces
}

// growth gives cubbyholes no reserve, because every token has one.
func (c *WriteCubbyhole) growth(m *Machine) growth {
	if old := m.cubbyholes.held.Of(c.Caller.Token).Find(c.Path); old.Version != 0 && len(c.Value) <= len(old.Value) {
		return noGrowth
	}
	return ordinaryGrowth
}

func (c *WriteCubbyhole) apply(m *Machine, x *applyContext) Result {
	if x.caller == 0 {
		return refuse(Invalid, refusal.CubbyholeWithoutCaller)
	}
	r, _ := m.cubbyholes.put(c.Caller.Token, c.Path, storage.Entry{Value: c.Value, Version: x.index}, m.meta.boundFromVersion(1, MaxOwnCubbyholes))
	return r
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
	m.cubbyholes.set(c.Caller.Token, m.cubbyholes.held.Of(c.Caller.Token).Delete(c.Path))
	return Result{}
}

// check verifies that every cubbyhole belongs to a token and is within its bounds.
func (h *CubbyholeStore) check(*Machine) error {
	var wrong error
	entries, bytes, wrapped := 0, 0, map[token.Hash]int{}
	h.held.Walk(func(t token.Hash, s storage.Store) bool {
		entries, bytes = entries+s.Len(), bytes+s.Bytes()
		if creator, ok := creatorOf(s); ok {
			wrapped[creator] += sizeOf(s)
		}
		if err := checkStore(s, h.meta); err != nil {
			wrong = errors.Join(wrong, fmt.Errorf("cubbyhole of %s: %w", t, err))
		}
		switch {
		case h.tokens.forest.Find(t) == 0:
			wrong = errors.Join(wrong, fmt.Errorf("a cubbyhole of token %s, which is gone", t))
		case s.Len() == 0 || s.Len() > MaxCubbyholeEntries || s.Bytes() > MaxCubbyholeBytes:
			wrong = errors.Join(wrong, fmt.Errorf("the cubbyhole of %s has %d entries of %d bytes", t, s.Len(), s.Bytes()))
		}
		return wrong == nil
	})
	if wrong == nil && !maps.Equal(wrapped, h.wrapped) {
		wrong = fmt.Errorf("wrapped responses of %d creators, counted those of %d", len(wrapped), len(h.wrapped))
	}
	if held := h.held; wrong == nil && (entries != held.Entries() || bytes != held.Bytes()) {
		wrong = fmt.Errorf("cubbyholes have %d entries of %d bytes, counted %d of %d", entries, bytes, held.Entries(), held.Bytes())
	}
	return wrong
}

func (h *CubbyholeStore) memory() []memoryCount {
	return []memoryCount{{"cubbyholes", func() int { return footprint.Text(h.size()) }}}
}

// merge lowers the versions of entries that come from a longer log.
func (h *CubbyholeStore) merge(mg *restoreMerge) {
	if !mg.preview {
		h.held = h.held.CapVersions(h.meta.index)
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
	s := h.held.Of(row.Token)
	if s.Find(row.Path).Version != 0 || row.Version == 0 {
		return fmt.Errorf("entry %q of the cubbyhole of %s, of version %d, after one of version %d", row.Path, row.Token, row.Version, s.Find(row.Path).Version)
	}
	h.set(row.Token, s.Put(row.Path, storage.Entry{Value: row.Value, Version: row.Version}))
	return nil
}

// frozenCubbyholes is an immutable copy of a CubbyholeStore.
type frozenCubbyholes struct {
	held        storage.PerToken
	unversioned bool // the rows omit the versions, which are indexes of one cluster's log
}

func (h *CubbyholeStore) freeze(*Machine) frozenArea { return frozenCubbyholes{held: h.held} }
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
