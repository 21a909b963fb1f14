package leases

import (
	"strings"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/refusal"
)

// maxRefusalEvents bounds the events of one RecordQuotaRefusals, so that a flood of refused requests
// does not push all other events out of the nodes' buffers.
const maxRefusalEvents = 1024

// RecordQuotaRefusals reports the requests that a node has refused by a precheck. They thus get the
// same events and counts on all nodes as the refusals by Apply. It changes no state.
type RecordQuotaRefusals struct {
	// Quota and Limit are the fields Quota and Count of the event EventQuotaExceeded.
	Quota    string `cbor:"1,keyasint"`
	Limit    uint64 `cbor:"2,keyasint"`
	Requests uint64 `cbor:"3,keyasint"`
}

func (*RecordQuotaRefusals) Kind() core.Kind                      { return KindRecordQuotaRefusals }
func (*RecordQuotaRefusals) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (*RecordQuotaRefusals) Traits() core.Traits                  { return core.Traits{OperatesCluster: true} }

func (*RecordQuotaRefusals) Needs() core.Requirement {
	return core.Since(core.PrecheckVersion, refusal.QuotaUnsupported)
}

func (c *RecordQuotaRefusals) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	QuotasOf(m).noteRefusals(strings.TrimPrefix(c.Quota, quota.LeaseCount+"/"), c.Limit, c.Requests)
	return core.Result{}
}

// noteRefusals counts requests that a limit of the named quota has refused, and adds their events.
func (qs *LeaseQuotas) noteRefusals(name string, limit, requests uint64) {
	if _, exists := ordered.Get(qs.byName, name); exists && !qs.meta.Prechecking {
		qs.violations[name] += requests
	}
	detail := &core.EventDetail{Quota: quota.LeaseCount + "/" + name, Count: limit}
	for range min(requests, maxRefusalEvents) {
		qs.meta.Events.Add(core.Event{Type: EventQuotaExceeded, Detail: detail})
	}
}
