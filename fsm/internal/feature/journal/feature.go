// Package journal lists the recent destructive requests, so that an operator finds the one to undo.
//
// Contract: the journal has a fixed bound, and routine does not displace a rare request. Requests compete
// only within their group: the same subject, a similar size, and with or without sudo. A full group drops
// the oldest request of the holder that has the most. The archive still has a dropped request.
//
// # Decisions
//
// The journal is replicated, because a search of the archive takes a replay.
package journal

import "github.com/tokengrove/grove/fsm/internal/core"

// Feature describes this package to the core.
var Feature = core.Feature{
	Areas:    func() []core.Area { return []core.Area{new(Journal)} },
	AddHooks: func(h *core.Hooks) { h.NotedRequest = append(h.NotedRequest, beginEntry) },
}
