package revoker

import (
	"cmp"

	"github.com/tokengrove/grove/fsm/namespace"
)

// teamShare is the part of Limits.Concurrency that a child of the root namespace gets together with all below it.
// Without it, a team with many silent services would occupy every attempt.
const teamShare = 16

// team counts the calls of one such child. It exists while it has targets.
type team struct {
	id      namespace.ID
	targets int
	calls   int
	held    []*target // wait for the end of one of its calls; they count as ready
}

// joinTeam returns the team of a new target, or nil in the root namespace. A deleted namespace is a team of its own.
func (s *schedule) joinTeam(leaseID string) *team {
	id := namespace.Of(leaseID)
	if id == namespace.Root {
		return nil
	}
	id = cmp.Or(s.namespaces.TeamOf(id), id)
	if s.teams[id] == nil {
		s.teams[id] = &team{id: id}
	}
	s.teams[id].targets++
	return s.teams[id]
}

func (s *schedule) leaveTeam(t *target) {
	if t.team == nil {
		return
	}
	if t.team.targets--; t.team.targets == 0 {
		delete(s.teams, t.team.id)
	}
}

// holdBack takes the turn from a target whose team has all its calls, and reports whether it did.
func (s *schedule) holdBack(t *target) bool {
	if t.team == nil || t.team.calls < max(1, s.concurrency/teamShare) {
		return false
	}
	t.isReady, t.team.held = true, append(t.team.held, t)
	return true
}

// passTurn gives a turn to the target of a team that has been held back for the longest time.
func (s *schedule) passTurn(tm *team) {
	if tm != nil && len(tm.held) > 0 {
		s.ready, tm.held = append(s.ready, tm.held[0]), tm.held[1:]
	}
}

func (tm *team) countCalls(change int) {
	if tm != nil {
		tm.calls += change
	}
}
