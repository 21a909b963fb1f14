package raftlog

import (
	"sync"

	"github.com/hashicorp/raft"
)

const (
	// cachedEntries and cachedBytes bound the size of a logCache.
	cachedEntries = 512
	cachedBytes   = 8 << 20
)

// logCache keeps the latest log entries in memory, so that replication does not read the disk. It
// saves memory over raft.LogCache in two ways. It is also bounded in bytes, because an entry can
// have a megabyte. And it stores copies: Raft passes a pointer into the caller's future, which
// would keep the results of all its commands alive, hundreds of megabytes under load.
type logCache struct {
	raft.LogStore

	mu          sync.RWMutex
	entries     [cachedEntries]raft.Log // ring buffer; index i is at i % cachedEntries
	first, next uint64                  // the cache holds the indexes [first, next)
	size        int
}

// GetLog implements raft.LogStore.
func (c *logCache) GetLog(index uint64, l *raft.Log) error {
	c.mu.RLock()
	if c.first <= index && index < c.next {
		*l = c.entries[index%cachedEntries]
		c.mu.RUnlock()
		return nil
	}
	c.mu.RUnlock()
	return c.LogStore.GetLog(index, l)
}

// StoreLog implements raft.LogStore.
func (c *logCache) StoreLog(l *raft.Log) error { return c.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. Entries are cached only after a successful write.
func (c *logCache) StoreLogs(ls []*raft.Log) error {
	if err := c.LogStore.StoreLogs(ls); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range ls {
		if l.Index != c.next {
			c.reset(l.Index)
		}
		if c.next-c.first == cachedEntries {
			c.dropOldest()
		}
		c.entries[l.Index%cachedEntries] = *l
		c.next++
		c.size += entrySize(l)
		for c.size > cachedBytes && c.next-c.first > 1 {
			c.dropOldest()
		}
	}
	return nil
}

// DeleteRange implements raft.LogStore.
func (c *logCache) DeleteRange(least, most uint64) error {
	c.mu.Lock()
	c.reset(0)
	c.mu.Unlock()
	return c.LogStore.DeleteRange(least, most)
}

func entrySize(l *raft.Log) int { return len(l.Data) + len(l.Extensions) }

// dropOldest evicts the oldest entry. c.mu is held.
func (c *logCache) dropOldest() {
	l := &c.entries[c.first%cachedEntries]
	c.size -= entrySize(l)
	*l = raft.Log{}
	c.first++
}

// reset empties the cache and sets the next expected index. c.mu is held.
func (c *logCache) reset(index uint64) {
	for c.first < c.next {
		c.dropOldest()
	}
	c.first, c.next = index, index
}
