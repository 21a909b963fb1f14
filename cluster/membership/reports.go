package membership

import (
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/raftlog"
)

// memberReport is what a server has said of itself last.
type memberReport struct {
	info       nodeinfo.Info
	receivedAt time.Time
	lag        uint64 // entries, when it said so
	// logEnd is the furthest end of its log that it has reported. An older copy of its data
	// directory reports an earlier one, and must still be recognised then.
	logEnd raftlog.Position
}

// Reports remembers the reports of the servers, on a node that leads.
type Reports struct {
	mu      sync.Mutex
	reports map[string]memberReport // by ID
}

// reset forgets everything: what was said in an earlier reign is old.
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

// LastSeen is when a server said something, zero if it has not.
func (ro *Reports) LastSeen(id string) time.Time {
	r, _ := ro.get(id)
	return r.receivedAt
}

// Positions returns how far the logs of the servers went, by the birth of their data directories.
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

// retain forgets whoever is not in ids.
func (ro *Reports) retain(ids map[string]bool) {
	ro.mu.Lock()
	defer ro.mu.Unlock()
	for id := range ro.reports {
		if !ids[id] {
			delete(ro.reports, id)
		}
	}
}
