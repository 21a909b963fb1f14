package forest

import (
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// Ref identifies a token in memory; 0 means none. It differs between replicas, and must not be kept
// across changes of the forest, which may reclaim the token.
type Ref uint32

// State is a token's own revocation state. The numbers are on disk: never reuse one.
type State uint8

const (
	// Active tokens were not revoked directly. They may still be dead because of their deadline,
	// path or ancestors.
	Active State = 1
	// Revoking tokens are dead with all descendants, and wait to be reclaimed.
	Revoking State = 2
	// Orphaning tokens are dead, and the children that are still linked to them are orphans.
	Orphaning State = 3
)

// node is the part of a token that every scan reads. It has no pointers; its size is 32 bytes.
type node struct {
	seq        uint64 // creation order, from 1
	deadline   token.Instant
	parent     Ref
	path       uint32
	properties uint32
	accessLen  uint8 // longAccessor if the accessor is in the properties
	state      State
	flags      nodeFlags
}

// detail is the rest of a token. It has no pointers; its size is 112 bytes.
type detail struct {
	hash     token.Hash
	accessor [token.AccessorLength]byte // a longer one is in the properties
	terms    terms
	links    treeLinks
	source   pathLinks
	queue    queueLinks // in the reclaim queue, if not active
	usesLeft uint32
}

type nodeFlags struct {
	limited    bool // created with a number of uses
	ttlOmitted bool // the properties lack the initial TTL; see Forest.ttlOffsets
}

const longAccessor = 0xff

// terms holds the creation time and the values of the last renewal.
type terms struct {
	created, renewed token.Instant
	leaseTTL         time.Duration
}

// treeLinks link a token to its newest child and its siblings. Siblings are linked newest first.
type treeLinks struct{ child, newer, older Ref }

// pathLinks link the tokens of one source path, newest first.
type pathLinks struct{ newer, older Ref }

func (n *node) expired(now token.Instant) bool {
	return n.deadline != 0 && n.deadline <= now
}

// nodeTable stores the tokens and links them into trees. Both arenas see the same sequence of
// allocations, so a token has the same slot in each.
type nodeTable struct {
	arena[node]
	details arena[detail]
}

// frozenNodes is an immutable copy of a nodeTable.
type frozenNodes struct {
	frozenArena[node]
	details frozenArena[detail]
}

func (t *nodeTable) freeze() frozenNodes {
	return frozenNodes{freezeArena(&t.arena), freezeArena(&t.details)}
}

// refs yields all tokens in memory order.
func (t *nodeTable) refs(yield func(Ref) bool) {
	allItems(&t.arena)(func(i uint32) bool { return yield(Ref(i)) })
}

// get returns the node for reading.
func (t *nodeTable) get(r Ref) *node { return itemAt(&t.arena, uint32(r)) }

// mutable returns the node for writing. The pointer is valid until the next freeze.
func (t *nodeTable) mutable(r Ref) *node { return editItem(&t.arena, uint32(r)) }

// detail returns the detail for reading.
func (t *nodeTable) detail(r Ref) *detail { return itemAt(&t.details, uint32(r)) }

// mutableDetail returns the detail for writing. The pointer is valid until the next freeze.
func (t *nodeTable) mutableDetail(r Ref) *detail { return editItem(&t.details, uint32(r)) }

// add occupies a free slot, and returns its zero node and detail for writing.
func (t *nodeTable) add() (Ref, *node, *detail) {
	r := Ref(allocItem(&t.arena))
	return r, t.mutable(r), editItem(&t.details, allocItem(&t.details))
}

// copyFrom stores the fields of rec in a zero node and detail. It sets no links, path or properties.
func (n *node) copyFrom(rec *token.Record, d *detail, seq uint64, state State) {
	n.seq = seq
	n.state = state
	n.deadline = rec.Deadline
	n.flags.limited = rec.NumUses > 0
	n.accessLen = longAccessor
	if len(rec.Accessor) <= len(d.accessor) {
		n.accessLen = uint8(copy(d.accessor[:], rec.Accessor))
	}
	d.hash = rec.Hash
	d.usesLeft = rec.UsesLeft
	d.terms = terms{created: rec.Created, renewed: rec.Renewed, leaseTTL: rec.LeaseTTL}
}

// remove frees the slot of a token that is in no list.
func (t *nodeTable) remove(r Ref) {
	freeItem(&t.arena, uint32(r))
	freeItem(&t.details, uint32(r))
}

// copyTo is the inverse of copyFrom. It also sets the path.
func (n *node) copyTo(rec *token.Record, d *detail, p *path, ttlOffset time.Duration) {
	rec.Hash = d.hash
	rec.Path = p.name
	rec.Created = d.terms.created
	rec.UsesLeft = d.usesLeft
	rec.Deadline = n.deadline
	rec.Renewed = d.terms.renewed
	rec.LeaseTTL = d.terms.leaseTTL
	if n.flags.ttlOmitted {
		rec.TTL = d.terms.leaseTTL + ttlOffset
	}
	if n.accessLen != longAccessor {
		rec.Accessor = token.Accessor(d.accessor[:n.accessLen])
	}
}

// linkChild makes r the newest child of parent.
func (t *nodeTable) linkChild(parent, r Ref) {
	t.mutable(r).parent = parent
	d, p := t.mutableDetail(r), t.mutableDetail(parent)
	d.links.older = p.links.child
	if p.links.child != 0 {
		t.mutableDetail(p.links.child).links.newer = r
	}
	p.links.child = r
}

// detach unlinks r from its parent, if it has one. r keeps its children.
func (t *nodeTable) detach(r Ref) {
	parent, k := t.get(r).parent, t.detail(r).links
	if parent == 0 {
		return
	}
	if k.newer != 0 {
		t.mutableDetail(k.newer).links.older = k.older
	} else {
		t.mutableDetail(parent).links.child = k.older
	}
	if k.older != 0 {
		t.mutableDetail(k.older).links.newer = k.newer
	}
	t.mutable(r).parent = 0
	t.mutableDetail(r).links = treeLinks{child: k.child}
}
