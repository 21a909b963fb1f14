package rafttransport

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// distantFollower is the library's pipeline to a follower that syncs one append after another.
type distantFollower struct {
	fakePipeline
	roundTrip, sync time.Duration

	mu       sync.Mutex
	freeAt   time.Time
	storedAt map[uint64]time.Time // when the answer for each entry arrives
}

func (f *distantFollower) AppendEntries(
	args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.freeAt = time.Now().Add(max(f.roundTrip, time.Until(f.freeAt)) + f.sync)
	for _, l := range args.Entries {
		f.storedAt[l.Index] = f.freeAt
	}
	*resp = raft.AppendEntriesResponse{Term: args.Term, Success: true}
	future := &fakeAppend{pendingAppend{time.Now(), args, resp}, nil}
	time.AfterFunc(time.Until(f.freeAt), func() { f.answers <- future })
	return future, nil
}

// The leader writes an entry every 2 ms. The test takes the place of Raft's replication.
func TestEntriesDoNotQueueOnTheWayToAFollower(t *testing.T) {
	const ms, interval, entries = time.Millisecond, 2 * time.Millisecond, 2000
	for name, c := range map[string]struct{ roundTrip, sync, want time.Duration }{
		"70 ms":                    {70 * ms, ms, 74 * ms},
		"200 ms":                   {200 * ms, ms, 204 * ms},
		"300 ms":                   {300 * ms, ms, 305 * ms},
		"200 ms and a slower disk": {200 * ms, 20 * ms, 250 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &distantFollower{roundTrip: c.roundTrip, sync: c.sync, storedAt: map[uint64]time.Time{}}
				f.answers = make(chan raft.AppendFuture)
				p, start := newAppendPipeline(f, nil), time.Now()
				defer p.Close()
				writtenAt := func(index uint64) time.Time { return start.Add(time.Duration(index) * interval) }
				p.distance = func() time.Duration { return c.roundTrip }
				p.extend = func(args *raft.AppendEntriesRequest) {
					for !writtenAt(endOf(args) + 1).After(time.Now()) {
						args.Entries = append(args.Entries, commandLogs(3, endOf(args)+1)...)
					}
				}
				for next := uint64(1); next <= entries; {
					time.Sleep(time.Until(writtenAt(next)))
					args := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: next - 1, Entries: commandLogs(3, next)}
					p.AppendEntries(args, new(raft.AppendEntriesResponse))
					next = endOf(args) + 1
					for len(p.Consumer()) > 0 {
						<-p.Consumer()
					}
				}
				time.Sleep(time.Minute)
				for index := uint64(entries * 3 / 4); index <= entries; index++ {
					if got := f.storedAt[index].Sub(writtenAt(index)); got < c.roundTrip || got > c.want {
						t.Fatalf("entry %d took %v, want at most %v", index, got, c.want)
					}
				}
			})
		})
	}
}

func TestCommitIndexPassesTheAppendsOnTheirWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, w, p := newTestPipeline(t)
		p.distance = func() time.Duration { return 200 * time.Millisecond }
		for prev := uint64(10); prev < 30; prev++ {
			appendAsRaft(t, p, prev, 3, commandLogs(3, prev+1)...)
		}
		if !p.sendCommitIndex(10) || w.sent[len(w.sent)-1].LeaderCommitIndex != 10 {
			t.Error("the commit index waits for appends that cannot have been answered yet")
		}
		if <-time.After(time.Second); p.sendCommitIndex(11) {
			t.Error("a silent follower gets further commit indexes")
		}
	})
}

// While a pipeline to a distant follower is set up, nearby voters commit many entries.
func TestPipelineBeginsFarBehindTheCommitIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, w, p := newTestPipeline(t)
		const committed = 10 + 3*maxPipelineBacklog
		c := &catchUp{
			getLog:      func(index uint64, l *raft.Log) error { *l = *commandLogs(3, index)[0]; return nil },
			replicating: func(raft.ServerID, uint64) bool { return true },
		}
		p.extend = func(args *raft.AppendEntriesRequest) { c.extend("f", args) }
		p.AppendEntries(&raft.AppendEntriesRequest{
			Term: 3, PrevLogEntry: 10, Entries: commandLogs(3, 11), LeaderCommitIndex: committed,
		}, new(raft.AppendEntriesResponse))
		if got := endOf(w.sent[len(w.sent)-1]); got != committed {
			t.Errorf("got the entries up to %d, want %d", got, committed)
		}
	})
}

func TestAppendIsNotExtendedByUncommittedEntriesOfAnotherTerm(t *testing.T) {
	t.Parallel()
	terms := []uint64{1: 2, 2: 2, 3: 3, 4: 4, 5: 4}
	c := &catchUp{
		getLog:      func(index uint64, l *raft.Log) error { *l = *commandLogs(terms[index], index)[0]; return nil },
		replicating: func(raft.ServerID, uint64) bool { return true },
	}
	args := &raft.AppendEntriesRequest{Term: 3, Entries: commandLogs(2, 1), LeaderCommitIndex: 2}
	if c.extendUpTo("f", args, 5); endOf(args) != 3 {
		t.Errorf("got the entries up to %d, want 3", endOf(args))
	}
}
