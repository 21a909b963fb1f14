package forest

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash/maphash"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// Errors of Insert. Their texts reach replicated results and must not change.
var (
	ErrDuplicateHash     = errors.New("another token has the same hash")
	ErrDuplicateAccessor = errors.New("another token has the same accessor")
	ErrDeadParent        = errors.New("the parent is dead")
	ErrNameless          = errors.New("a token needs a hash and an accessor")
	ErrFull              = errors.New("the forest is full")
)

// maxTokens keeps a Ref within 31 bits. The highest bit of a queueItem marks a path.
const maxTokens = 1<<31 - 2*pageSize

// Forest holds all tokens. New makes an empty one.
type Forest struct {
	nodes             arena[node]
	properties        propertyTable
	paths             pathTable
	byHash            index
	byAccessor        index
	seed              maphash.Seed // of both indexes; see propertyTable.init
	deadlines         deadlines
	queue             queue
	requests          requests
	prefixRevocations []PrefixRevocation // oldest first; never changed in place
	nextSeq           uint64
	onRemove          func(token.Hash) // may be nil
}

// New returns a forest without tokens.
func New() *Forest {
	f := &Forest{nodes: newArena[node](), seed: maphash.MakeSeed(), nextSeq: 1}
	f.properties.init()
	f.paths.init()
	f.byHash = newIndex(func(i uint32) uint64 { return maphash.Bytes(f.seed, f.nodes.at(i).hash[:]) })
	f.byAccessor = newIndex(func(i uint32) uint64 { return f.accessorHash(Ref(i)) })
	f.deadlines.hashOf = func(r Ref) *token.Hash { return &f.node(r).hash }
	return f
}

// Insert adds a token as the newest child of parent, or as an orphan if parent is 0. It ignores
// rec.Parent. The parent must be alive at rec.Created. A dead token occupies its hash and accessor
// until it is reclaimed. After an error, the forest is unchanged.
func (f *Forest) Insert(rec *token.Record, parent Ref) (Ref, error) {
	if parent != 0 && !f.Alive(parent, rec.Created) {
		return 0, ErrDeadParent
	}
	if err := f.checkInsert(rec); err != nil {
		return 0, err
	}
	f.markDeadPath(rec.Path)
	r := f.addNode(rec, f.nextSeq, Active, f.paths.acquire(rec.Path))
	f.nextSeq++
	if parent != 0 {
		f.linkChild(parent, r)
	}
	return r, nil
}

// checkInsert returns an error if rec cannot be added.
func (f *Forest) checkInsert(rec *token.Record) error {
	switch {
	case rec.Hash.IsZero() || rec.Accessor == "":
		return ErrNameless
	case f.Find(rec.Hash) != 0:
		return ErrDuplicateHash
	case f.FindAccessor(rec.Accessor) != 0:
		return ErrDuplicateAccessor
	case f.nodes.size() >= maxTokens && len(f.nodes.spare) == 0:
		return ErrFull
	}
	return nil
}

// addNode creates a node without a parent and adds it to all indexes.
func (f *Forest) addNode(rec *token.Record, seq uint64, state State, path uint32) Ref {
	r := Ref(f.nodes.alloc())
	n := f.edit(r)
	n.fill(rec, seq, state)
	n.properties = f.properties.acquire(rec)
	f.byHash.add(maphash.Bytes(f.seed, n.hash[:]), uint32(r))
	f.byAccessor.add(f.accessorHash(r), uint32(r))
	f.addToPath(path, r)
	if state == Active {
		f.deadlines.set(r, rec.Deadline)
	}
	return r
}

// remove deletes a token that has no children.
func (f *Forest) remove(r Ref) {
	n := f.edit(r)
	if f.onRemove != nil {
		f.onRemove(n.hash)
	}
	if n.state == Active {
		f.deadlines.remove(r)
	} else {
		f.dequeue(tokenItem(r))
	}
	f.detach(r)
	f.removeFromPath(r)
	f.byHash.remove(maphash.Bytes(f.seed, n.hash[:]), uint32(r))
	f.byAccessor.remove(f.accessorHash(r), uint32(r))
	f.properties.release(n.properties)
	f.nodes.free(uint32(r))
}

// UndoInsert removes a childless token that the same command has inserted. The token does not pass
// through the reclaim queue.
func (f *Forest) UndoInsert(r Ref) { f.remove(r) }

// ReleaseHash gives the dead token r another hash, so that a new token can use the old one before r
// is removed. It reports the old hash to the OnRemove callback.
func (f *Forest) ReleaseHash(r Ref) {
	n := f.edit(r)
	if f.onRemove != nil {
		f.onRemove(n.hash)
	}
	f.byHash.remove(maphash.Bytes(f.seed, n.hash[:]), uint32(r))
	f.deadlines.remove(r)
	n.hash = sha256.Sum256(binary.BigEndian.AppendUint64(append([]byte("dead"), n.hash[:]...), n.seq))
	f.byHash.add(maphash.Bytes(f.seed, n.hash[:]), uint32(r))
	if n.state == Active {
		f.deadlines.set(r, n.terms.deadline)
	}
}

