package load

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

const (
	// treesPerClient is the number of concurrent trees for each client.
	treesPerClient = 2
	// treeTokens and treeRequests limit a tree, so that the search for a valid order of its
	// operations ends in time.
	treeTokens   = 16
	treeRequests = 60
	// keptRevokedTrees is the number of revoked trees that are kept for further requests.
	keptRevokedTrees = 32
	// paths is the number of source paths that the trees share. From time to time a whole path is
	// revoked.
	paths = 16
)

// poolToken is a token that the servers have acknowledged.
type poolToken struct {
	replayable bool // the servers remember the Idempotency-Key of its creation
	number     history.Token
	id         string // the secret
	accessor   string
	lastCheck  atomic.Uint64 // ID of the last request that a gateway has checked; 0 for none
	tree       *tree
	parent     *poolToken // nil for the root of the tree
	uses       int32      // num_uses
	revoked    bool       // a revocation was sent; guarded by tokenPool.mu
}

// tree is a token without a parent in the run, with its descendants.
type tree struct {
	tokens   []*poolToken
	path     string        // source path of its root
	requests int           // number of requests so far
	lifetime int           // the tree is revoked after this number of requests
	ttl      time.Duration // of its tokens, if it is short; 0: they outlast the run
	revoked  bool          // a client revokes the tree
	private  bool          // only its creator uses the tree
}

// tokenPool holds the trees that all clients share.
type tokenPool struct {
	mu           sync.Mutex
	active       []*tree
	revokedTrees []*tree // ring buffer
	nextRevoked  int
	lastNumber   history.Token
	all          []*poolToken
}

func newTokenPool(clients int) *tokenPool {
	return &tokenPool{active: make([]*tree, treesPerClient*clients), revokedTrees: make([]*tree, keptRevokedTrees)}
}

// number returns the number for a new token.
func (g *tokenPool) number() history.Token {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lastNumber++
	return g.lastNumber
}

// add adds a new token to its tree. A new tree takes a free slot, if there is one.
func (g *tokenPool) add(s *poolToken) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.all = append(g.all, s)
	s.tree.tokens = append(s.tree.tokens, s)
	if s.parent != nil {
		s.revoked = s.parent.revoked
		return
	}
	for i, t := range g.active {
		if t == nil && !s.tree.private {
			g.active[i] = s.tree
			return
		}
	}
}

// next returns a random token for the next request, or nil for a free slot. If the lifetime of a
// tree has ended, it returns that tree instead, once for each tree.
func (g *tokenPool) next(r *rand.Rand) (s *poolToken, expired *tree) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if r.IntN(12) == 0 {
		if t := g.revokedTrees[r.IntN(keptRevokedTrees)]; t != nil {
			return t.tokens[r.IntN(len(t.tokens))], nil
		}
	}
	t := g.active[r.IntN(len(g.active))]
	if t == nil {
		return nil, nil
	}
	t.requests++
	if t.requests >= t.lifetime && !t.revoked {
		t.revoked = true
		return nil, t
	}
	s = t.tokens[r.IntN(len(t.tokens))]
	if s.revoked && r.IntN(4) != 0 { // prefer live tokens
		s = t.tokens[r.IntN(len(t.tokens))]
	}
	return s, nil
}

// root returns the first token of a tree, to which other clients may be adding.
func (g *tokenPool) root(t *tree) *poolToken {
	g.mu.Lock()
	defer g.mu.Unlock()
	return t.tokens[0]
}

// isFull reports whether a tree has reached its maximum size.
func (g *tokenPool) isFull(t *tree) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(t.tokens) >= treeTokens
}

// markRevoked marks s and its descendants before they are revoked.
func (g *tokenPool) markRevoked(s *poolToken) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s.revoked = true
	for _, o := range s.tree.tokens { // parents precede their children
		o.revoked = o.revoked || o.parent != nil && o.parent.revoked
	}
}

// retire frees the slot of a revoked tree.
func (g *tokenPool) retire(t *tree) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i, o := range g.active {
		if o == t {
			g.active[i] = nil
		}
	}
	g.revokedTrees[g.nextRevoked%keptRevokedTrees] = t
	g.nextRevoked++
}

// descendant returns a random token of the subtree of s, which may be s itself.
func (g *tokenPool) descendant(s *poolToken, r *rand.Rand) *poolToken {
	g.mu.Lock()
	defer g.mu.Unlock()
	from := r.IntN(len(s.tree.tokens))
	for i := range s.tree.tokens {
		o := s.tree.tokens[(from+i)%len(s.tree.tokens)]
		for p := o; p != nil; p = p.parent {
			if p == s {
				return o
			}
		}
	}
	return s
}

// currentTokens returns the tokens of the current trees, dead or alive, parents first.
func (g *tokenPool) currentTokens() []*poolToken {
	g.mu.Lock()
	defer g.mu.Unlock()
	var all []*poolToken
	for _, t := range g.active {
		if t != nil {
			all = append(all, t.tokens...)
		}
	}
	return all
}

// treesAtPath returns the current trees whose root was issued at path, and marks them as revoked.
func (g *tokenPool) treesAtPath(path string) []*tree {
	g.mu.Lock()
	defer g.mu.Unlock()
	var found []*tree
	for _, t := range g.active {
		if t != nil && t.path == path {
			t.revoked = true
			found = append(found, t)
		}
	}
	return found
}
