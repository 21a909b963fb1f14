package forest

import (
	"crypto/sha256"
	"encoding/binary"
	"hash/maphash"
	"time"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Errors of Insert.
var (
	ErrDuplicateHash     = refusal.New(refusal.DuplicateHash)
	ErrDuplicateAccessor = refusal.New(refusal.DuplicateAccessor)
	ErrDeadParent        = refusal.New(refusal.DeadParent)
	ErrNameless          = refusal.New(refusal.TokenWithoutNames)
	ErrFull              = refusal.New(refusal.TooManyTokens)
)

// maxTokens keeps a Ref within 31 bits. The highest bit of a queueItem marks a path.
const maxTokens = 1<<31 - 2*pageSize

// Forest holds all tokens. New makes an empty one.
type Forest struct {
	nodes      nodeTable
	properties propertyTable
	origins    originTable
	paths      pathTable
	index      tokenIndex
	owners     entityIndex
	lockHints  lockHints
	deadlines  deadlines
	queue      reclaimQueue
	revoked    revokedSets
	lastUses   sparseTable[UnixSeconds]
	// ttlOffsets holds the initial TTL minus the lease TTL, for tokens whose properties omit the
	// initial TTL. A renewal updates only this offset, and never copies shared properties. The
	// memory budget could not refuse such a copy.
	ttlOffsets sparseTable[time.Duration]
	nextSeq    uint64
	onRemove   func(token.Hash) // may be nil

	onBudget func(token.BudgetID, int) // may be nil
	onActive func(Token, int)          // may be nil
	ledger   *namespace.Ledger         // may be nil
}

// New returns a forest without tokens.
func New() *Forest {
	f := &Forest{nodes: nodeTable{newArena[node](), newArena[detail]()}, nextSeq: 1}
	f.properties.init()
	f.origins.texts.init()
	f.paths.init(&f.nodes)
	f.index.init(&f.nodes, &f.properties)
	f.owners.init(f)
	f.queue = reclaimQueue{nodes: &f.nodes, paths: &f.paths}
	f.deadlines.hashOf = func(r Ref) *token.Hash { return &f.nodes.detail(r).hash }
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
	f.queue.revokePathIfCovered(rec.Path)
	r, n, d := f.nodes.add()
	n.copyFrom(rec, d, f.nextSeq, Active)
	f.setProperties(r, rec)
	f.storeOrigin(r, rec.Login.Origin)
	f.index.add(r)
	f.paths.addToken(f.paths.acquire(rec.Path), r)
	f.deadlines.set(r, rec.Deadline)
	f.nextSeq++
	f.countInBudget(r, 1)
	f.countToken(f.ledger, r, 1)
	if parent != 0 {
		f.nodes.linkChild(parent, r)
	}
	if f.MayBeCovered(parent) {
		f.HintLock(nil, []Ref{r})
	}
	f.owners.update(r, firstEntity(rec.Login))
	f.notifyActive(r, 1)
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
	case f.full():
		return ErrFull
	}
	return nil
}

// full reports whether a further token would get a Ref that is too large.
func (f *Forest) full() bool {
	return arenaSize(&f.nodes.arena) >= maxTokens && len(f.nodes.spare) == 0
}

// setProperties interns the properties of rec for r. The caller releases the former properties of
// r.
func (f *Forest) setProperties(r Ref, rec *token.Record) {
	n := f.nodes.mutable(r)
	n.properties, n.flags.ttlOmitted = f.properties.acquire(rec)
	if n.flags.ttlOmitted {
		setSparse(&f.ttlOffsets, r, rec.TTL-rec.LeaseTTL)
	}
}

// replaceProperties is setProperties for a stored token.
func (f *Forest) replaceProperties(r Ref, rec *token.Record) {
	former := f.nodes.get(r).properties
	f.countToken(f.ledger, r, -1)
	f.setProperties(r, rec)
	f.properties.release(former)
	f.countToken(f.ledger, r, 1)
}

