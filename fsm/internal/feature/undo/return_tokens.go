package undo

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// ReturnTokens adds ended tokens again, parents before their children. Result.Count is the number of those
// that return, and Result.Report has an outcome for each.
type ReturnTokens struct {
	Basis  Basis            `cbor:"1,keyasint"`
	Ended  token.Instant    `cbor:"2,keyasint"` // the time of the undone request
	Tokens []ReturningToken `cbor:"3,keyasint"`
}

// MaxStepTokens bounds ReturnTokens.Tokens.
const MaxStepTokens = 512

// outcome is what a step has done with one token. The numbers are on disk: never reuse one.
type outcome byte

const (
	returned         outcome = 1
	putOff           outcome = 2
	parentMissing    outcome = 3
	idTaken          outcome = 4
	mountMissing     outcome = 5
	otherCustomer    outcome = 6
	notAdmitted      outcome = 7
	sourceEnded      outcome = 8
	namespaceMissing outcome = 9
)

// CauseUndo is the cause in the events of an undo.
const CauseUndo = "undo"

func (*ReturnTokens) Kind() core.Kind                  { return KindReturnTokens }
func (*ReturnTokens) Needs() core.Requirement          { return needsUndo }
func (*ReturnTokens) Growth(*core.Machine) core.Growth { return core.OrdinaryGrowth }

// GoingBack gives the tokens again that the moment had; see losses.followReturn.
func (*ReturnTokens) GoingBack(*core.Machine) core.Outcome { return core.RemovalsHold }

func (c *ReturnTokens) Apply(m *core.Machine, _ *core.ApplyContext) (r core.Result) {
	if len(c.Tokens) > MaxStepTokens {
		return core.Refuse(core.Invalid, refusal.InvalidRecovery)
	} else if c.Basis.isOutdated(m) {
		return core.Result{Stale: true}
	}
	w, outcomes := watchOf(m), make([]outcome, len(c.Tokens))
	m.Rules.Epoch++ // tells the revocations that this step has overtaken
	for i := range c.Tokens {
		t := &c.Tokens[i]
		if w.mayHaveEnded(m, c.Basis.Seen.Index, t, m.Tokens.FindStored(core.Target{Accessor: t.Parent})) {
			outcomes[i] = putOff
		} else if outcomes[i] = t.insert(m); outcomes[i] == returned {
			r.Count++
		}
	}
	if r.Count > 0 {
		c.Basis.recordStep(m)
		w.Epoch, w.LastEnded = m.Epoch(), max(w.LastEnded, c.Ended)
	}
	r.Report = string(outcomes)
	return r
}
