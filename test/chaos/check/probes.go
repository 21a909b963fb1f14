package check

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/chaos/history"
)

const (
	// maxProbeGap is the longest time between two probes in which a node still counts as observed.
	maxProbeGap = 4 * history.ProbeInterval
	// restoreStall is the time before the end of a restore in which it may stop the writes. An attempt that
	// waits at a sick node for longer excuses no more than that.
	restoreStall = 3 * time.Second
)

// nodeProbes holds the probes of one node, each kind in the order of their starts.
type nodeProbes struct {
	service, read, health, tolerance []history.Probe
	// firstSuccess[i] is the earliest return of a success in service[i:].
	firstSuccess []time.Duration
	observed     intervals
}

func newNodeProbes(all []history.Probe, node int) *nodeProbes {
	ofKind := func(kind history.ProbeKind) (found []history.Probe) {
		for _, p := range all {
			if p.Node == node && p.Kind == kind {
				found = append(found, p)
			}
		}
		slices.SortFunc(found, func(a, b history.Probe) int { return cmp.Compare(a.Invoke, b.Invoke) })
		return found
	}
	n := &nodeProbes{
		service: ofKind(history.ServiceProbe), health: ofKind(history.HealthProbe),
		read: ofKind(history.ReadProbe), tolerance: ofKind(history.ToleranceProbe),
	}
	n.firstSuccess = append(make([]time.Duration, len(n.service)), math.MaxInt64)
	for i, p := range slices.Backward(n.service) {
		if n.firstSuccess[i] = n.firstSuccess[i+1]; p.Failure == "" {
			n.firstSuccess[i] = min(n.firstSuccess[i], p.Return)
		}
	}
	for _, p := range n.service {
		if last := len(n.observed) - 1; last >= 0 && p.Invoke-n.observed[last].to <= maxProbeGap {
			n.observed[last].to = p.Invoke
		} else {
			n.observed = append(n.observed, interval{p.Invoke, p.Invoke})
		}
	}
	return n
}

// isObserved reports whether probes began during the whole interval.
func (n *nodeProbes) isObserved(from, to time.Duration) bool {
	return slices.ContainsFunc(n.observed, func(i interval) bool { return i.from <= from && to <= i.to })
}

// servesNothing reports whether the node was observed, and no probe both began and succeeded in the interval.
func (n *nodeProbes) servesNothing(from, to time.Duration) bool {
	i := sort.Search(len(n.service), func(i int) bool { return n.service[i].Invoke >= from })
	return n.firstSuccess[i] > to && n.isObserved(from, to)
}

// servesReads reports whether a read probe both began and succeeded in the interval.
func (n *nodeProbes) servesReads(from, to time.Duration) bool {
	return slices.ContainsFunc(n.read, func(p history.Probe) bool {
		return p.Failure == "" && from <= p.Invoke && p.Return <= to
	})
}

// probeChecker checks P20.
type probeChecker struct {
	*index
	nodes     []*nodeProbes
	majority  Availability         // of the nodes that belong to a healthy majority
	noRestore Availability         // of node 0
	restores  []*history.Operation // the attempts that may have had an effect
	found     []Violation
	// lastBroken has the time of the last violation of each rule at each node.
	lastBroken map[nodeRule]time.Duration
}

type nodeRule struct {
	node int
	rule Case
}

// probeViolations checks P20 and the voters, if the run has sick spells or zones.
func (x *index) probeViolations(s Availability) []Violation {
	if !x.h.Header.Spells && !x.h.Header.Layout.HasZones() {
		return nil
	}
	c := &probeChecker{
		index: x, majority: s, noRestore: outsideRestores(x.h, restoreStall), lastBroken: map[nodeRule]time.Duration{},
	}
	for node := range x.h.Header.Nodes {
		c.nodes = append(c.nodes, newNodeProbes(x.h.Probes, node))
	}
	for i := range x.h.Operations {
		if o := &x.h.Operations[i]; o.Kind == history.Restore &&
			(o.Outcome == history.Applied || o.Outcome == history.Unknown) {
			c.restores = append(c.restores, o)
		}
	}
	for node, n := range c.nodes {
		for _, p := range n.service {
			c.checkHealthyMajority(p)
			c.checkSlowMajority(p)
			c.checkCutLink(p)
		}
		c.checkSpeed(node, c.normalLatency(history.ServiceProbe, node), c.normalLatency(history.HealthProbe, node))
		c.checkHealth(node)
		for _, p := range n.tolerance {
			c.checkTolerance(p)
			c.checkVoters(p)
		}
	}
	for _, rule := range []Case{caseServesInSpell, caseSpeed, caseSaysHealthy, caseTolerance} {
		if len(x.judged[rule]) == 0 && x.h.Header.Spells {
			c.found = append(c.found, Violation{Promise: "P20", Text: fmt.Sprintf("the run has no case of %q", rule)})
		}
	}
	return c.found
}

// count counts one more case of a rule.
func (c *probeChecker) count(rule Case) { c.judged.add(rule, uint64(len(c.judged[rule]))) }

// violate reports that a probe breaks a rule of P20.
func (c *probeChecker) violate(rule Case, p history.Probe, format string, args ...any) {
	c.violateAs("P20", rule, p, format, args...)
}

// violateAs reports that a probe breaks a rule of a promise, unless it only continues the previous violation.
func (c *probeChecker) violateAs(promise string, rule Case, p history.Probe, format string, args ...any) {
	key := nodeRule{p.Node, rule}
	last, broken := c.lastBroken[key]
	if c.lastBroken[key] = p.Invoke; broken && p.Invoke-last < noticeTime {
		return
	}
	text := fmt.Sprintf("at %.1f s, node %d ", p.Invoke.Seconds(), p.Node) + fmt.Sprintf(format, args...)
	for _, e := range c.h.Events {
		if e.From <= p.Invoke && p.Invoke <= e.To {
			text += fmt.Sprintf("; %s of %v since %.1f s", e.Kind, e.Nodes, e.From.Seconds())
		}
	}
	c.found = append(c.found, Violation{Promise: promise, Text: text})
}

func (c *probeChecker) inSpell(at time.Duration) bool {
	return c.faultDuring(at, at, func(e *history.Event) bool { return e.Spell })
}

// isUndisturbed reports whether no fault began and no restore stopped the writes in the interval.
func (c *probeChecker) isUndisturbed(from, to time.Duration) bool {
	return c.noRestore.Available(0, from, to) &&
		!c.faultDuring(from, to, func(e *history.Event) bool { return max(e.From, e.Injected) > from })
}

// patience returns the time that a majority gets if it needs a sick node in the interval, and otherwise 0.
func (c *probeChecker) patience(from, to time.Duration) (longest time.Duration) {
	sickness := ""
	for i := range c.h.Events {
		if e := &c.h.Events[i]; e.From <= to && from <= e.To {
			if longest = max(longest, e.Patience); e.Spell {
				sickness = e.Kind
			}
		}
	}
	restores := 0
	for _, r := range c.restores { // in order, because one client makes them
		if longest > 0 && from <= r.Return+fault.RestoreTime(sickness) && r.Invoke <= from+longest {
			restores++
			longest = max(longest, fault.FailoverTime(sickness, restores))
		}
	}
	return longest
}
