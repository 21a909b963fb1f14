package core

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// A rotation replaces only the secret of a token, which is called its key. The token keeps the hash
// of its first key as its name in all areas of the state. It therefore keeps its children, leases,
// uses and locks, and counts against no limit twice. The node that receives a request translates the
// hash of the presented key into that name; see Rotations.Resolve. A rotation begins an
// authorisation epoch, so a command that relies on an outdated translation is stale.

// Rotation holds the keys of a rotated token. It is immutable. The CBOR keys are on disk: never
// reuse one.
type Rotation struct {
	Token    token.Hash `cbor:"1,keyasint"` // Record.Hash
	Key      token.Hash `cbor:"2,keyasint"`
	Previous token.Hash `cbor:"3,keyasint"`
	// PreviousEnd is the end of the overlap, in which both keys work. It is 0 if there is none.
	PreviousEnd token.Instant `cbor:"4,keyasint,omitempty"`
	At          token.Instant `cbor:"5,keyasint"`
	Epoch       uint64        `cbor:"6,keyasint"` // of the last change
	// BySelf reports that the token has rotated itself, so a holder of Previous has received Key.
	BySelf  bool `cbor:"7,keyasint,omitempty"`
	Limited bool `cbor:"8,keyasint,omitempty"` // the token has a number of uses
	// KeptUntil is set when a use-limited token is removed. The rotation stays until then, because
	// repeats of the token's last use must still find their answers and receipts.
	KeptUntil token.Instant `cbor:"9,keyasint,omitempty"`
	// Origin is the first key of a lineage, that is, of a series of rotations by the token itself.
	// If BySelf is set, it is the lineage of Key, and otherwise that of Previous. Origin is zero if
	// that key has not come from a rotation by the token itself.
	Origin token.Hash `cbor:"10,keyasint,omitzero"`
}

// LineageVersion is the cluster version from which a key that has rotated itself can still revoke
// its token after the overlap. From then on, a rotation also adds the entities of its caller to the
// issuers of the token.
const LineageVersion = 7

// OriginAfter returns the Origin of the next rotation if the token rotates itself with key. r is the
// last rotation, and may be nil.
func (r *Rotation) OriginAfter(key token.Hash) token.Hash {
	if r == nil || !r.BySelf || r.Origin.IsZero() {
		return key
	}
	return r.Origin
}

// Overlaps reports whether the previous key works at now. r may be nil.
func (r *Rotation) Overlaps(now token.Instant) bool { return r != nil && now < r.PreviousEnd }

// acceptsPrevious reports whether key is the previous key and still works at now.
func (r *Rotation) acceptsPrevious(key token.Hash, now token.Instant) bool {
	return key == r.Previous && r.Overlaps(now)
}

// rotationBytes is the estimated memory of a Rotation with its entries in the tables.
const rotationBytes = 144 + 3*(footprint.TreeEntry+8+len(token.Hash{}))

// lineageBytes is the estimated memory that the Origin of a Rotation adds.
const lineageBytes = footprint.TreeEntry + 8 + len(token.Lineage{}) + len(token.Hash{})

// Rotations holds the keys of all rotated tokens. A copy is immutable.
type Rotations struct {
	byHash    ordered.Tree[*Rotation] // by Token, Key and Previous
	byLineage ordered.Tree[*Rotation] // those with an Origin
}

// Rotations returns the keys of the rotated tokens.
func (m *Machine) Rotations() Rotations { return m.Tokens.Rotations.Rotations }

// Of returns the rotation that has h as its token or as one of its keys, nil if there is none.
func (t Rotations) Of(h token.Hash) *Rotation { return ordered.At(t.byHash, string(h[:])) }

// OfLineage returns the rotation whose Origin begins a lineage, nil if there is none.
func (t Rotations) OfLineage(l token.Lineage) *Rotation { return ordered.At(t.byLineage, string(l[:])) }

// KeyOrOrigin returns the Origin of the lineage l in place of a key that no longer works, because
// the Origin stands for all ended keys of its lineage. It returns key if key still works, or if no
// rotation has the lineage.
func (t Rotations) KeyOrOrigin(key token.Hash, l token.Lineage, now token.Instant) token.Hash {
	if r := t.OfLineage(l); r != nil && key != r.Key && !r.acceptsPrevious(key, now) {
		return r.Origin
	}
	return key
}

