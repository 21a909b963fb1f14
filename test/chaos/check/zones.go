package check

import (
	"slices"
	"time"

	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/chaos/history"
)

// checkVoters checks the voters in the autopilot's state. The distant node never votes, and spares take over in time.
func (c *probeChecker) checkVoters(p history.Probe) {
	layout := c.h.Header.Layout
	if !layout.HasZones() || p.Failure != "" {
		return
	}
	if slices.Contains(p.Voters, layout.Distant) {
		c.violateAs("zones", caseTakeover, p, "reported the voters %v, with the non-voter %d", p.Voters, layout.Distant)
	}
	for i := range c.h.Events {
		if e := &c.h.Events[i]; (e.Kind == fault.LoseVoters || e.Kind == fault.Kill) && p.Return <= e.Healed {
			c.checkTakeover(p, e, fault.SlowTakeoverTime)
			if from := p.Invoke - fault.TakeoverTime; e.Injected <= from && c.isSteady(p, e, from) {
				c.checkTakeover(p, e, fault.TakeoverTime)
			}
		}
	}
}

// checkTakeover checks that a node that has been dead for the time limit has lost its vote, if its spare has belonged
// to a healthy majority all that time.
func (c *probeChecker) checkTakeover(p history.Probe, kill *history.Event, limit time.Duration) {
	from := p.Invoke - limit
	if from < kill.Injected || !c.noRestore.Available(0, from, p.Return) {
		return
	}
	// A vote that another zone has taken returns only while all voters are healthy.
	calm := c.isOnlyFault(kill, from, p.Return)
	for _, dead := range kill.Nodes {
		for _, spare := range c.h.Header.Layout.Neighbors(dead) {
			if !c.majority.Available(spare, from, p.Return) {
				continue
			}
			c.judged.add(caseTakeover, uint64(p.Invoke))
			if !slices.Contains(p.Voters, spare) && (calm || slices.Contains(p.Voters, dead)) {
				c.violateAs("zones", caseTakeover, p, "reported the voters %v, although node %d had been dead for %s",
					p.Voters, dead, limit)
			}
		}
	}
}

// isSteady reports whether the leader that answered p has led since from, with no fault but e and no attempt at a
// restore, which blocks changes of the configuration.
func (c *probeChecker) isSteady(p history.Probe, e *history.Event, from time.Duration) bool {
	reportedTerm := func(n *nodeProbes) bool {
		return slices.ContainsFunc(n.tolerance, func(q history.Probe) bool { return q.Term == p.Term && q.Return <= from })
	}
	restoring := func(o *history.Operation) bool { return o.Invoke <= p.Return && from <= o.Return }
	return p.Term != 0 && slices.ContainsFunc(c.nodes, reportedTerm) && c.isOnlyFault(e, from, p.Return) &&
		!slices.ContainsFunc(c.restores, restoring)
}

func (c *probeChecker) isOnlyFault(e *history.Event, from, to time.Duration) bool {
	return !c.faultDuring(from, to, func(other *history.Event) bool { return other != e })
}

// voters returns the nodes whose failure lowers the tolerance that p reports.
func (c *probeChecker) voters(p history.Probe) []int {
	if c.h.Header.Layout.HasZones() {
		return p.Voters
	}
	all := make([]int, len(c.nodes))
	for i := range all {
		all[i] = i
	}
	return all
}