// OnRemove sets a callback that receives the hash of every removed token. The callback must not use
// the forest.
func (f *Forest) OnRemove(gone func(token.Hash)) { f.onRemove = gone }

// reserve grows the indexes for n tokens.
func (f *Forest) reserve(n uint64) {
	f.byHash.reserve(int(n))
	f.byAccessor.reserve(int(n))
}

// Find returns the token with hash h, dead or alive, or 0.
func (f *Forest) Find(h token.Hash) Ref {
	return Ref(f.byHash.find(maphash.Bytes(f.seed, h[:]), func(i uint32) bool { return f.nodes.at(i).hash == h }))
}

// FindAccessor returns the token with accessor a, dead or alive, or 0.
func (f *Forest) FindAccessor(a token.Accessor) Ref {
	return Ref(f.byAccessor.find(maphash.String(f.seed, string(a)), func(i uint32) bool {
		n := f.nodes.at(i)
		if n.accessLen == longAccessor {
			return f.properties.at(n.properties).longAccessor() == string(a)
		}
		return string(n.accessor[:n.accessLen]) == string(a)
	}))
}

func (f *Forest) accessorHash(r Ref) uint64 {
	n := f.node(r)
	if n.accessLen == longAccessor {
		return maphash.String(f.seed, f.properties.at(n.properties).longAccessor())
	}
	return maphash.Bytes(f.seed, n.accessor[:n.accessLen])
}

// Record returns a copy of the token that shares no mutable memory with the forest.
func (f *Forest) Record(r Ref) token.Record {
	n := f.node(r)
	rec := token.Record{Parent: f.Parent(r).hash(f)}
	f.properties.at(n.properties).copyTo(&rec)
	n.copyTo(&rec, f.paths.at(n.source.path))
	return rec
}

// Parent returns the parent of r, 0 for an orphan.
func (f *Forest) Parent(r Ref) Ref {
	p := f.node(r).links.parent
	if p != 0 && f.node(p).state == Orphaning {
		return 0
	}
	return p
}

func (r Ref) hash(f *Forest) token.Hash {
	if r == 0 {
		return token.Hash{}
	}
	return f.node(r).hash
}

// Hash returns the token's hash.
func (f *Forest) Hash(r Ref) token.Hash { return f.node(r).hash }

// Deadline returns the token's own deadline, 0 if it has none.
func (f *Forest) Deadline(r Ref) token.Instant { return f.node(r).terms.deadline }

// Limited reports whether the token was created with a number of uses.
func (f *Forest) Limited(r Ref) bool { return f.node(r).limited }

// UsesLeft returns how many uses a limited token has left.
func (f *Forest) UsesLeft(r Ref) uint32 { return f.node(r).usesLeft }

// HasPolicy reports whether name is one of the token's policies.
func (f *Forest) HasPolicy(r Ref, name string) bool {
	return f.properties.at(f.node(r).properties).hasPolicy(name)
}

// AnyPolicy reports whether one of the token's policies satisfies the predicate.
func (f *Forest) AnyPolicy(r Ref, is func(name string) bool) bool {
	return f.properties.at(f.node(r).properties).anyPolicy(is)
}

// Charge consumes one use of a limited token and returns the remaining uses. The caller must revoke
// a token that has none left.
func (f *Forest) Charge(r Ref) (left uint32) {
	n := f.edit(r)
	if n.usesLeft > 0 {
		n.usesLeft--
	}
	return n.usesLeft
}

// Refund undoes a Charge.
func (f *Forest) Refund(r Ref) { f.edit(r).usesLeft++ }

// Renew sets the deadline of a token, 0 for none. It has no effect on a revoked token.
func (f *Forest) Renew(r Ref, deadline, renewed token.Instant, leaseTTL time.Duration) {
	if f.node(r).state != Active {
		return
	}
	t := &f.edit(r).terms
	t.deadline, t.renewed, t.leaseTTL = deadline, renewed, leaseTTL
	f.deadlines.set(r, deadline)
}

// NextDeadline returns the earliest deadline of all active tokens, 0 if there is none.
func (f *Forest) NextDeadline() token.Instant { return f.deadlines.next() }

// Len returns the number of tokens, including dead ones that are not reclaimed.
func (f *Forest) Len() int { return f.nodes.count }

// Walk yields every token, dead or alive. The order differs between replicas and must not reach a
// result. The forest must not change during the walk.
func (f *Forest) Walk(yield func(Ref) bool) {
	f.nodes.all(func(i uint32) bool { return yield(Ref(i)) })
}
