package membership

import (
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/raftlog"
)

// memberReport is the latest report of a server.
type memberReport struct {
	info       nodeinfo.Info
	receivedAt time.Time
	lag        uint64 // entries behind the leader at receivedAt
	// logEnd is the furthest log end that this incarnation has reported. It never moves back, so an
	// old copy of the data directory is still detected after it has reported.
	logEnd raftlog.Position
}

// Reports holds the latest report of each server on the leader.
type Reports struct {
	mu      sync.Mutex
	reports map[string]memberReport // by ID
}

// reset drops the reports of an earlier term.
func (ro *Reports) reset() {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	ro.reports = map[string]memberReport{}
}

func (ro *Reports) add(id string, r memberReport) {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	if ro.reports == nil {
		ro.reports = map[string]memberReport{}
	}
	r.logEnd = raftlog.Position{Term: r.info.LastTerm, Index: r.info.LastIndex}
	if old := ro.reports[id]; old.info.Incarnation == r.info.Incarnation && r.logEnd.Behind(old.logEnd) {
		r.logEnd = old.logEnd
	}
	ro.reports[id] = r
}

func (ro *Reports) get(id string) (memberReport, bool) {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	r, ok := ro.reports[id]
	return r, ok
}

// LastSeen returns the time of a server's last report, or zero.
func (ro *Reports) LastSeen(id string) time.Time {
	r, _ := ro.get(id)
	return r.receivedAt
}

// Positions returns the servers' furthest log ends, by incarnation.
func (ro *Reports) Positions() map[string]raftlog.Position {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	all := make(map[string]raftlog.Position, len(ro.reports))
	for _, r := range ro.reports {
		if r.info.Incarnation != "" {
			all[r.info.Incarnation] = r.logEnd
		}
	}
	return all
}

// retain drops the reports of servers that are not in ids.
func (ro *Reports) retain(ids map[string]bool) {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	for id := range ro.reports {
		if !ids[id] {
			delete(ro.reports, id)
		}
	}
}
