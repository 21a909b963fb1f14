package check

import (
	"slices"

	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/chaos/history"
)

// checkVoters checks the voters in the autopilot's state. The distant node never votes. A node that has been dead
// for fault.TakeoverTime has lost its vote, if its spare has belonged to a healthy majority all that time.
func (c *probeChecker) checkVoters(p history.Probe) {
	layout := c.h.Header.Layout
	if !layout.HasZones() || p.Failure != "" {
		return
	}
	if slices.Contains(p.Voters, layout.Distant) {
		c.violateAs("zones", caseTakeover, p, "reported the voters %v, with the non-voter %d", p.Voters, layout.Distant)
	}
	from := p.Invoke - fault.TakeoverTime
	for _, e := range c.h.Events {
		if e.Kind != fault.LoseVoters && e.Kind != fault.Kill || from < e.Injected || e.Healed < p.Return ||
			!c.noRestore.Available(0, from, p.Return) {
			continue
		}
		// A vote that another zone has taken returns only while all voters are healthy.
		calm := !c.faultDuring(from, p.Return, func(other *history.Event) bool { return other.From != e.From })
		for _, dead := range e.Nodes {
			for _, spare := range layout.Neighbors(dead) {
				if !c.majority.Available(spare, from, p.Return) {
					continue
				}
				if c.count(caseTakeover); !slices.Contains(p.Voters, spare) && (calm || slices.Contains(p.Voters, dead)) {
					c.violateAs("zones", caseTakeover, p, "reported the voters %v, although node %d had been dead for %s",
						p.Voters, dead, fault.TakeoverTime)
				}
			}
		}
	}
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
