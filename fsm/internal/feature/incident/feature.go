// Package incident contains and ends all credentials that descend from a source (P22).
//
// Contract: an incident is a rule about trails, not a list of credentials. One log entry therefore stops
// any number of them, including batch tokens and those that a restore or an undo brings back. An ending
// also removes the stored ones: a node finds them in a frozen copy, and proposes them in bounded steps.
// The rule stays afterwards, so no credential works while it waits for its step.
//
// Origins name paths and entities, which administrators change. An open incident follows such a change, and
// the History tells a new incident about the earlier ones.
//
// # Decisions
//
// Requests evaluate the rule, so an incident needs no scan in Apply. The rule also refuses the
// credentials during an ending, so any leader can continue the ending, and tokens need no index by
// origin.
//
// The History is bounded. It resolves a source to all its former names when the incident opens.
// Recording accounts in the origins would enlarge every token, and could not link a renamed
// account.
package incident

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
)

// The kinds of the commands; see core.Kind.
const (
	KindPutIncident     core.Kind = 540
	KindReleaseIncident core.Kind = 541
	KindEndCredentials  core.Kind = 542
)

// EventIncidentChanged has the new State as its cause.
const EventIncidentChanged core.EventType = "incident.changed"

var (
	needsOrigins       = core.Since(core.OriginVersion, refusal.OriginsUnsupported)
	needsWholeIncident = core.Since(core.WholeIncidentVersion, refusal.OriginsUnsupported)
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{new(PutIncident), new(ReleaseIncident), new(EndCredentials)},
	Areas:    func() []core.Area { return []core.Area{new(Incidents), new(History)} },
	AddHooks: func(h *core.Hooks) {
		h.AdmitToken = append(h.AdmitToken, admitToken)
		h.BeforeCommand = append(h.BeforeCommand, keepAccounts)
		h.MountLeft = append(h.MountLeft, followMove)
		h.MountLeft = append(h.MountLeft, recordMove)
		h.EntityChanged = append(h.EntityChanged, recordDepartures)
		h.Revived = append(h.Revived, func(m *core.Machine) { Of(m).repeatEndings(m) })
	},
}
