package incident

import (
	"slices"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// PutIncident contains a source, or changes an incident that has not ended.
type PutIncident struct {
	Caller     core.Caller  `cbor:"1,keyasint"`
	Name       string       `cbor:"2,keyasint"`
	Source     token.Source `cbor:"3,keyasint"`
	SourceName string       `cbor:"4,keyasint,omitempty"`
	Reason     string       `cbor:"5,keyasint,omitempty"`
	// End makes the containment final. EndCredentials then removes the credentials.
	End bool `cbor:"6,keyasint,omitempty"`
	// Replaces is the revision that the proposer has read, 0 if there was no such incident.
	Replaces uint64 `cbor:"7,keyasint,omitempty"`
}

func (*PutIncident) Kind() core.Kind                      { return KindPutIncident }
func (*PutIncident) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (c *PutIncident) Sender() core.Caller                { return c.Caller }
func (*PutIncident) Traits() core.Traits                  { return core.Traits{RelievesBudget: true} }

func (c *PutIncident) Needs() core.Requirement {
	if s := &c.Source; s.CoversUse || len(s.Logins)+len(s.Moves) > 0 {
		return needsWholeIncident
	}
	return needsOrigins
}

func (c *PutIncident) Conflicts(m *core.Machine) bool {
	old, _ := Of(m).Get(c.Name)
	return old.Revision != c.Replaces
}

func (c *PutIncident) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	in := Incident{
		Name: c.Name, Source: c.Source, SourceName: c.SourceName, Reason: c.Reason, ContainedAt: x.At,
		Revision: c.Replaces + 1,
	}
	if err := in.validate(); err != nil {
		return core.RefuseFor(core.Invalid, err)
	}
	old, found := Of(m).Get(c.Name)
	switch {
	case old.EndedAt != 0:
		return core.Refuse(core.Invalid, refusal.IncidentEnded, c.Name)
	case x.Caller != 0 && in.Source.Covers(m.Tokens.Forest.Token(x.Caller).Trail()):
		return core.Refuse(core.Invalid, refusal.IncidentCoversCaller)
	case found && old.State() == Contained:
		in.ContainedAt = old.ContainedAt
	case Of(m).countNeeded(x.At) >= maxIncidents-reservedForRoot && !isRoot(m, x):
		return core.Refuse(core.Invalid, refusal.TooManyIncidents, Of(m).countNeeded(x.At))
	}
	if old.Source.Path == in.Source.Path && slices.Equal(old.Source.Owners, in.Source.Owners) {
		in.Accounts = old.Accounts
	}
	in.Accounts = in.withPresentAccounts(m, lostAccounts(m, in.Source.Owners)...)
	if c.End {
		in.EndedAt, in.Unfinished = x.At, true
	}
	r := Of(m).put(m, in)
	if r.Code == 0 {
		announceLock(m, core.EventTokenLocked, &in)
	}
	return r
}

func isRoot(m *core.Machine, x *core.ApplyContext) bool {
	return x.Caller != 0 && new(m.Tokens.Forest.Record(x.Caller)).HasPolicy("root")
}

// ReleaseIncident lets the source of an incident issue credentials again. Its earlier credentials work
// again too, unless they were ended. Repeating it is no error.
type ReleaseIncident struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Name   string      `cbor:"2,keyasint"`
}

func (*ReleaseIncident) Kind() core.Kind                      { return KindReleaseIncident }
func (*ReleaseIncident) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (c *ReleaseIncident) Sender() core.Caller                { return c.Caller }
func (*ReleaseIncident) Needs() core.Requirement              { return needsOrigins }

func (c *ReleaseIncident) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	in, found := Of(m).Get(c.Name)
	switch {
	case !found:
		return core.Refuse(core.NotFound, refusal.IncidentNotFound)
	case in.ReleasedAt != 0:
		return core.Result{}
	case in.EndedAt != 0:
		in.Source.Until = max(x.At, in.EndedAt+1)
	default:
		announceLock(m, core.EventTokenUnlocked, &in)
	}
	in.ReleasedAt, in.Revision = x.At, in.Revision+1
	return Of(m).put(m, in)
}

// announceLock tells the caches of gateways, which follow the events of tokens, to ask again.
func announceLock(m *core.Machine, typ core.EventType, in *Incident) {
	m.Meta.Events.Add(core.Event{Type: typ, More: true, Detail: &core.EventDetail{Lock: in.containment().Lock.Name}})
}
