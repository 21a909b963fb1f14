package fsm

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/token"
)

// Preselection prepares the filter of a command outside of Apply.
type Preselection struct{ core *core.Preselection }

// NewPreselection parses the filter of a request.
func NewPreselection(r PreselectionRequest) (*Preselection, error) {
	p, err := core.NewPreselection(r)
	if err != nil {
		return nil, err
	}
	return &Preselection{p}, nil
}

// Freeze freezes the tokens for a command that is about to be proposed.
func (p *Preselection) Freeze(m *Machine, now token.Instant) { p.core.Freeze(m.core, now) }

// Scan selects the frozen tokens, and needs no lock.
func (p *Preselection) Scan(yield func()) error { return p.core.Scan(yield) }

// Offer passes p to m after a successful Scan.
func (p *Preselection) Offer(m *Machine) { p.core.Offer(m.core) }
