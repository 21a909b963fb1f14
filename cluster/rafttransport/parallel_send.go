package rafttransport

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// maxRequestsInFlight is how many appends to a follower may wait for their answers.
	maxRequestsInFlight = 8
	// maxParallelRequests and maxParallelBytes bound all that is under way to a follower when
	// something is sent ahead: what the buffers of the system always have room for (tcp(7),
	// tcp_wmem), so that a follower which has stopped never keeps Raft's main loop waiting.
	maxParallelRequests = 4
	maxParallelBytes    = 16 << 10
	// commitDelay is how long the next append may take to bring a new commit index to the
	// followers, before it is sent alone.
	commitDelay = time.Millisecond
	// entryOverhead estimates the encoded size of an entry without its data.
	entryOverhead = 16
)

// parallelSender sends new entries to the followers before the leader writes them to its own disk,
// so that all disks work at the same time (Ongaro's thesis, 10.2.1). The library writes first and
// sends then, and an entry takes two disk syncs one after the other.
//
// For Raft nothing changes. It asks for the append when its own write is done, as always, and then
// gets the answer that is there already, or is about to be; until then it knows nothing of it, and
// so counts no entry as committed that the leader may lose. An entry that a leader sent and then
// could not write is one that it may lose like any other that is not committed.
//
// It also tells the followers how far the log is committed, when that has changed. The library
// repeats it every commitTimeout, which would have to be a few milliseconds, and keeps three idle
// nodes busy.
type parallelSender struct {
	commitIndex     func() uint64
	commitScheduled atomic.Bool // tell is about to run

	mu        sync.Mutex
	pipelines map[*appendPipeline]struct{}
}

// sendParallel is called on Raft's main loop with what is about to be written: by a leader with
// what is new, by a follower with what it was sent, which fits no pipeline. It never waits.
func (a *parallelSender) sendParallel(logs []*raft.Log) {
	size := entriesSize(logs)
	if size > maxParallelBytes || slices.ContainsFunc(logs, func(l *raft.Log) bool { return l.Type != raft.LogCommand }) {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for p := range a.pipelines {
		p.sendParallel(logs, size, a.commitIndex())
	}
}

// scheduleCommitIndex is called when something was applied.
func (a *parallelSender) scheduleCommitIndex() {
	if a.commitScheduled.CompareAndSwap(false, true) {
		time.AfterFunc(commitDelay, a.sendCommitIndex)
	}
}

// sendCommitIndex sends the commit index to the followers that have not heard it with an append. It
// never waits: one that cannot be told now is told later.
func (a *parallelSender) sendCommitIndex() {
	a.commitScheduled.Store(false)
	committed, all := a.commitIndex(), true
	a.mu.Lock()
	for p := range a.pipelines {
		all = p.sendCommitIndex(committed) && all
	}
	a.mu.Unlock()
	if !all {
		a.scheduleCommitIndex()
	}
}

func (a *parallelSender) add(p *appendPipeline) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pipelines[p] = struct{}{}
}

func (a *parallelSender) remove(p *appendPipeline) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.pipelines, p)
}

func newParallelSender(committed func() uint64) *parallelSender {
	return &parallelSender{commitIndex: committed, pipelines: map[*appendPipeline]struct{}{}}
}

// entriesSize is about what entries take on their way.
func entriesSize(logs []*raft.Log) int {
	size := 0
	for _, l := range logs {
		size += len(l.Data) + entryOverhead
	}
	return size
}
