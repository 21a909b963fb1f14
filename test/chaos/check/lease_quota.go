package check

import (
	"fmt"
	"net/http"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// leaseQuota holds a history's facts about one lease count quota.
type leaseQuota struct {
	put                 *history.Operation // nil unless it succeeded
	logins, revocations []*history.Operation
	// until is the start of the first restore that may have undone operations of the quota. Later
	// logins are not judged.
	until time.Duration
}

// leaseQuotas returns the quotas of a history in the order of their first operation.
func (x *index) leaseQuotas() []*leaseQuota {
	var all []*leaseQuota
	byID := map[uint64]*leaseQuota{}
	for i := range x.h.Operations {
		o := &x.h.Operations[i]
		if o.Kind < history.PutQuota || o.Kind > history.ManageQuota {
			continue
		}
		q := byID[o.Request.ID]
		if q == nil {
			q = &leaseQuota{until: x.nextRestore(o.Invoke)}
			byID[o.Request.ID], all = q, append(all, q)
		}
		switch {
		case o.Kind == history.PutQuota && o.Outcome == history.Applied:
			q.put = o
		case o.Kind == history.QuotaLogin:
			q.logins = append(q.logins, o)
		case o.Kind == history.QuotaRevoke:
			q.revocations = append(q.revocations, o)
		}
	}
	return all
}

// quotaViolations checks P15: a quota is never exceeded, and refuses only while it is full.
func (x *index) quotaViolations() (found []Violation) {
	for _, q := range x.leaseQuotas() {
		for _, o := range q.logins {
			if q.put != nil && o.Invoke > q.put.Return && o.Return < q.until && !o.Failed() {
				found = append(found, x.checkQuotaLogin(q, o)...)
			}
		}
	}
	return found
}

func (x *index) checkQuotaLogin(q *leaseQuota, o *history.Operation) []Violation {
	limit, mayBeRevoked := int(q.put.Request.Uses), mayHaveAppliedBy(q.revocations, o.Return)
	if appliedBy(q.logins, o.Invoke-1)-mayBeRevoked >= limit {
		x.judged.add(caseQuotaFull, o.Number)
	}
	if living := appliedBy(q.logins, o.Return) - mayBeRevoked; o.Outcome == history.Applied && living > limit {
		text := fmt.Sprintf("quota %d has the limit %d, and at least %d tokens lived after a login on node %d",
			o.Request.ID, limit, living, o.Node)
		return []Violation{{"P15", 0, text, proof(q.put, o)}}
	}
	others := mayHaveAppliedBy(q.logins, o.Return)
	if o.Outcome == history.Applied {
		others--
	}
	most := others - appliedBy(q.revocations, o.Invoke-1)
	if most >= limit {
		return nil
	}
	x.judged.add(caseQuotaRoom, o.Number)
	if others >= limit {
		x.judged.add(caseQuotaFreed, o.Number)
	}
	if o.Answer.Status != http.StatusTooManyRequests {
		return nil
	}
	text := fmt.Sprintf("quota %d has the limit %d, and refused a login on node %d while at most %d tokens lived",
		o.Request.ID, limit, o.Node, most)
	return []Violation{{"P15", 0, text, proof(q.put, o)}}
}

// appliedBy counts the operations that have certainly taken effect by a moment.
func appliedBy(ops []*history.Operation, at time.Duration) (n int) {
	for _, o := range ops {
		if o.Outcome == history.Applied && o.Return <= at {
			n++
		}
	}
	return n
}

// mayHaveAppliedBy counts the operations that may have taken effect by a moment.
func mayHaveAppliedBy(ops []*history.Operation, at time.Duration) (n int) {
	for _, o := range ops {
		if mayHaveApplied(o) && o.Invoke <= at {
			n++
		}
	}
	return n
}
