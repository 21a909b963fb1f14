package fsm

import (
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/tokengrove/grove/fsm/policy"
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
		return refuse(Invalid, "%v", err), false
	}
	s := h.held.Of(t)
	after := h.held.With(t, s.Put(path, e))
	switch kept := after.Of(t); {
	case kept.Len() > MaxCubbyholeEntries && kept.Len() > s.Len():
		return refuse(Invalid, "a cubbyhole has at most %d entries, and is full", MaxCubbyholeEntries), false
	case kept.Bytes() > MaxCubbyholeBytes && kept.Bytes() > s.Bytes():
		return refuse(Invalid, "a cubbyhole has at most %d bytes, with this entry it would have %d", MaxCubbyholeBytes, kept.Bytes()), false
	case h.Full() && (kept.Bytes() > s.Bytes() || kept.Len() > s.Len()):
		return refuse(Unavailable, "the cubbyholes of all tokens have %d MiB, which is all they may have: delete what is not needed, or try again later", MaxCubbyholes>>20), false
	case most > 0 && kept.Bytes() > h.share(most) && kept.Bytes() > s.Bytes():
		return refuse(Unavailable, "the cubbyholes of all tokens have %d MiB, and little room is left: write less, delete what is not needed, or try again later", h.size()>>20), false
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

// CubbyholeRow is one entry of a token's cubbyhole.
type CubbyholeRow struct {
	Token   token.Hash `cbor:"1,keyasint"`
	Path    string     `cbor:"2,keyasint"`
	Value   []byte     `cbor:"3,keyasint,omitempty"`
	Version uint64     `cbor:"4,keyasint"`
}

// cubbyholeRows yields all entries, sorted by token and path.
func cubbyholeRows(held storage.PerToken, yield func(RowKind, any) error) error {
	var err error
	held.Walk(func(t token.Hash, s storage.Store) bool {
		s.Walk("", func(path string, e storage.Entry) bool {
			err = yield(RowCubbyhole, CubbyholeRow{Token: t, Path: path, Value: e.Value, Version: e.Version})
			return err == nil
		})
		return err == nil
	})
	return err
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

// check verifies that every cubbyhole belongs to a token and is within its bounds.
func (h *CubbyholeStore) check() error {
	var wrong error
	entries, bytes, wrapped := 0, 0, map[token.Hash]int{}
	h.held.Walk(func(t token.Hash, s storage.Store) bool {
		entries, bytes = entries+s.Len(), bytes+s.Bytes()
		if creator, ok := creatorOf(s); ok {
			wrapped[creator] += sizeOf(s)
		}
		if err := checkStore(s, h.meta.index); err != nil {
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

// conflicts reports whether the proposer authorised the wrong capability, create or update.
func (c *WriteCubbyhole) conflicts(m *Machine) bool {
	return (m.cubbyholes.held.Of(c.Caller.Token).Find(c.Path).Version != 0) != c.Replaces
}

func (c *WriteCubbyhole) apply(m *Machine, x *applyContext) Result {
	if x.caller == 0 {
		return refuse(Invalid, "a cubbyhole is that of a token")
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

func (c *DeleteCubbyhole) apply(m *Machine, _ *applyContext) Result {
	m.cubbyholes.set(c.Caller.Token, m.cubbyholes.held.Of(c.Caller.Token).Delete(c.Path))
	return Result{}
}

// MaxWrapTTL is the longest lifetime of a wrapped response.
const MaxWrapTTL = 100 * 365 * 24 * time.Hour

// WrappedResponseKey is the cubbyhole entry of a wrapping token that holds the response.
const WrappedResponseKey = "response"

// creatorKey is the cubbyhole entry of a wrapping token that names the creator: the token whose
// request was answered. Requests cannot write it, because keys of requests do not start with a
// slash.
const creatorKey = "/made-by"

// creatorOf returns the creator of a wrapped response, false if s holds none.
func creatorOf(s storage.Store) (token.Hash, bool) {
	e := s.Find(creatorKey)
	if e.Version == 0 || len(e.Value) != len(token.Hash{}) {
		return token.Hash{}, false
	}
	return token.Hash(e.Value), true
}

// putWrapped stores a wrapped response. All responses that one token has created are bounded
// together, like its cubbyhole. Otherwise a token that never unwraps its responses could use up the
// room of all others.
func (h *CubbyholeStore) putWrapped(t, creator token.Hash, e storage.Entry, most int) Result {
	if made := h.wrapped[creator]; creator != (token.Hash{}) && most > 0 && made > 0 && made+len(e.Value) > h.share(most) {
		return refuse(Unavailable, "the wrapped answers that this token has made take %d KiB, and little more room is left for all tokens: unwrap or revoke some, or try again later", made>>10)
	}
	r, ok := h.put(t, WrappedResponseKey, e, most)
	if ok && creator != (token.Hash{}) {
		h.set(t, h.held.Of(t).Put(creatorKey, storage.Entry{Value: creator[:], Version: e.Version}))
	}
	return r
}

// Wrap is a command whose response is wrapped (Vault's response wrapping). The effect, the wrapping
// token and the response are one step: no secret is created without a response that holds it. The
// inner command keeps its own kind and bytes. It may be a Once or a ByBatch.
//
// The wrapping token is an orphan with one use and the policy policy.Wrapping. Its cubbyhole holds
// the response, encrypted with the token's ID.
type Wrap struct {
	Hash     token.Hash     `cbor:"1,keyasint"`
	Accessor token.Accessor `cbor:"2,keyasint"`
	Path     string         `cbor:"3,keyasint"` // of the wrapped request
	TTL      time.Duration  `cbor:"4,keyasint"`
	Content  []byte         `cbor:"5,keyasint"`
	// 0: the request has no effect, or had it in an earlier entry
	Inner Kind   `cbor:"6,keyasint,omitempty"`
	Body  []byte `cbor:"7,keyasint,omitempty"`
	// Creator is the token whose request is answered, zero if there is none. It is set from cluster
	// version 1 on.
	Creator token.Hash `cbor:"8,keyasint,omitzero"`

	command Command // the decoded Inner and Body
}

func (*Wrap) Kind() Kind { return KindWrap }

// Around sets the inner command.
func (c *Wrap) Around(inner Command) error {
	var err error
	if c.Inner, c.Body, err = EncodeCommand(inner); err != nil {
		return err
	}
	return c.afterDecode()
}

// afterDecode decodes the inner command.
func (c *Wrap) afterDecode() error {
	if c.Inner == 0 && len(c.Body) == 0 {
		return nil
	}
	if c.Inner == KindWrap || c.Inner == KindForRequest {
		return fmt.Errorf("a command of kind %d inside of one of kind %d", c.Inner, KindWrap)
	}
	var err error
	c.command, err = DecodeCommand(c.Inner, c.Body)
	return err
}

// apply creates the wrapping token before it applies the inner command, because creating the token
// can fail. If the inner command is refused, the token is removed again.
func (c *Wrap) apply(m *Machine, x *applyContext) Result {
	if r := c.createToken(m, x); r.Code != 0 {
		return r
	}
	if c.command == nil {
		return Result{}
	}
	r := c.inner(m)
	if r.Code != 0 || r.Stale {
		c.removeToken(m)
	}
	return r
}

// inner applies the inner command. The result is Stale if a policy that the response mentions has
// changed.
func (c *Wrap) inner(m *Machine) Result {
	if m.rules.tokenPoliciesChanged(c.command, callerOf(c.command).Epoch) {
		return Result{Stale: true}
	}
	return m.applyCommand(c.command)
}

// createToken adds the wrapping token and the response, or neither.
func (c *Wrap) createToken(m *Machine, x *applyContext) Result {
	if c.TTL <= 0 || c.TTL > MaxWrapTTL {
		return refuse(Invalid, "an answer is wrapped for more than nothing and at most %s, not %s", MaxWrapTTL, c.TTL)
	}
	create := CreateToken{Token: token.Record{
		Hash: c.Hash, Accessor: c.Accessor, Type: token.Service, Path: c.Path, Policies: []string{policy.Wrapping}, NumUses: 1, TTL: c.TTL, ExplicitMax: c.TTL,
	}}
	if r := create.insert(m, &applyContext{index: x.index, at: x.at}); r.Code != 0 {
		return r
	}
	r := m.cubbyholes.putWrapped(c.Hash, c.Creator, storage.Entry{Value: c.Content, Version: x.index}, m.meta.boundFromVersion(1, MaxCubbyholes))
	if r.Code != 0 {
		c.removeToken(m)
	}
	return r
}

// removeToken removes the wrapping token without a trace in the audit log, because no client has
// received it.
func (c *Wrap) removeToken(m *Machine) {
	if ref := m.tokens.forest.Find(c.Hash); ref != 0 {
		m.tokens.forest.UndoInsert(ref)
		m.meta.events.dropCreation(c.Accessor)
	}
}

// isWrapping reports whether rec is a wrapping token.
func isWrapping(rec *token.Record) bool {
	return len(rec.Policies) == 1 && rec.Policies[0] == policy.Wrapping
}

// Wrapped returns a live wrapping token and its encrypted response. A token with more than one use
// is refused: it could have written a forged response itself.
func (h *CubbyholeStore) Wrapped(t token.Hash, now token.Instant) (rec token.Record, content []byte, ok bool) {
	rec, ok = h.tokens.lookup(t, now)
	if !ok || !isWrapping(&rec) || rec.NumUses != 1 {
		return token.Record{}, nil, false
	}
	e := h.held.Of(t).Find(WrappedResponseKey)
	return rec, e.Value, e.Version != 0
}

// NotWrapping is the error text for a token that holds no wrapped response, or no longer.
const NotWrapping = "wrapping token is not valid or does not exist"

// Unwrap revokes a wrapping token when its response is delivered. The proposer has read the
// response before. If several clients unwrap the same token, only one Unwrap succeeds, and only
// that client receives the response.
type Unwrap struct {
	Caller Caller     `cbor:"1,keyasint,omitzero"`
	Token  token.Hash `cbor:"2,keyasint"`
}

func (*Unwrap) Kind() Kind       { return KindUnwrap }
func (c *Unwrap) caller() Caller { return c.Caller }

// conflicts reports a lock on the wrapping token, which the proposer did not know.
func (c *Unwrap) conflicts(m *Machine) bool {
	if m.meta.version >= 3 && m.tokens.findLive(Target{Token: c.Token}) == 0 {
		return false // the result must be the same before and after a dead token is reclaimed
	}
	return len(m.tokens.Status(c.Token, m.meta.at).Locks) > 0
}

// apply revokes the token. If the wrapping token is the caller, the charge of its only use ends it,
// and its idempotency records stay accessible.
func (c *Unwrap) apply(m *Machine, x *applyContext) Result {
	ref := m.tokens.findLive(Target{Token: c.Token})
	if ref == 0 {
		return refuse(Invalid, NotWrapping)
	}
	if rec := m.tokens.forest.Record(ref); !isWrapping(&rec) {
		return refuse(Invalid, NotWrapping)
	}
	m.cubbyholes.removeToken(c.Token) // the dead token itself may stay until its death is audited
	if ref != x.caller {
		m.tokens.forest.Token(ref).Charge() // recorded as the cause of its death
		m.tokens.endTree(ref, EventTokenUsedUp, "")
	}
	return Result{Count: 1}
}