// remove deletes a token that has no children.
func (f *Forest) remove(r Ref) {
	f.countToken(f.ledger, r, -1)
	n := f.nodes.mutable(r)
	if f.onRemove != nil {
		f.onRemove(f.nodes.detail(r).hash)
	}
	if n.state == Active {
		f.notifyActive(r, -1)
		f.deadlines.remove(r)
	} else {
		f.queue.remove(tokenItem(r))
	}
	f.nodes.detach(r)
	path := n.path
	wasLastOfPath := f.paths.removeToken(r)
	if wasLastOfPath {
		if f.paths.at(path).dead {
			f.queue.remove(pathItem(path))
		}
		f.paths.release(path)
	}
	f.index.remove(r)
	f.owners.remove(r)
	f.lockHints.remove(r)
	f.revoked.remove(r)
	f.countInBudget(r, -1)
	f.properties.release(n.properties)
	f.storeOrigin(r, "")
	setSparse(&f.lastUses, r, 0)
	setSparse(&f.ttlOffsets, r, 0)
	f.nodes.remove(r)
}

// UndoInsert removes a childless token that the same command has inserted. The token does not pass
// through the reclaim queue.
func (f *Forest) UndoInsert(r Ref) { f.remove(r) }

// ReleaseHash gives the dead token r another hash, so that a new token can use the old hash before
// r is removed. It reports the old hash to the OnRemove callback.
func (f *Forest) ReleaseHash(r Ref) {
	n, d := f.nodes.get(r), f.nodes.mutableDetail(r)
	if f.onRemove != nil {
		f.onRemove(d.hash)
	}
	f.index.byHash.remove(f.index.tokenHash(r), uint32(r))
	f.deadlines.remove(r)
	input := append([]byte("dead"), d.hash[:]...)
	input = binary.BigEndian.AppendUint64(input, n.seq)
	d.hash = sha256.Sum256(input)
	f.index.byHash.add(f.index.tokenHash(r), uint32(r))
	if n.state == Active {
		f.deadlines.set(r, n.deadline)
	}
}

// OnRemove sets a callback that receives the hash of every removed token. The callback must not use
// the forest.
func (f *Forest) OnRemove(callback func(token.Hash)) { f.onRemove = callback }

// Renew sets the deadline of a token, 0 for none. It has no effect on a revoked token.
func (f *Forest) Renew(r Ref, deadline, renewed token.Instant, leaseTTL time.Duration) {
	if f.nodes.get(r).state != Active {
		return
	}
	n, d := f.nodes.mutable(r), f.nodes.mutableDetail(r)
	if n.flags.ttlOmitted {
		initialTTL := sparseAt(f.ttlOffsets.pages, r) + d.terms.leaseTTL
		setSparse(&f.ttlOffsets, r, initialTTL-leaseTTL)
	}
	n.deadline = deadline
	d.terms.renewed, d.terms.leaseTTL = renewed, leaseTTL
	f.deadlines.set(r, deadline)
}

// LastRenewal returns the time of the token's last renewal, 0 if there was none, and its lease TTL.
func (t Token) LastRenewal() (at token.Instant, ttl time.Duration) {
	terms := &t.forest.nodes.detail(t.ref).terms
	return terms.renewed, terms.leaseTTL
}

// NextDeadline returns the earliest deadline of all active tokens, 0 if there is none.
func (f *Forest) NextDeadline() token.Instant { return f.deadlines.next() }

// Len returns the number of tokens, including dead ones that are not reclaimed.
func (f *Forest) Len() int { return f.nodes.count }

// Created returns the number of tokens that were ever inserted, or moved by Attach.
func (f *Forest) Created() uint64 { return f.nextSeq - 1 }

// Walk yields every token, dead or alive. The order differs between replicas and must not affect a
// result. The forest must not change during the walk.
func (f *Forest) Walk(yield func(Ref) bool) { f.nodes.refs(yield) }

// tokenIndex finds tokens by hash and by accessor.
type tokenIndex struct {
	byHash     index
	byAccessor index
	seed       maphash.Seed // random; see propertyTable.init
	nodes      *nodeTable
	properties *propertyTable // for long accessors
}

func (x *tokenIndex) init(nodes *nodeTable, properties *propertyTable) {
	x.nodes, x.properties = nodes, properties
	x.seed = maphash.MakeSeed()
	x.byHash = newIndex(func(i uint32) uint64 { return x.tokenHash(Ref(i)) })
	x.byAccessor = newIndex(func(i uint32) uint64 { return x.accessorHash(Ref(i)) })
}

