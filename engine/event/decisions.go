package event

import (
	"slices"

	"github.com/tokengrove/grove/fsm"
)

// keptDecisions is the number of approvals and denials that a Buffer keeps besides its ring, which a
// busy cluster fills within seconds.
const keptDecisions = 1024

// keepIfDecision must be called with the lock held.
func (b *Buffer) keepIfDecision(s *slot) {
	if t := s.event.Type; t != fsm.EventAccessApproved && t != fsm.EventAccessDenied {
		return
	}
	if len(b.decisions) == keptDecisions {
		b.decisions = b.decisions[1:]
	}
	b.decisions = append(b.decisions, s.share(b))
}

// Decisions returns the latest approvals, denials and withdrawals of access requests, the oldest first.
// b may be nil.
func (b *Buffer) Decisions() []*Message {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.decisions)
}
