package database

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine/remote"
)

// poolIdleTimeout is how long an unused pool stays open.
const poolIdleTimeout = 10 * time.Minute

// pools caches the connection pools that this node has opened.
type pools struct {
	now func() time.Time

	mu    sync.Mutex
	open  map[string]*pool // by mount, connection name and purpose
	swept time.Time        // so that the pools of one namespace do not slow down each request of the others
}

// pool is a reference-counted Database. After it is evicted, its last user closes it.
type pool struct {
	Database
	configHash [sha256.Size]byte // hash of the settings that it was opened with
	outside    *remote.Outside
	users      int
	lastUsed   time.Time
	evicted    bool
}

// use calls f with the pool cached under key. It opens a new pool if there is none, or if c or
// config has changed.
func (ps *pools) use(key string, plugin Plugin, config any, c *Connection, f func(Database) error) error {
	text, err := json.Marshal([]any{config, c})
	if err != nil {
		return fmt.Errorf("encoding a connection: %w", err)
	}
	p, toClose, err := ps.acquire(key, plugin, c, sha256.Sum256(text))
	closeAll(toClose)
	if err != nil {
		return err
	}
	defer func() { closeAll(ps.release(p)) }()
	return f(p.Database)
}

// closeAll closes evicted pools. Call it without the lock: closing can take seconds if the database
// does not respond.
func closeAll(toClose []*pool) {
	for _, p := range toClose {
		p.Close() // an error is irrelevant for a discarded pool
	}
}

// acquire returns the pool to use, and evicted pools that the caller must close.
func (ps *pools) acquire(
	key string, plugin Plugin, c *Connection, configHash [sha256.Size]byte,
) (p *pool, toClose []*pool, err error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	now := ps.now()
	p = ps.open[key]
	if !p.serves(configHash, c.Outside) {
		db, err := ps.openUnlocked(plugin, c)
		if err != nil {
			return nil, nil, err
		}
		opened := &pool{Database: db, configHash: configHash, outside: c.Outside}
		if p = ps.open[key]; p.serves(configHash, c.Outside) { // another request was faster
			toClose = opened.evict(toClose)
		} else {
			if p != nil {
				toClose = p.evict(toClose)
			}
			p, ps.open[key] = opened, opened
		}
	}
	p.users++
	p.lastUsed = now
	if now.Sub(ps.swept).Abs() < time.Second {
		return p, toClose, nil
	}
	ps.swept = now
	for k, other := range ps.open { // order: pools are independent
		if other.users == 0 && now.Sub(other.lastUsed) > poolIdleTimeout {
			delete(ps.open, k)
			if other.outside == c.Outside {
				toClose = other.evict(toClose)
			} else {
				go closeAll(other.evict(nil)) // a request must not wait for the server of another namespace
			}
		}
	}
	return p, toClose, nil
}

// openUnlocked gives up the lock during Open, which parses keys and certificates. The requests of all other
// connections would otherwise wait for that.
func (ps *pools) openUnlocked(plugin Plugin, c *Connection) (Database, error) {
	ps.mu.Unlock()
	defer ps.mu.Lock()
	return plugin.Open(c)
}

// serves reports whether p, which may be nil, was opened with these settings.
func (p *pool) serves(configHash [sha256.Size]byte, outside *remote.Outside) bool {
	return p != nil && p.configHash == configHash && p.outside == outside
}

func (ps *pools) release(p *pool) (toClose []*pool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if p.users--; p.evicted {
		return p.evict(nil)
	}
	return nil
}

// evict marks p as evicted and, if it has no users, appends it to toClose.
func (p *pool) evict(toClose []*pool) []*pool {
	if p.evicted = true; p.users > 0 {
		return toClose
	}
	return append(toClose, p)
}