func (x *tokenIndex) add(r Ref) {
	x.byHash.add(x.tokenHash(r), uint32(r))
	x.byAccessor.add(x.accessorHash(r), uint32(r))
}

func (x *tokenIndex) remove(r Ref) {
	x.byHash.remove(x.tokenHash(r), uint32(r))
	x.byAccessor.remove(x.accessorHash(r), uint32(r))
}

func (x *tokenIndex) tokenHash(r Ref) uint64 { return maphash.Bytes(x.seed, x.nodes.detail(r).hash[:]) }

func (x *tokenIndex) accessorHash(r Ref) uint64 {
	n := x.nodes.get(r)
	if n.accessLen == longAccessor {
		return maphash.String(x.seed, x.properties.at(n.properties).longAccessor())
	}
	return maphash.Bytes(x.seed, x.nodes.detail(r).accessor[:n.accessLen])
}

// sameHash reports whether two tokens have the same hash.
func (x *tokenIndex) sameHash(a, b Ref) bool { return x.nodes.detail(a).hash == x.nodes.detail(b).hash }

// sameAccessor reports whether two tokens have the same accessor.
func (x *tokenIndex) sameAccessor(a, b Ref) bool {
	m, n := x.nodes.get(a), x.nodes.get(b)
	if m.accessLen == longAccessor && n.accessLen == longAccessor {
		return x.properties.at(m.properties).longAccessor() == x.properties.at(n.properties).longAccessor()
	}
	return m.accessLen == n.accessLen && x.nodes.detail(a).accessor == x.nodes.detail(b).accessor
}

// reserve grows the indexes for n tokens.
func (x *tokenIndex) reserve(n uint64) {
	x.byHash.reserve(int(n))
	x.byAccessor.reserve(int(n))
}

// keyHashes are the hashes of a group of tokens in both indexes.
type keyHashes struct{ byHash, byAccessor [prefetchGroup]uint64 }

// prefetchRows computes the hashes of at most prefetchGroup rows, and prepares their insertion.
func (x *tokenIndex) prefetchRows(rows []batchRow, to *keyHashes) {
	for i := range rows {
		to.byHash[i] = maphash.Bytes(x.seed, rows[i].detail.hash[:])
		to.byAccessor[i] = maphash.String(x.seed, string(rows[i].accessor))
	}
	x.byHash.prefetch(to.byHash[:len(rows)])
	x.byAccessor.prefetch(to.byAccessor[:len(rows)])
}

// addUnique is add for a token whose hashes are known. It refuses a duplicate hash or accessor.
func (x *tokenIndex) addUnique(r Ref, byHash, byAccessor uint64) error {
	if x.byHash.find(byHash, func(i uint32) bool { return x.sameHash(Ref(i), r) }) != 0 {
		return ErrDuplicateHash
	}
	if x.byAccessor.find(byAccessor, func(i uint32) bool { return x.sameAccessor(Ref(i), r) }) != 0 {
		return ErrDuplicateAccessor
	}
	x.byHash.add(byHash, uint32(r))
	x.byAccessor.add(byAccessor, uint32(r))
	return nil
}

// Find returns the token with hash h, dead or alive, or 0.
func (f *Forest) Find(h token.Hash) Ref {
	return Ref(f.index.byHash.find(maphash.Bytes(f.index.seed, h[:]), func(i uint32) bool {
		return f.nodes.detail(Ref(i)).hash == h
	}))
}

// FindAccessor returns the token with accessor a, dead or alive, or 0.
func (f *Forest) FindAccessor(a token.Accessor) Ref {
	return Ref(f.index.byAccessor.find(maphash.String(f.index.seed, string(a)), func(i uint32) bool {
		n := itemAt(&f.nodes.arena, i)
		if n.accessLen == longAccessor {
			return f.properties.at(n.properties).longAccessor() == string(a)
		}
		return string(f.nodes.detail(Ref(i)).accessor[:n.accessLen]) == string(a)
	}))
}
