package health

import "github.com/tokengrove/grove/fsm"

// probationSteps is how often a node must apply entries to have served a write and a read: twice for its
// backlog, once for the entry in flight, and once for each request.
const probationSteps = 5

// probation keeps a node with a slow disk unhealthy unless it makes progress. The node accepts requests as soon
// as the faster majority is gone. But that majority often returns before the first of them is done, so a load
// balancer would have sent them in vain.
type probation struct {
	problem fsm.HealthProblem
	steps   int // since the last trouble
}

// update takes the fault of an examination, and returns the problem that the node has yet to disprove.
func (p *probation) update(fault fsm.HealthProblem, o *observation, previous *Local) fsm.HealthProblem {
	switch {
	case fault.Cause == fsm.CauseDiskSlow:
		*p = probation{problem: fault}
	case fault.Exists(), o.problem.Exists(), o.OverdueWrites != previous.OverdueWrites:
		p.steps = 0
	case o.slowness() == 0:
		*p = probation{}
	case o.Status.Applied > previous.Status.Applied:
		p.steps++
	}
	if p.steps >= probationSteps {
		return fsm.HealthProblem{}
	}
	return p.problem
}
