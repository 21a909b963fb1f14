package rafttransport

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// A follower syncs each append before it reads the next one. With a full pipeline, every request at a
// follower with a slow disk would wait for maxRequestsAtFollower syncs. Such a follower therefore gets one
// append at a time, with all entries that were written meanwhile.

// slowAppend is the duration of an append, less the distance, from which a follower counts as slow.
const slowAppend = 200 * time.Millisecond

// followerIsBusy reports whether further entries would wait long at the follower. A slow follower
// is not busy if its only append is nearly done, so that equally slow disks keep working in step.
// The caller holds in.mu.
func (in *inflightAppends) followerIsBusy() bool {
	appends, oldest := 0, time.Duration(0)
	for _, r := range in.requests {
		if r.size > 0 {
			appends++
			oldest = max(oldest, in.pace.timeAtFollower(r.sent))
		}
	}
	if in.rejection != nil {
		return false
	}
	if in.atFollower() >= maxRequestsAtFollower {
		return true
	}
	slow := max(in.lastAppend, oldest) >= slowAppend
	if !slow || appends == 0 {
		return false
	}
	nearlyDone := appends == 1 && oldest >= in.lastAppend*3/4
	return !nearlyDone
}

// atFollower counts the unanswered requests that are older than the network's round trip, and so
// are taken to wait at the follower. The caller holds in.mu.
func (in *inflightAppends) atFollower() int {
	arrived := time.Now().Add(-in.pace.distance)
	if i := slices.IndexFunc(in.requests, func(r appendRequest) bool { return r.sent.After(arrived) }); i >= 0 {
		return i
	}
	return len(in.requests)
}

// waitForFollower waits while the follower is busy, and reports whether it had to wait. It gives up
// after raftTimeout without a response, because it blocks the only goroutine that can replace the
// pipeline.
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

// holdBack delays an append with unsent entries while the follower is busy. It then adds the newer
// entries of the log if the append had to wait, or ends before the commit index. The first append
// to a distant follower of a busy cluster is an example of the second case.
func (p *appendPipeline) holdBack(args *raft.AppendEntriesRequest) {
	if len(args.Entries) == 0 {
		return
	}
	p.updateDistance()
	p.sent.mu.Lock()
	unsent := endOf(args) > p.sent.last.Index
	p.sent.mu.Unlock()
	if !unsent {
		return
	}
	waited := p.waitForFollower()
	paced := p.waitForPace()
	worthExtending := waited || paced || endOf(args) < args.LeaderCommitIndex
	if worthExtending && p.extend != nil {
		p.extend(args)
	}
}
