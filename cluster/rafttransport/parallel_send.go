package rafttransport

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// maxRequestsAtFollower limits the appends that wait at one follower. maxRequestsInFlight also counts
	// those on their way to a distant follower and back.
	maxRequestsAtFollower = 8
	maxRequestsInFlight   = 512
	// maxParallelRequests and maxParallelBytes limit parallel sends by the data in flight to the
	// follower. This much always fits in the socket buffer (tcp(7), tcp_wmem), so a stalled
	// follower never blocks Raft's main loop.
	maxParallelRequests = 4
	maxParallelBytes    = 16 << 10
	// commitDelay is how long a new commit index waits for an append to carry it, before it is sent
	// alone.
	commitDelay = time.Millisecond
	// entryOverhead estimates the encoded size of an entry without its data.
	entryOverhead = 16
)

// parallelSender sends new entries to the followers before the leader writes them, so all disks
// work concurrently (Ongaro's thesis, 10.2.1). The library writes first and then sends, which costs
// two sequential disk syncs per entry.
//
// Raft does not notice. It requests the append after its own write, as usual, and only then
// receives the follower's response. So it never counts an entry as committed that the leader could
// still lose. An entry that was sent but not written locally is an ordinary uncommitted entry.
//
// parallelSender also sends the commit index when it changes. The library repeats it every
// CommitTimeout, which would have to be a few milliseconds and would keep idle nodes busy.
type parallelSender struct {
	commitIndex     func() uint64
	commitScheduled atomic.Bool // a timer for sendCommitIndex is running

	mu        sync.Mutex
	pipelines map[*appendPipeline]struct{}
}

// sendParallel is called on Raft's main loop before logs are written. It sends them to each
// follower whose pipeline can take them, so on a follower it sends nothing. It never blocks.
func (s *parallelSender) sendParallel(logs []*raft.Log) {
	size := entriesSize(logs)
	if size > maxParallelBytes ||
		slices.ContainsFunc(logs, func(l *raft.Log) bool { return l.Type != raft.LogCommand }) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for p := range s.pipelines {
		p.sendParallel(logs, size, s.commitIndex())
	}
}

// scheduleCommitIndex runs sendCommitIndex after commitDelay.
func (s *parallelSender) scheduleCommitIndex() {
	if s.commitScheduled.CompareAndSwap(false, true) {
		time.AfterFunc(commitDelay, s.sendCommitIndex)
	}
}

// sendCommitIndex sends the commit index to followers that have not received it with an append. It
// retries busy pipelines later. It sends without s.mu, because the socket to a distant follower may be full.
func (s *parallelSender) sendCommitIndex() {
	s.commitScheduled.Store(false)
	committed, all := s.commitIndex(), true
	s.mu.Lock()
	pipelines := slices.Collect(maps.Keys(s.pipelines))
	s.mu.Unlock()
	for _, p := range pipelines {
		all = p.sendCommitIndex(committed) && all
	}
	if !all {
		s.scheduleCommitIndex()
	}
}

func (s *parallelSender) add(p *appendPipeline) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pipelines[p] = struct{}{}
}

func (s *parallelSender) remove(p *appendPipeline) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.pipelines, p)
}

func newParallelSender(committed func() uint64) *parallelSender {
	return &parallelSender{commitIndex: committed, pipelines: map[*appendPipeline]struct{}{}}
}

// entriesSize estimates the size of logs on the wire.
func entriesSize(logs []*raft.Log) int {
	size := 0
	for _, l := range logs {
		size += len(l.Data) + entryOverhead
	}
	return size
}
