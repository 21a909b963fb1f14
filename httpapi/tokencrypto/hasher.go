package tokencrypto

import (
	"crypto/sha256"
	"hash"
	"io"
	"sync"

	"github.com/tokengrove/grove/fsm/token"
)

// Hasher computes token.Salt.Hash with pooled HMAC states, because creating a state costs more than
// hashing an ID. It is safe for concurrent use.
type Hasher struct {
	Salt             token.Salt
	pool, digestPool sync.Pool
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
