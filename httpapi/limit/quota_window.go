package limit

import (
	"hash/maphash"
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

// Windows counts the requests of rate limit quotas. The first request of a group opens a window of
// the quota's interval. It is safe for concurrent use.
//
// Memory is bounded, and a running window is never evicted. Groups of addresses, which strangers
// can multiply, have other shards than the groups of tokens, and each network stays in one shard.
// When a shard is full, new groups get spare slots, in which a later group may replace them. So a
// flood of groups can only make the counts of new groups too low, and refuses nobody.
type Windows struct {
	now     func() time.Time
	start   time.Time
	exists  func() func(quota uint64) bool
	seed    maphash.Seed
	pending chan struct{} // signals counts to share

	shards    [2 * shardsPerClass]windowShard
	overflows atomic.Uint64
}

const (
	shardsPerClass  = 64
	windowsPerShard = 2048
	spareWindows    = 128 // per shard
	// networkBytes is the start of Group.ID that selects the shard of an address.
	networkBytes = 6
)

// Group names the requests that share a window.
type Group struct {
	Quota     uint64
	ID        [16]byte
	ByAddress bool // ID is a result of AddressID
}

// Allowance is the limit of each group.
type Allowance struct {
	Requests        uint64
	Interval, Block time.Duration
}

// Verdict is the state of a window for one request.
type Verdict struct {
	Allowed   bool
	Remaining uint64
	Reset     time.Duration // until the full allowance is available again
}

// window has no pointers. Its times count from Windows.start.
type window struct {
	end, blockEnd, interval time.Duration
	used                    uint64 // by all nodes
	unshared                uint64 // the part of used that only this node knows
	queued                  bool   // the group is in windowShard.queue
}

func (w *window) over(now time.Duration) bool { return now >= w.end && now >= w.blockEnd }

// verdict tells whether the window has room for a request.
func (w *window) verdict(a Allowance, now time.Duration) Verdict {
	switch {
	case now < w.end && w.used >= a.Requests:
		return Verdict{Reset: max(w.end, w.blockEnd) - now}
	case now < w.blockEnd:
		return Verdict{Reset: w.blockEnd - now}
	case now >= w.end:
		return Verdict{true, a.Requests, a.Interval}
	}
	return Verdict{true, a.Requests - w.used, w.end - now}
}

type windowShard struct {
	mu      sync.Mutex
	windows map[Group]window
	spare   *[spareWindows]spareWindow // nil until the shard has been full
	queue   []Group                    // with counts to share
	// The next sweep is due at sweepSize windows. A full shard also waits for sweepTime.
	sweepSize int
	sweepTime time.Duration
}

type spareWindow struct {
	group  Group
	window window
}

// NewWindows returns empty windows. exists returns a test for the quotas that still exist.
func NewWindows(now func() time.Time, exists func() func(quota uint64) bool) *Windows {
	return &Windows{now: now, start: now(), exists: exists, seed: maphash.MakeSeed(), pending: make(chan struct{}, 1)}
}

// Take counts a request if its group has room. A refusal starts the block of the allowance, and
// does not prolong a running one.
func (ws *Windows) Take(g Group, a Allowance) Verdict { return ws.TakeMany(g, a, 1) }

// TakeMany is Take for n requests, of which it counts all or none. Only a refusal for which not even
// one request has room starts the block.
func (ws *Windows) TakeMany(g Group, a Allowance, n uint64) Verdict {
	now, s := ws.elapsed(), ws.shardOf(g)
	s.mu.Lock()
	defer s.mu.Unlock()
	w := ws.load(s, g)
	v, share := w.verdict(a, now), true
	switch {
	case v.Allowed && v.Remaining < n:
		v.Allowed = false
		return v
	case v.Allowed:
		if now >= w.end {
			w = window{end: now + a.Interval, interval: a.Interval, queued: w.queued}
		}
		w.used, w.unshared, v.Remaining = w.used+n, w.unshared+n, v.Remaining-n
		// The first request aligns the windows of all nodes.
		share = w.used == n || v.Remaining == 0 || w.unshared*sharedFraction >= a.Requests
	case a.Block > 0 && now >= w.blockEnd:
		w.blockEnd, v.Reset = now+a.Block, max(v.Reset, a.Block)
	default:
		return v
	}
	if share {
		ws.enqueue(s, g, &w)
	}
	ws.store(s, g, w, now)
	return v
}

// Peek returns the state of a group without counting a request.
func (ws *Windows) Peek(g Group, a Allowance) Verdict {
	s := ws.shardOf(g)
	s.mu.Lock()
	defer s.mu.Unlock()
	w := ws.load(s, g)
	return w.verdict(a, ws.elapsed())
}

// Overflows returns how many windows were put into spare slots.
func (ws *Windows) Overflows() uint64 { return ws.overflows.Load() }

func (ws *Windows) elapsed() time.Duration { return max(0, ws.now().Sub(ws.start)) }

func (ws *Windows) shardOf(g Group) *windowShard {
	if g.ByAddress {
		return &ws.shards[maphash.Bytes(ws.seed, g.ID[:networkBytes])%shardsPerClass]
	}
	return &ws.shards[shardsPerClass+maphash.Comparable(ws.seed, g)%shardsPerClass]
}

// spareOf returns the spare slot of a group, or nil if the shard has none.
func (ws *Windows) spareOf(s *windowShard, g Group) *spareWindow {
	if s.spare == nil {
		return nil
	}
	return &s.spare[maphash.Comparable(ws.seed, g)/shardsPerClass%spareWindows]
}

// load returns the window of a group, which is over if the group is new.
func (ws *Windows) load(s *windowShard, g Group) window {
	if w, ok := s.windows[g]; ok {
		return w
	}
	if slot := ws.spareOf(s, g); slot != nil && slot.group == g {
		return slot.window
	}
	return window{}
}

func (ws *Windows) store(s *windowShard, g Group, w window, now time.Duration) {
	if _, ok := s.windows[g]; ok || ws.makeRoom(s, now) {
		s.windows[g] = w
		return
	}
	if s.spare == nil {
		s.spare = new([spareWindows]spareWindow)
	}
	slot := ws.spareOf(s, g)
	if slot.group != g {
		ws.overflows.Add(1)
	}
	*slot = spareWindow{g, w}
}

// makeRoom reports whether the shard can take another window. It drops those that are over or whose
// quota is gone whenever the shard has doubled, and once a second while it is full.
func (ws *Windows) makeRoom(s *windowShard, now time.Duration) bool {
	if s.windows == nil {
		s.windows = map[Group]window{}
	}
	if n := len(s.windows); n >= s.sweepSize && (n < windowsPerShard || now >= s.sweepTime) {
		exists := ws.exists()
		maps.DeleteFunc(s.windows, func(g Group, w window) bool { return w.over(now) || !exists(g.Quota) })
		s.sweepSize, s.sweepTime = min(2*len(s.windows)+16, windowsPerShard), now+time.Second
	}
	return len(s.windows) < windowsPerShard
}
