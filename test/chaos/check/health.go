package check

import (
	"slices"
	"time"

	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/chaos/history"
)

// The bounds that follow from docs/health.md.
const (
	// noticeTime is the time in which a node reports a change of its health. The slowest cause is "behind":
	// five seconds of lag, and five more until the node refuses requests.
	noticeTime = 10 * time.Second
	// autopilotTime adds the interval at which the leader asks the members.
	autopilotTime = noticeTime + 5*time.Second
)

// steadyProbes is the number of answers in a row that make a claim of health. A single one may fall between a
// recovery and the next fault.
const steadyProbes = 3

// checkHealth checks that a node calls itself healthy only if it serves, and always in a healthy majority.
func (c *probeChecker) checkHealth(node int) {
	n, healthy := c.nodes[node], 0
	lastReport := -noticeTime // of a problem
	for _, p := range n.health {
		from := p.Invoke - noticeTime
		if healthy++; p.Failure != "" {
			healthy, lastReport = 0, p.Invoke
		}
		if !n.isObserved(from, p.Invoke) {
			continue
		}
		if c.majority.Available(node, from, p.Return) && c.noRestore.Available(0, p.Invoke, p.Return) {
			if c.count(caseSaysHealthy); healthy == 0 {
				c.violate(caseSaysHealthy, p, "of a healthy majority did not call itself healthy (%s)", outcomeOf(p))
			}
		}
		// A node that has reported one outage gets the time to notice the next, if that begins before the node
		// has had to serve again. Its last report may be a little newer than its recovery.
		hasRecovered := healthy > 0 && lastReport > from
		isNewOutage := hasRecovered && c.isInterrupted(node, max(from, lastReport-maxProbeGap), p.Return+recoveryTime)
		if c.cannotServe(n, from, p.Return) && !isNewOutage && !c.isCutAfterRestore(node, from, p.Invoke) {
			if c.count(caseSaysUnhealthy); healthy >= steadyProbes {
				c.violate(caseSaysUnhealthy, p, "called itself healthy, and had served nothing for %s", noticeTime)
			}
		}
	}
}

// isCutAfterRestore reports whether the distant node is cut off in the interval, during a restore or while it may
// still install the restored state. The node was healthy until the cut, although it has served nothing.
func (c *probeChecker) isCutAfterRestore(node int, from, to time.Duration) bool {
	return c.h.Header.Layout.IsDistant(node) && c.faultDuring(from, to, func(e *history.Event) bool {
		cutAt := max(e.From, e.Injected)
		return cutAt > from && slices.Contains(e.Cut, node) &&
			!c.noRestore.Available(0, max(from, e.From-restoreStall), min(cutAt, to))
	})
}

// isInterrupted reports whether something begins in the interval that may hold up the probes of a node: a restore,
// a change of the leader, or a fault that cuts the node off.
func (c *probeChecker) isInterrupted(node int, from, to time.Duration) bool {
	return !c.noRestore.Available(0, from, to) || c.faultDuring(from, to, func(e *history.Event) bool {
		movesLeader := e.Leader || e.Kind == fault.Transfer
		return max(e.From, e.Injected) > from && (movesLeader || slices.Contains(e.Cut, node))
	})
}

// checkTolerance checks that the failure tolerance counts no node that cannot serve, and no spare.
func (c *probeChecker) checkTolerance(p history.Probe) {
	if p.Failure != "" {
		return
	}
	voters, serving := c.voters(p), 0
	var silent []int
	for _, n := range voters {
		if c.cannotServe(c.nodes[n], p.Invoke-autopilotTime, p.Return) {
			silent = append(silent, n)
		} else {
			serving++
		}
	}
	if c.count(caseTolerance); serving < len(voters) {
		c.count(caseLessTolerance)
	}
	isTooHigh := func() bool { return p.Tolerance > max(0, serving-(len(voters)/2+1)) }
	for _, n := range silent {
		if isTooHigh() && c.servedBriefly(n, p.Invoke-autopilotTime, p.Return) {
			serving++
		}
	}
	if isTooHigh() {
		c.violate(caseTolerance, p, "reported a failure tolerance of %d, and only %d of %d voters had served within %s",
			p.Tolerance, serving, len(voters), autopilotTime)
	}
}

// servedBriefly reports whether a node served a client within the interval, and was interrupted before a probe had
// to succeed. Only a consistent read counts: under load, it needs a node that stores the log.
func (c *probeChecker) servedBriefly(node int, from, to time.Duration) bool {
	return slices.ContainsFunc(c.h.Operations, func(o history.Operation) bool {
		served := isConsistentRead(&o) && int(o.Node) == node && o.Outcome == history.Applied
		return served && from <= o.Invoke && o.Return <= to && c.isInterrupted(node, o.Invoke, o.Return+recoveryTime)
	})
}

// isConsistentRead reports whether an operation needs a read index, and never an entry in the log.
func isConsistentRead(o *history.Operation) bool {
	isRead := o.Kind == history.Lookup || o.Kind == history.ReadSecret || o.Kind == history.ListSecrets
	return isRead && !o.Request.Local
}

// cannotServe reports whether a node served nothing in the interval, nor in the time that a request at its end
// may take. A slow node that the majority needs is healthy. So is a node that refuses only writes, because all
// disks are full.
func (c *probeChecker) cannotServe(n *nodeProbes, from, to time.Duration) bool {
	end := to + max(recoveryTime, c.patience(from, to))
	if !n.servesNothing(from, end) {
		return false
	}
	disksFull := c.faultDuring(from, to, func(e *history.Event) bool { return e.Kind == fault.AllDisksFull })
	return !disksFull || !n.servesReads(from, end)
}
