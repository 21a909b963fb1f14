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

// node is one token. It has no pointers; its size is 144 bytes.
type node struct {
	hash       token.Hash
	accessor   [token.AccessorLength]byte // a longer one is in the properties
	seq        uint64                     // creation order, from 1
	terms      terms
	links      treeLinks
	source     pathLinks
	queue      queueLinks // in the reclaim queue, if not active
	properties uint32
	usesLeft   uint32
	accessLen  uint8 // longAccessor if the accessor is in the properties
	state      State
	flags      nodeFlags
}

type nodeFlags struct {
	limited    bool // created with a number of uses
	ttlOmitted bool // the properties lack the initial TTL, because it equals terms.leaseTTL
}

const longAccessor = 0xff

// terms holds the creation time and the values that a renewal changes.
type terms struct {
	deadline, created, renewed token.Instant
	leaseTTL                   time.Duration
}

// treeLinks are the links of a tree. Siblings are linked newest first.
type treeLinks struct{ parent, child, newer, older Ref }

// pathLinks link the tokens of one source path, newest first.
type pathLinks struct {
	path         uint32
	newer, older Ref
}

func (n *node) expired(now token.Instant) bool {
	return n.terms.deadline != 0 && n.terms.deadline <= now
}

// nodeTable stores the tokens and links them into trees.
type nodeTable struct{ arena[node] }

// refs yields all tokens in memory order.
func (t *nodeTable) refs(yield func(Ref) bool) {
	t.all(func(i uint32) bool { return yield(Ref(i)) })
}

// get returns the node for reading.
func (t *nodeTable) get(r Ref) *node { return t.at(uint32(r)) }

// mutable returns the node for writing. The pointer is valid until the next freeze.
func (t *nodeTable) mutable(r Ref) *node { return t.edit(uint32(r)) }

// fill copies the fields of rec to the node. It sets no links.
func (n *node) fill(rec *token.Record, seq uint64, state State) {
	n.hash = rec.Hash
	n.accessLen = longAccessor
	if len(rec.Accessor) <= len(n.accessor) {
		n.accessLen = uint8(copy(n.accessor[:], rec.Accessor))
	}
	n.seq = seq
	n.terms = terms{deadline: rec.Deadline, created: rec.Created, renewed: rec.Renewed, leaseTTL: rec.LeaseTTL}
	n.flags.limited = rec.NumUses > 0
	n.usesLeft = rec.UsesLeft
	n.state = state
}

// copyTo is the inverse of fill. It also sets the path.
func (n *node) copyTo(rec *token.Record, p *path) {
	rec.Hash = n.hash
	rec.Path = p.name
	rec.Created = n.terms.created
	rec.UsesLeft = n.usesLeft
	rec.Deadline = n.terms.deadline
	rec.Renewed = n.terms.renewed
	rec.LeaseTTL = n.terms.leaseTTL
	if n.flags.ttlOmitted {
		rec.TTL = n.terms.leaseTTL
	}
	if n.accessLen != longAccessor {
		rec.Accessor = token.Accessor(n.accessor[:n.accessLen])
	}
}

// linkChild makes r the newest child of parent.
func (t *nodeTable) linkChild(parent, r Ref) {
	n, p := t.mutable(r), t.mutable(parent)
	n.links.parent = parent
	n.links.older = p.links.child
	if p.links.child != 0 {
		t.mutable(p.links.child).links.newer = r
	}
	p.links.child = r
}

// detach unlinks r from its parent, if it has one. r keeps its children.
func (t *nodeTable) detach(r Ref) {
	k := t.get(r).links
	if k.parent == 0 {
		return
	}
	if k.newer != 0 {
		t.mutable(k.newer).links.older = k.older
	} else {
		t.mutable(k.parent).links.child = k.older
	}
	if k.older != 0 {
		t.mutable(k.older).links.newer = k.newer
	}
	t.mutable(r).links = treeLinks{child: k.child}
}
