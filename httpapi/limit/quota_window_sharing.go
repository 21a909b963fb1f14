package limit

import (
	"encoding/binary"
	"errors"
	"time"
)

const (
	// sharedFraction is the part of an allowance, as a divisor, that a node uses before it tells the
	// others. Generous limits therefore cause few messages.
	sharedFraction = 100
	// queuedPerShard bounds a message. Further groups are shared with their next request.
	queuedPerShard = 128
)

// sharedCount is one entry of a message between nodes. The fields are on the wire in this order, in
// big-endian. Times are relative, so the clocks of the nodes need not agree.
type sharedCount struct {
	Group                     Group
	Requests                  uint64 // admitted by the sender since its last message
	Interval, Left, BlockLeft time.Duration
}

// maxSharedTime keeps the sums of times from overflowing.
const maxSharedTime = 10 * 366 * 24 * time.Hour

var errSharedCounts = errors.New("the message with counts of rate limits is malformed")

// Pending signals that Collect has something to return.
func (ws *Windows) Pending() <-chan struct{} { return ws.pending }

func (ws *Windows) enqueue(s *windowShard, g Group, w *window) {
	if w.queued || len(s.queue) >= queuedPerShard {
		return
	}
	w.queued, s.queue = true, append(s.queue, g)
	select {
	case ws.pending <- struct{}{}:
	default:
	}
}

// Collect returns the counts that the other nodes do not know yet, as a message for Merge.
func (ws *Windows) Collect() (message []byte) {
	for i := range ws.shards {
		for _, c := range ws.collectShard(&ws.shards[i]) {
			message, _ = binary.Append(message, binary.BigEndian, &c) // fails only for other types
		}
	}
	return message
}

func (ws *Windows) collectShard(s *windowShard) (counts []sharedCount) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.queue {
		w, now := ws.load(s, g), ws.elapsed()
		if !w.queued {
			continue // dropped meanwhile
		}
		if !w.over(now) {
			counts = append(counts, sharedCount{g, w.unshared, w.interval, max(0, w.end-now), max(0, w.blockEnd-now)})
		}
		w.unshared, w.queued = 0, false
		ws.store(s, g, w, now)
	}
	s.queue = s.queue[:0]
	return counts
}

// Merge adds the counts that another node has collected.
func (ws *Windows) Merge(message []byte) error {
	for len(message) > 0 {
		var c sharedCount
		n, err := binary.Decode(message, binary.BigEndian, &c)
		if err != nil || min(c.Interval, c.Left, c.BlockLeft) < 0 ||
			max(c.Interval, c.Left, c.BlockLeft) > maxSharedTime {
			return errSharedCounts
		}
		ws.mergeCount(&c)
		message = message[n:]
	}
	return nil
}

// mergeCount treats two windows as the same if their ends differ by at most half an interval.
// Otherwise the later one is the present one.
func (ws *Windows) mergeCount(c *sharedCount) {
	now, s := ws.elapsed(), ws.shardOf(c.Group)
	s.mu.Lock()
	defer s.mu.Unlock()
	w := ws.load(s, c.Group)
	switch end := now + c.Left; {
	case now >= w.end || end-w.end > c.Interval/2:
		w.end, w.interval, w.used, w.unshared = end, c.Interval, c.Requests, 0
	case w.end-end <= c.Interval/2:
		w.used += c.Requests
	}
	w.blockEnd = max(w.blockEnd, now+c.BlockLeft)
	ws.store(s, c.Group, w, now)
}
