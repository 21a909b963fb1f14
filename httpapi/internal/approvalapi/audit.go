package approvalapi

import (
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// audit adds the request and its parties to the response record. A refused step keeps the last
// description, so a handler names the caller as a party only after its command has succeeded.
func (r *openRequest) audit(rq *request.Context, step string, approvals []fsm.Approval) {
	record := &audit.AccessRequest{
		ID: string(r.ID), Step: step, Offer: r.Offer, Policies: r.offer.Policies, TTL: wire.Seconds(r.TTL),
		Reason: r.Reason, Requester: auditedParty(&r.Requester),
	}
	for i := range approvals {
		record.Approvers = append(record.Approvers, auditedParty(&approvals[i].Party))
	}
	rq.Outcome.AccessRequest = record
}

func auditedParty(p *fsm.Party) audit.AccessParty {
	return audit.AccessParty{DisplayName: p.Login.DisplayName, EntityID: p.Entity, Owner: p.Name}
}
