package tokencrypto

import (
	"hash"
	"io"
	"sync"

	"github.com/tokengrove/grove/fsm/token"
)

// Hasher computes token.Salt.Hash with pooled HMAC states, because creating a state costs more than
// hashing an ID. It is safe for concurrent use.
type Hasher struct {
	Salt token.Salt
	pool sync.Pool
}

// Hash returns the same value as Salt.Hash.
func (k *Hasher) Hash(id token.ID) token.Hash {
	m, _ := k.pool.Get().(hash.Hash)
	if m == nil {
		m = k.Salt.Keyed()
	}
	io.WriteString(m, string(id))
	var h token.Hash
	m.Sum(h[:0])
	m.Reset()
	k.pool.Put(m)
	return h
}
