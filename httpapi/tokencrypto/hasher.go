package tokencrypto

import (
	"crypto/sha256"
	"hash"
	"sync"

	"github.com/tokengrove/grove/fsm/token"
)

// Hasher computes token.Salt.Hash with pooled HMAC states, because creating a state costs more than
// hashing an ID. It is safe for concurrent use.
type Hasher struct {
	Salt             token.Salt
	pool, digestPool sync.Pool
}

// hashState is an HMAC state with room for its input and output, which would otherwise move to the heap.
type hashState struct {
	mac    hash.Hash
	buffer [128]byte
}

// Hash returns the same value as Salt.Hash.
func (k *Hasher) Hash(id token.ID) token.Hash {
	s, _ := k.pool.Get().(*hashState)
	if s == nil {
		s = &hashState{mac: k.Salt.Keyed()}
	}
	s.mac.Write(append(s.buffer[:0], id...))
	h := token.Hash(s.mac.Sum(s.buffer[:0]))
	s.mac.Reset()
	clear(s.buffer[:]) // the pool must keep no token
	k.pool.Put(s)
	return h
}

// HashDigest returns the stored form of an imported key, given its SHA-256. Its HMAC key is derived
// from the salt with a plain hash, so it is not the stored form of any ID.
func (k *Hasher) HashDigest(digest [sha256.Size]byte) token.Hash {
	m, _ := k.digestPool.Get().(hash.Hash)
	if m == nil {
		m = token.Salt(sha256.Sum256(append([]byte("imported key"), k.Salt[:]...))).Keyed()
	}
	m.Write(digest[:])
	h := token.Hash(m.Sum(digest[:0]))
	m.Reset()
	k.digestPool.Put(m)
	return h
}
