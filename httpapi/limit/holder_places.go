package limit

import (
	"cmp"
	"errors"
	"sync"
)

// Share names the holder for which an authorized request counts.
type Share struct {
	// Tree is the same for a token and for all tokens that its holder makes.
	Tree [16]byte
	// Entity is the same for all logins of one user. It is zero without an entity.
	Entity [16]byte
	// Sudo gives access to the reserves.
	Sudo bool
}

// owner returns the widest group of the share. Another login gets a new tree, but no new owner.
func (s Share) owner() [16]byte { return cmp.Or(s.Entity, s.Tree) }

// The refusals of Places.
var (
	ErrShareFull  = errors.New("the caller has its share of the places")
	ErrPlacesFull = errors.New("all places are taken")
)

// reserveFraction is the size of the reserve for callers with sudo, relative to the other places.
const reserveFraction = 16

// Places counts requests that stay for a long time, such as waits and streams. It never blocks. A
// tree has a fixed maximum, and an owner takes at most half of the places that the others leave free.
type Places struct {
	capacity, perTree int

	mu            sync.Mutex
	taken         int
	trees, owners counts
}

// counts has no zero values.
type counts map[[16]byte]int

func (c counts) add(id [16]byte, n int) {
	if c[id] += n; c[id] == 0 {
		delete(c, id)
	}
}

// NewPlaces returns capacity places, and a reserve beyond them.
func NewPlaces(capacity, perTree int) *Places {
	return &Places{capacity: capacity, perTree: perTree, trees: counts{}, owners: counts{}}
}

// Enter takes n places. If it returns nil, the caller must call Leave with the same arguments.
func (p *Places) Enter(s Share, n int) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	free := p.capacity - p.taken
	if s.Sudo {
		free += p.capacity / reserveFraction
	}
	switch {
	case p.trees[s.Tree]+n > p.perTree:
		return ErrShareFull
	case n > free:
		return ErrPlacesFull
	case p.owners[s.owner()] >= free:
		return ErrShareFull
	}
	p.add(s, n)
	return nil
}

// reenter takes one place whatever the limits are, for a request that has just left it.
func (p *Places) reenter(s Share) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.add(s, 1)
}

// Leave frees n places.
func (p *Places) Leave(s Share, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.add(s, -n)
}

func (p *Places) add(s Share, n int) {
	p.taken += n
	p.trees.add(s.Tree, n)
	p.owners.add(s.owner(), n)
}

// Taken returns the number of places in use.
func (p *Places) Taken() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.taken
}
