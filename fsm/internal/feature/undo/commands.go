package undo

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/journal"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/revokedpath"
)

// BeginUndo begins a round of an undo. No command of an undo has a caller: its node has admitted the request.
type BeginUndo struct{}

func (*BeginUndo) Kind() core.Kind                      { return KindBeginUndo }
func (*BeginUndo) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (*BeginUndo) Needs() core.Requirement              { return needsUndo }

func (*BeginUndo) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	watchOf(m).keepOpen(m)
	return core.Result{}
}

// FinishUndo records that a request is undone. The watch stays open for other undos, and for the
// revocations that the last step has overtaken.
type FinishUndo struct {
	Request string `cbor:"1,keyasint"`
	// Incomplete reports that the undo has a shortfall; see restore.UndoReport.Shortfall.
	Incomplete bool `cbor:"2,keyasint,omitempty"`
}

func (*FinishUndo) Kind() core.Kind                      { return KindFinishUndo }
func (*FinishUndo) GoingBack(*core.Machine) core.Outcome { return core.Undone }

func (c *FinishUndo) Needs() core.Requirement {
	if c.Incomplete {
		return core.Since(core.IdentityUndoVersion, refusal.UndoUnsupported)
	}
	return needsUndo
}

func (c *FinishUndo) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	Undone(m).add(c.Request)
	journal.Of(m).RecordUndo(c.Request, x.At, c.Incomplete)
	return core.Result{}
}

// Basis names the state on which an undo has planned a step.
type Basis struct {
	Run  string              `cbor:"1,keyasint"` // unique for each undo
	Seen revokedpath.Version `cbor:"2,keyasint"`
}

// isOutdated reports whether the watch cannot tell all that has happened since. That includes the steps of
// another undo: a token that it has returned may be used up by now.
func (b Basis) isOutdated(m *core.Machine) bool {
	w := watchOf(m)
	return !w.isOpen() || b.Seen.Restores != m.StateVersion().Restores || b.Seen.Index < w.Floor ||
		b.Run != w.Run && b.Seen.Index < w.Stepped
}

func (b Basis) recordStep(m *core.Machine) {
	w := watchOf(m)
	if w.keepOpen(m); w.Run != b.Run {
		w.Floor = max(w.Floor, w.Stepped)
	}
	w.Run, w.Stepped = b.Run, m.Index()
}

// UndoStep is a command that brings back an object. It is stale if one of Names was ended after its plan.
type UndoStep struct {
	Basis Basis     `cbor:"1,keyasint"`
	Names []string  `cbor:"2,keyasint,omitempty"`
	Inner core.Kind `cbor:"3,keyasint"`
	Body  []byte    `cbor:"4,keyasint"`
	// Namespace, unless it is empty, is the one in which the command acts. Its names are keys in any case.
	Namespace namespace.ID `cbor:"5,keyasint,omitempty"`

	command core.Command // the decoded Inner and Body
}

// stepLayer lets an UndoStep wrap no other wrapper.
const stepLayer = 1

// NewUndoStep wraps c.
func NewUndoStep(b Basis, names []string, c core.Command) (*UndoStep, error) {
	s := &UndoStep{Basis: b, Names: names}
	return s, core.Enclose(s, &s.Inner, &s.Body, c)
}

func (*UndoStep) Kind() core.Kind                      { return KindUndoStep }
func (*UndoStep) GoingBack(*core.Machine) core.Outcome { return core.AsInner }
func (*UndoStep) Traits() core.Traits                  { return core.Traits{Layer: stepLayer} }
func (*UndoStep) Needs() core.Requirement              { return needsUndo }
func (c *UndoStep) Wrapped() core.Command              { return c.command }

func (c *UndoStep) AfterDecode(decode core.InnerDecoder) (err error) {
	c.command, err = decode(stepLayer, c.Inner, c.Body)
	return err
}

func (c *UndoStep) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	if c.Basis.isOutdated(m) || watchOf(m).sawAfter(c.Basis.Seen.Index, c.Names...) {
		return core.Result{Stale: true}
	}
	r := m.ApplyIn(c.Namespace, c.command)
	if r.Code == 0 && !r.Stale {
		c.Basis.recordStep(m)
	}
	return r
}
