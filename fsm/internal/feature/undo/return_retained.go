package undo

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/restore"
)

// ReturnRetained undoes a request in one step and without an archive. It brings back the mounts and the
// namespace that recovery.Retained has of the request, and no token or lease.
type ReturnRetained struct {
	Request string `cbor:"1,keyasint"`
	To      string `cbor:"2,keyasint,omitempty"` // see recovery.PlanRetained
}

func (*ReturnRetained) Kind() core.Kind                      { return KindReturnRetained }
func (*ReturnRetained) GoingBack(*core.Machine) core.Outcome { return core.RemovalsHold }
func (*ReturnRetained) Needs() core.Requirement              { return core.RetentionRequirement }

// Apply works in a full budget too, because the retained content already has the memory.
func (c *ReturnRetained) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	plan, r := recovery.PlanRetained(m, c.Request, c.To, x.At)
	if r.Code != 0 {
		return r
	}
	plan.Apply(m, x)
	return new(FinishUndo{Request: c.Request}).Apply(m, x)
}

// PreviewRetained returns the report and the plan of a ReturnRetained, or its refusal. It only reads m.
func PreviewRetained(m *core.Machine, ask Request, to string) (restore.UndoReport, *recovery.RetainedReturn, error) {
	plan, r := recovery.PlanRetained(m, ask.ID, to, m.Meta.Now(ask.Now))
	if r.Code != 0 {
		return restore.UndoReport{}, nil, core.Errorf(r.Code, "%s", r.Refusal.Error())
	}
	report := restore.NewUndoReport(ask.ID, ask.DryRun, m.Calendar().Time(plan.At))
	for _, t := range plan.Things() {
		t.Name = m.Namespaces.Table.Show(t.Name)
		report.Add(t)
	}
	return report, plan, nil
}
