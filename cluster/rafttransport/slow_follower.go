package rafttransport

import (
	"time"

	"github.com/hashicorp/raft"
)

// A follower syncs each append before it reads the next one. With a full pipeline, every request at a
// follower with a slow disk would wait for maxRequestsInFlight syncs. Such a follower therefore gets one
// append at a time, with all entries that were committed meanwhile.

// slowAppend is the time for an append from which a follower counts as slow.
const slowAppend = 200 * time.Millisecond

// followerIsBusy reports whether further entries would wait long at the follower. They may follow an append
// that is nearly done, so that equally slow disks keep working in step. The caller holds in.mu.
func (in *inflightAppends) followerIsBusy() bool {
	appends, oldest := 0, time.Duration(0)
	for _, r := range in.requests {
		if r.size > 0 {
			appends, oldest = appends+1, max(oldest, time.Since(r.sent))
		}
	}
	slow := max(in.lastAppend, oldest) >= slowAppend
	return slow && in.rejection == nil && (appends > 1 || appends == 1 && oldest < in.lastAppend*3/4)
}

// waitForFollower reports whether it had to wait. It gives up after raftTimeout without a response,
// because it blocks the only goroutine that can replace the pipeline.
func (p *appendPipeline) waitForFollower() (waited bool) {
	for ; ; waited = true {
		p.inflight.mu.Lock()
		busy := p.inflight.followerIsBusy()
		p.inflight.mu.Unlock()
		if !busy {
			return waited
		}
		select {
		case <-p.answered:
		case <-time.After(raftTimeout):
			return false
		case <-p.closed:
			return false
		}
	}
}

// holdBack delays an append with unsent entries while the follower is busy, and then extends it.
func (p *appendPipeline) holdBack(args *raft.AppendEntriesRequest) {
	p.sent.mu.Lock()
	unsent := len(args.Entries) > 0 && endOf(args) > p.sent.last.Index
	p.sent.mu.Unlock()
	if unsent && p.waitForFollower() && p.extend != nil {
		p.extend(args)
	}
}
