package membership

import (
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/fsm"
)

// memberReport is the latest report of a server.
type memberReport struct {
	info       nodeinfo.Info
	receivedAt time.Time
	lag        uint64 // entries behind the leader when it asked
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
func (rs *Reports) reset() {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.reports = map[string]memberReport{}
}

func (rs *Reports) add(id string, r memberReport) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.reports == nil {
		rs.reports = map[string]memberReport{}
	}
	r.logEnd = raftlog.Position{Term: r.info.LastTerm, Index: r.info.LastIndex}
	if old := rs.reports[id]; old.info.Incarnation == r.info.Incarnation && r.logEnd.Behind(old.logEnd) {
		r.logEnd = old.logEnd
	}
	rs.reports[id] = r
}

func (rs *Reports) get(id string) (memberReport, bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	r, ok := rs.reports[id]
	return r, ok
}

// LastSeen returns the time of a server's last report, or zero.
func (rs *Reports) LastSeen(id string) time.Time {
	r, _ := rs.get(id)
	return r.receivedAt
}

// Problem returns the health problem in a server's last report, if any.
func (rs *Reports) Problem(id string) fsm.HealthProblem {
	r, _ := rs.get(id)
	return r.info.Problem
}

// Positions returns the servers' furthest log ends, by incarnation.
func (rs *Reports) Positions() map[string]raftlog.Position {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	all := make(map[string]raftlog.Position, len(rs.reports))
	for _, r := range rs.reports {
		if r.info.Incarnation != "" {
			all[r.info.Incarnation] = r.logEnd
		}
	}
	return all
}

// retain drops the reports of servers that are not in ids.
func (rs *Reports) retain(ids map[string]bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for id := range rs.reports {
		if !ids[id] {
			delete(rs.reports, id)
		}
	}
}
