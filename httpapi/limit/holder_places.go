package limit

import (
	"cmp"
	"errors"
	"sync"
)

// ClientID names a network, a token, a tree of tokens or an entity.
type ClientID = [16]byte

// Share names the holder for which an authorized request counts.
type Share struct {
	// Tree is the same for a token and for all tokens that its holder makes.
	Tree ClientID
	// Entity is the same for all logins of one user. It is zero without an entity.
	Entity ClientID
	// Sudo gives access to the reserves.
	Sudo bool
}

// Owner returns the widest group of the share. Another login gets a new tree, but no new owner.
func (s Share) Owner() ClientID { return cmp.Or(s.Entity, s.Tree) }

// The refusals of Places.
var (
	ErrShareFull  = errors.New("the caller has its share of the places")
	ErrPlacesFull = errors.New("all places are taken")
)

// reserveFraction is the size of the reserve for callers with sudo, relative to the other places.
const reserveFraction = 16

// Places counts requests that stay for a long time, such as waits and streams. It never blocks. An
// owner takes at most half of the places that the others leave free.
type Places struct {
	capacity int

	mu     sync.Mutex
	taken  int
	owners map[ClientID]int // has no zero values
}

// NewPlaces returns capacity places, and a reserve beyond them.
func NewPlaces(capacity int) *Places { return &Places{capacity: capacity, owners: map[ClientID]int{}} }

// Enter takes n places. If it returns nil, the caller must call Leave with the same arguments.
func (p *Places) Enter(s Share, n int) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	free := p.capacity - p.taken
	if s.Sudo {
		free += p.capacity / reserveFraction
	}
	switch {
	case n > free:
		return ErrPlacesFull
	case p.owners[s.Owner()] >= free:
		return ErrShareFull
	}
	p.taken += n
	p.owners[s.Owner()] += n
	return nil
}

// Leave frees n places.
func (p *Places) Leave(s Share, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.taken -= n
	if p.owners[s.Owner()] -= n; p.owners[s.Owner()] == 0 {
		delete(p.owners, s.Owner())
	}
}

// Taken returns the number of places in use.
func (p *Places) Taken() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.taken
}
