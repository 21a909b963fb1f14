package undo

import (
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// ReturnChildren takes back the effect of a RevokeOrphan on the descendants of its token. Result.Report has
// an outcome for each of Attach. The command only restricts tokens, so it need not consult the names of the Watch.
type ReturnChildren struct {
	Basis  Basis            `cbor:"1,keyasint"`
	Ended  token.Instant    `cbor:"2,keyasint"` // the time of the undone request
	Parent token.Accessor   `cbor:"3,keyasint"`
	Attach []token.Accessor `cbor:"4,keyasint,omitempty"` // orphans that become children of Parent
}

// The bounds of a ReturnChildren. A tree moves in one step, because its parts would otherwise escape its top.
const (
	maxStepChildren = 256    // in Attach
	MaxMovedTokens  = 10_000 // in the trees of Attach
)

func (*ReturnChildren) Kind() core.Kind         { return KindReturnChildren }
func (*ReturnChildren) Needs() core.Requirement { return needsUndo }

// GoingBack leaves the repetition to losses.followAttachment.
func (*ReturnChildren) GoingBack(*core.Machine) core.Outcome { return core.TokensHold }

func (c *ReturnChildren) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	if len(c.Attach) > maxStepChildren {
		return core.Refuse(core.Invalid, refusal.InvalidRecovery)
	} else if c.Basis.isOutdated(m) {
		return core.Result{Stale: true}
	}
	outcomes, room := make([]outcome, len(c.Attach)), MaxMovedTokens
	for i, a := range c.Attach {
		outcomes[i] = attach(m, a, c.Parent, &room)
	}
	m.Rules.Epoch++ // as in ReturnTokens
	c.Basis.recordStep(m)
	w := watchOf(m)
	w.Epoch, w.LastEnded = m.Epoch(), max(w.LastEnded, c.Ended)
	return core.Result{Report: string(outcomes)}
}

// attach moves the tree of an orphan below parent, and subtracts the visited tokens from room.
func attach(m *core.Machine, orphan, parent token.Accessor, room *int) outcome {
	top, above := findLive(m, orphan), findLive(m, parent)
	if top == 0 || above == 0 {
		return putOff
	}
	tree, fits := m.Tokens.Forest.SubtreesWithin([]forest.Ref{top}, *room)
	if *room -= len(tree); !fits || !m.Tokens.AttachTree(tree, above) {
		return putOff
	}
	m.Meta.Events.AddToken(core.EventTokenRenewed, CauseUndo, m.Tokens.Forest.Token(top)) // clients drop what they cached
	return returned
}

func findLive(m *core.Machine, a token.Accessor) forest.Ref {
	return m.Tokens.FindLive(core.Target{Accessor: a})
}