// ofOrigin returns the rotation that has key as its Origin, nil if there is none.
func (t Rotations) ofOrigin(key token.Hash) *Rotation {
	if r := t.OfLineage(token.LineageOf(key)); r != nil && r.Origin == key {
		return r
	}
	return nil
}

// Replaced returns the rotation that has replaced key, if the holder of key may still have a working
// key: the overlap is running, or the token has rotated itself. Otherwise it returns nil. An Origin
// as key stands for all keys of its lineage.
func (t Rotations) Replaced(key token.Hash, now token.Instant) *Rotation {
	r := t.Of(key)
	if r == nil || key != r.Previous {
		r = t.ofOrigin(key)
	}
	if r == nil || (!r.BySelf && !r.Overlaps(now)) {
		return nil
	}
	return r
}

// Resolve returns the Record.Hash of the token that a key stands for at now. If the key no longer
// works, it returns a hash that no token has. end is the end of the overlap for a previous key, and
// 0 otherwise.
func (t Rotations) Resolve(key token.Hash, now token.Instant) (h token.Hash, end token.Instant) {
	switch r := t.Of(key); {
	case r == nil:
		return key, 0
	case key == r.Key:
		return r.Token, 0
	case r.acceptsPrevious(key, now):
		return r.Token, r.PreviousEnd
	}
	return HashOfEndedKey(key), 0
}

// HashOfEndedKey returns a hash that no token has.
func HashOfEndedKey(key token.Hash) token.Hash {
	return sha256.Sum256(append([]byte("replaced"), key[:]...))
}

// changedSince reports whether the keys of the token or key h have changed after epoch.
func (t Rotations) changedSince(h token.Hash, epoch uint64) bool {
	r := t.Of(h)
	if r == nil && ordered.Len(t.byLineage) > 0 {
		r = t.ofOrigin(h)
	}
	return r != nil && r.Epoch > epoch
}

// all yields each rotation once, in the order of the tokens' hashes.
func (t Rotations) all(yield func(Rotation) bool) {
	ordered.From(t.byHash, "", func(key string, r *Rotation) bool { return key != string(r.Token[:]) || yield(*r) })
}

// rotationArea is the area of Rotations.
type rotationArea struct {
	Rotations
	kept ordered.Tree[*Rotation] // those with KeptUntil, by keptKey
	meta *Metadata
}

func (a *rotationArea) Init(m *Machine) { a.meta = &m.Meta }

func keptKey(r *Rotation) string {
	return string(append(binary.BigEndian.AppendUint64(nil, uint64(r.KeptUntil)), r.Token[:]...))
}

// Put adds r, or replaces the rotation of its token.
func (a *rotationArea) Put(r Rotation) {
	if old := a.Of(r.Token); old != nil {
		a.drop(old)
	}
	a.byHash = ordered.Put(a.byHash, string(r.Key[:]), &r, 0)
	a.byHash = ordered.Put(a.byHash, string(r.Previous[:]), &r, 0)
	a.byHash = ordered.Put(a.byHash, string(r.Token[:]), &r, rotationBytes)
	if l := token.LineageOf(r.Origin); !r.Origin.IsZero() {
		a.byLineage = ordered.Put(a.byLineage, string(l[:]), &r, lineageBytes)
	}
	if r.KeptUntil != 0 {
		a.kept = ordered.Put(a.kept, keptKey(&r), &r, 0)
	}
}

// LineageTaken reports whether another token has the lineage of r.
func (a *rotationArea) LineageTaken(r *Rotation) bool {
	other := a.OfLineage(token.LineageOf(r.Origin))
	return !r.Origin.IsZero() && other != nil && other.Token != r.Token
}

func (a *rotationArea) drop(r *Rotation) {
	for _, h := range [...]token.Hash{r.Key, r.Previous, r.Token} {
		a.byHash = ordered.Delete(a.byHash, string(h[:]))
	}
	if l := token.LineageOf(r.Origin); !r.Origin.IsZero() {
		a.byLineage = ordered.Delete(a.byLineage, string(l[:]))
	}
	if r.KeptUntil != 0 {
		a.kept = ordered.Delete(a.kept, keptKey(r))
	}
}

func (a *rotationArea) RemoveToken(h token.Hash) {
	switch r := a.Of(h); {
	case r == nil || r.Token != h:
	case r.Limited:
		kept := *r
		kept.KeptUntil = a.meta.At.Add(idempotency.Lifetime)
		a.Put(kept)
	default:
		a.drop(r)
	}
}

