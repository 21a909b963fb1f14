package check

import (
	"fmt"
	"net/http"

	"github.com/tokengrove/grove/test/chaos/history"
)

// budgetViolations checks P12: a budget admits no more than its limit, and refuses only a request
// that it cannot pay for.
func (x *index) budgetViolations() (found []Violation) {
	var order []uint64
	requests := map[uint64][]*history.Operation{}
	for i := range x.h.Operations {
		if o := &x.h.Operations[i]; o.Kind == history.SpendBudget {
			if requests[o.Request.ID] == nil {
				order = append(order, o.Request.ID)
			}
			requests[o.Request.ID] = append(requests[o.Request.ID], o)
		}
	}
	for _, id := range order {
		// A restore may lose the writes that overlap it.
		until := x.nextRestore(requests[id][0].Invoke)
		for _, o := range requests[id] {
			if !o.Failed() && o.Return < until {
				found = append(found, x.checkSpending(o, requests[id])...)
			}
		}
	}
	return found
}

// checkSpending judges one answered request among all requests of its budget.
func (x *index) checkSpending(o *history.Operation, all []*history.Operation) []Violation {
	// The other requests have certainly spent before when o began, and least when it returned. They
	// have spent no more than most.
	var before, least, most int32
	for _, other := range all {
		if other == o || other.Invoke > o.Return || other.Outcome == history.Not || isOverBudget(other) {
			continue
		}
		most += other.Request.Cost
		if other.Outcome == history.Applied && other.Return <= o.Return {
			least += other.Request.Cost
		}
		if other.Outcome == history.Applied && other.Return < o.Invoke {
			before += other.Request.Cost
		}
	}
	limit, cost := o.Request.Uses, o.Request.Cost
	switch {
	case before+cost > limit:
		x.judged.add(caseBudgetEmpty, o.Number)
	case most+cost <= limit:
		x.judged.add(caseBudgetLeft, o.Number)
	default:
		x.judged.add(caseBudgetRace, o.Number)
	}
	if o.Request.Customer {
		x.judged.add(caseCustomerBudget, o.Number)
	}
	if o.Answer.Shared {
		x.judged.add(caseSharedSpending, o.Number)
	}
	var text string
	switch {
	case o.Outcome == history.Applied && least+cost > limit:
		text = fmt.Sprintf("budget %d has %d requests, and had admitted %d after a request to node %d",
			o.Request.ID, limit, least+cost, o.Node)
	case isOverBudget(o) && most+cost <= limit:
		text = fmt.Sprintf("budget %d has %d requests, and node %d refused a cost of %d when at most %d were spent",
			o.Request.ID, limit, o.Node, cost, most)
	default:
		return nil
	}
	return []Violation{{"P12", 0, text, proof(o)}}
}

func isOverBudget(o *history.Operation) bool { return o.Answer.Status == http.StatusTooManyRequests }
