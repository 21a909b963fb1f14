package members

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
)

// SuffrageVersion is the cluster version from which an operator can promote and demote a node.
const SuffrageVersion = 7

// Suffrage is an operator's decision whether a node votes. It overrides the node's own configuration.
type Suffrage uint8

// The suffrages. Their numbers are on disk; 0 leaves the decision to the node's configuration.
const (
	Voter    Suffrage = 1
	NonVoter Suffrage = 2
)

// PutSuffrage records an operator's decision, so that the autopilot of every later leader follows it.
// It lasts until the node is removed. The command does not change the Raft configuration.
type PutSuffrage struct {
	Node     string   `cbor:"1,keyasint"`
	Suffrage Suffrage `cbor:"2,keyasint"`
}

func (*PutSuffrage) Kind() core.Kind                      { return KindPutSuffrage }
func (*PutSuffrage) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*PutSuffrage) Traits() core.Traits                  { return core.Traits{OperatesCluster: true} }

func (*PutSuffrage) Needs() core.Requirement {
	return core.Since(SuffrageVersion, refusal.SuffrageUnsupported)
}

func (c *PutSuffrage) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	l := Of(m).incarnations[c.Node]
	knownSuffrage := c.Suffrage == Voter || c.Suffrage == NonVoter
	if l.current == "" || !knownSuffrage {
		return core.Refuse(core.Invalid, refusal.InvalidSuffrage, c.Node)
	}
	l.suffrage = c.Suffrage
	Of(m).incarnations[c.Node] = l
	return core.Result{}
}

// Suffrage returns the operator's decision about a node, or 0.
func (ms *Membership) Suffrage(node string) Suffrage { return ms.incarnations[node].suffrage }