func (a *rotationArea) Sweep(*Machine) {
	if ordered.Len(a.kept) == 0 {
		return
	}
	left := sweepStep
	for _, r := range ordered.All(a.kept) {
		left--
		if left < 0 || r.KeptUntil > a.meta.At {
			return
		}
		a.drop(r)
	}
}

// releaseKey makes the hash h available to a new token or key, by dropping the rotation of a dead
// token that has h. It returns false if the rotation with h belongs to a live token.
func (ts *Tokens) releaseKey(h token.Hash) bool {
	r := ts.Rotations.Of(h)
	if r == nil {
		return true
	}
	if r.KeptUntil == 0 && ts.FindLive(Target{Token: r.Token}) != 0 {
		return false
	}
	ts.Rotations.drop(r)
	return true
}

// Check verifies that each rotation belongs to a stored token, and that no other token has its keys.
func (a *rotationArea) Check(m *Machine) error {
	if !m.Meta.Supports(KeyVersion) && ordered.Len(a.byHash) > 0 {
		return fmt.Errorf("rotated tokens at cluster version %d", m.Meta.Version)
	}
	if !m.Meta.Supports(LineageVersion) && ordered.Len(a.byLineage) > 0 {
		return fmt.Errorf("lineages of keys at cluster version %d", m.Meta.Version)
	}
	f := m.Tokens.Forest
	for r := range a.all {
		switch {
		case (f.Find(r.Token) == 0) != (r.KeptUntil != 0):
			return fmt.Errorf("the rotation of token %s is kept until %d, which contradicts the forest",
				r.Token, r.KeptUntil)
		case f.Find(r.Key) != 0 || (r.Previous != r.Token && f.Find(r.Previous) != 0):
			return fmt.Errorf("another token has a key of token %s", r.Token)
		case r.Epoch > m.Rules.Epoch:
			return fmt.Errorf("token %s was rotated at epoch %d, the epoch is %d", r.Token, r.Epoch, m.Rules.Epoch)
		}
	}
	return nil
}

// BelongsTo lets a restore take the keys of the snapshot, which belong to its tokens.
func (*rotationArea) BelongsTo() Side { return Data }
func (*rotationArea) Scoped()         {}

// ChangeOfTokenKey is the kind of the RestoreChange that names tokens by their accessors.
const ChangeOfTokenKey = "token_key"

// CompareKeys adds to c the tokens for which the restored state m undoes a rotation or the early end
// of an overlap. The operator must know them, because the key that works again has often been
// replaced after a leak.
func (m *Machine) CompareKeys(c *RestoreComparison) {
	for present := range FrozenOf[Rotations](c.Present).all {
		rec, alive := m.Lookup(present.Token, c.Now)
		if !alive || present.KeptUntil != 0 {
			continue
		}
		restored := m.Tokens.Rotations.Of(present.Token)
		undoesRotation := restored == nil || restored.Key != present.Key
		if undoesRotation || (restored.Overlaps(c.Now) && !present.Overlaps(c.Now)) {
			c.Changes.Add(ChangeOfTokenKey, RestoreReverts, string(rec.Accessor))
		}
	}
}

func (a *rotationArea) Memory() []MemoryCount {
	return CountedAs("rotated_keys", func() int { return ordered.Weight(a.byHash) + ordered.Weight(a.byLineage) })
}

// RowRotation is the kind of the snapshot rows of rotated tokens.
const RowRotation RowKind = 10

func (a *rotationArea) RowTypes(*Restorer) []RowType {
	return []RowType{NewRowType(RowRotation, "token_rotations", a.restore)}
}

func (a *rotationArea) restore(r Rotation) error {
	repeatsKey := r.Key == r.Token || r.Key == r.Previous
	hashTaken := a.Of(r.Token) != nil || a.Of(r.Key) != nil || a.Of(r.Previous) != nil
	if repeatsKey || hashTaken || a.LineageTaken(&r) {
		return fmt.Errorf("a key of the rotated token %s occurs twice", r.Token)
	}
	a.Put(r)
	return nil
}

func (a *rotationArea) Freeze(*Machine) FrozenArea { return a.Rotations }
func (t Rotations) Portable() FrozenArea           { return t }
func (t Rotations) Rows() []RowSet                 { return []RowSet{RowsFrom(RowRotation, t.all)} }
