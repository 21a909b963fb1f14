package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/chaos/history"
)

// The bounds of P20 in docs/concepts.md.
const (
	// recoveryTime is the time after a fault in which a healthy majority is back at its own speed.
	recoveryTime = 5 * time.Second
	// A median is at that speed if it is under slowFactor times the normal one, or if it exceeds the normal
	// one by less than toleratedDelay. A leader that costs less does not count as slow; see docs/leader.md.
	slowFactor     = 3
	toleratedDelay = 40 * time.Millisecond
)

// medianProbes is the number of probes from which a median is taken.
const medianProbes = 16

// checkHealthyMajority checks that a node of a healthy majority serves within recoveryTime after p began.
func (c *probeChecker) checkHealthyMajority(p history.Probe) {
	n, from, to := c.nodes[p.Node], p.Invoke, p.Invoke+recoveryTime
	if !c.majority.Available(p.Node, from, to) || !n.isObserved(from, to) || !c.isUndisturbed(from, to) {
		return
	}
	if c.count(caseServes); c.inSpell(from) {
		c.count(caseServesInSpell)
	}
	if n.servesNothing(from, to) {
		c.violate(caseServes, p, "of a healthy majority served nothing for %s (%s)", recoveryTime, outcomeOf(p))
	}
}

// checkSlowMajority checks that a node serves at all if it belongs to a majority that can talk and write.
// Further faults do not extend the time, and a fault excuses nothing once it is healed.
func (c *probeChecker) checkSlowMajority(p history.Probe) {
	n, from := c.nodes[p.Node], p.Invoke
	patience := c.patience(from, from+fault.SlowFailover)
	to := from + max(patience, fault.SlowFailover)
	excuses := func(e *history.Event) bool {
		return from <= cmp.Or(e.Healed, e.To) && slices.Contains(e.Cut, p.Node) && !slices.Contains(e.Slow, p.Node)
	}
	if !n.isObserved(from, to) || c.faultDuring(from, to, excuses) {
		return
	}
	c.count(caseServesSlowly)
	if c.faultDuring(from, from, func(e *history.Event) bool { return e.Patience > 0 && to <= e.Healed }) {
		c.count(caseNeedsSickNode)
	}
	if n.servesNothing(from, to) {
		c.violate(caseServesSlowly, p, "of a majority that can talk and write served nothing for %s (%s)",
			to-from, outcomeOf(p))
	}
}

// checkCutLink checks that one end of a cut link serves. The other rules excuse both, because either may lead.
func (c *probeChecker) checkCutLink(p history.Probe) {
	from, to := p.Invoke, p.Invoke+recoveryTime
	i := slices.IndexFunc(c.h.Events, func(e history.Event) bool {
		return e.Kind == fault.CutLink && e.Nodes[0] == p.Node && e.From <= from && to <= e.To
	})
	if i < 0 || !c.isUndisturbed(from, to) ||
		c.faultDuring(from, to, func(e *history.Event) bool { return len(e.Cut) == len(c.nodes) }) {
		return
	}
	c.count(caseCutLink)
	if c.nodes[p.Node].servesNothing(from, to) && c.nodes[c.h.Events[i].Nodes[1]].servesNothing(from, to) {
		c.violate(caseCutLink, p, "and the other end of its cut link served nothing for %s", recoveryTime)
	}
}

// normalLatency returns the median of the healthy nodes of a node's region between the spells, or 0 if there are
// too few probes.
func (c *probeChecker) normalLatency(kind history.ProbeKind, node int) time.Duration {
	var normal []history.Probe
	isDistant := c.h.Header.Layout.IsDistant
	for _, p := range c.h.Probes {
		if p.Kind == kind && p.Failure == "" && isDistant(p.Node) == isDistant(node) &&
			!c.inSpell(p.Invoke) && c.majority.Available(p.Node, p.Invoke, p.Return) {
			normal = append(normal, p)
		}
	}
	if len(normal) < medianProbes {
		return 0
	}
	return medianLatency(normal)
}

// checkSpeed checks the medians of a healthy node in the spells, from recoveryTime after each other change.
// normal and control are the usual medians of the service and of the health checks.
func (c *probeChecker) checkSpeed(node int, normal, control time.Duration) {
	n := c.nodes[node]
	settled := slices.DeleteFunc(slices.Clone(n.service), func(p history.Probe) bool {
		from, to := p.Invoke-recoveryTime, p.Invoke
		changes := func(e *history.Event) bool { return max(e.From, e.Injected) > from || e.To < to }
		return !c.inSpell(to) || !c.majority.Available(node, from, to) || !n.isObserved(from, to) ||
			c.faultDuring(from, to, changes) || !c.noRestore.Available(0, to, to) || c.inSickRestore(to)
	})
	for ; normal > 0 && len(settled) >= medianProbes; settled = settled[medianProbes:] {
		c.count(caseSpeed)
		normal := time.Duration(float64(normal) * n.machineSlowdown(settled[:medianProbes], control))
		if got := medianLatency(settled[:medianProbes]); got >= max(slowFactor*normal, normal+toleratedDelay) {
			c.violate(caseSpeed, settled[medianProbes/2], "of a healthy majority had a median of %s, and normally has %s",
				got.Round(time.Millisecond), normal.Round(100*time.Microsecond))
		}
	}
}

// machineSlowdown returns how much slower than usual the test machine was during some probes, from 1 to 3.
// The health checks that began with them are the control: they need a processor, but no disk and no other node.
func (n *nodeProbes) machineSlowdown(during []history.Probe, usual time.Duration) float64 {
	var control []history.Probe
	for _, h := range n.health {
		beganWith := func(p history.Probe) bool { return (p.Invoke - h.Invoke).Abs() < history.ProbeInterval/2 }
		if h.Failure == "" && slices.ContainsFunc(during, beganWith) {
			control = append(control, h)
		}
	}
	if usual == 0 || len(control) < len(during)/2 {
		return 1
	}
	return min(3, max(1, float64(medianLatency(control))/float64(usual)))
}

// inSickRestore reports whether a restore through a sick node is in progress. That node answers when it has
// caught up, so the end of the attempt does not tell when the writes were stopped.
func (c *probeChecker) inSickRestore(at time.Duration) bool {
	return slices.ContainsFunc(c.restores, func(o *history.Operation) bool {
		return o.Invoke <= at && at <= o.Return && !c.majority.Available(int(o.Node), at, at)
	})
}

// medianLatency counts a failure as at least recoveryTime, so that quick refusals do not look fast.
func medianLatency(probes []history.Probe) time.Duration {
	latencies := make([]time.Duration, len(probes))
	for i, p := range probes {
		if latencies[i] = p.Return - p.Invoke; p.Failure != "" {
			latencies[i] = max(latencies[i], recoveryTime)
		}
	}
	slices.Sort(latencies)
	return latencies[len(latencies)/2]
}

func outcomeOf(p history.Probe) string {
	return cmp.Or(p.Failure, "a success") + " after " + (p.Return - p.Invoke).Round(time.Millisecond).String()
}
