// Package change remembers the epoch at which each policy, role or mount has last changed.
//
// Contract: the memory is bounded. The names of deleted objects stay until MaxKeys others have
// changed, and anything older than the remembered changes counts as changed.
package change

import (
	"fmt"
	"slices"
)

// MaxKeys is the number of keys whose last change is remembered.
const MaxKeys = 8192

// Entry is one change.
type Entry struct {
	Key   string
	Epoch uint64
}

// Log answers whether a key has changed since an epoch.
type Log struct {
	// Floor is the earliest epoch that the log covers. Decisions of an earlier one are always stale.
	Floor uint64

	last  map[string]uint64
	queue Queue
}

// NewLog returns an empty log that covers the epochs from floor on.
func NewLog(floor uint64) Log { return Log{Floor: floor, last: map[string]uint64{}} }

// Record stores that key changed at epoch, which is later than all epochs before.
func (l *Log) Record(key string, epoch uint64) {
	l.last[key] = epoch
	l.queue = append(l.queue, Entry{key, epoch})
	for len(l.last) > MaxKeys {
		old := l.queue[0]
		l.queue = l.queue[1:]
		if l.last[old.Key] == old.Epoch {
			delete(l.last, old.Key)
			l.Floor = old.Epoch
		}
	}
	if len(l.queue) > 2*MaxKeys {
		l.queue = l.queue.Latest()
	}
}

// Since reports whether key changed after epoch, which must not be below Floor.
func (l *Log) Since(key string, epoch uint64) bool { return l.last[key] > epoch }

// Restore adds the next entry of Queue.Latest.
func (l *Log) Restore(e Entry) error {
	if n := len(l.queue); n > 0 && l.queue[n-1].Epoch >= e.Epoch {
		return fmt.Errorf("change of epoch %d after one of %d", e.Epoch, l.queue[n-1].Epoch)
	}
	if _, ok := l.last[e.Key]; ok {
		return fmt.Errorf("duplicate key %v", e.Key)
	}
	l.queue, l.last[e.Key] = append(l.queue, e), e.Epoch
	return nil
}

// Check verifies the bound, and that all changes lie between Floor and the current epoch.
func (l *Log) Check(epoch uint64) error {
	if len(l.last) > MaxKeys {
		return fmt.Errorf("%d changes are remembered, at most %d", len(l.last), MaxKeys)
	}
	for k, e := range l.last { // order: any failure will do
		if e > epoch || e <= l.Floor {
			return fmt.Errorf("change of %q at epoch %d, the epoch is %d and the floor %d", k, e, epoch, l.Floor)
		}
	}
	return nil
}

// Queue lists changes, oldest first. An entry is obsolete if a later one has the same key.
type Queue []Entry

// Freeze returns the changes so far. Entries are never overwritten, so the copy shares them.
func (l *Log) Freeze() Queue { return l.queue }

// Latest returns the changes that are not obsolete.
func (q Queue) Latest() (latest Queue) {
	seen := make(map[string]bool, len(q))
	for _, e := range slices.Backward(q) {
		if !seen[e.Key] {
			seen[e.Key], latest = true, append(latest, e)
		}
	}
	slices.Reverse(latest)
	return latest
}
