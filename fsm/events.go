package fsm

import (
	"slices"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/token"
)

// EventType names a kind of event in the API.
type EventType string

// The types of events.
const (
	EventTokenCreated  EventType = "token.created"
	EventTokenRenewed  EventType = "token.renewed"
	EventTokenUsedUp   EventType = "token.used_up"
	EventTokenRevoked  EventType = "token.revoked"
	EventTokenExpired  EventType = "token.expired"
	EventTokenLocked   EventType = "token.locked"
	EventTokenUnlocked EventType = "token.unlocked"
	EventLeaseIssued   EventType = "lease.issued"
	EventLeaseRenewed  EventType = "lease.renewed"
	EventLeaseRevoking EventType = "lease.revoking"
	EventLeaseFailed   EventType = "lease.failed"
	EventLeaseParked   EventType = "lease.parked"
	EventLeaseRevoked  EventType = "lease.revoked"
	EventPolicyChanged EventType = "policy.changed"
	EventLeaderChanged EventType = "leader.changed" // comes from the replica, not from Apply
)

// EventTypes returns all types of events.
func EventTypes() []EventType {
	return []EventType{
		EventTokenCreated, EventTokenRenewed, EventTokenUsedUp, EventTokenRevoked, EventTokenExpired, EventTokenLocked,
		EventTokenUnlocked,
		EventBudgetLow, EventBudgetExhausted, EventBudgetChanged,
		EventTokenRotated, EventKeyRevoked,
		EventLeaseIssued, EventLeaseRenewed, EventLeaseRevoking, EventLeaseFailed, EventLeaseParked, EventLeaseRevoked,
		EventCertificateIssued, EventCertificateRevoked,
		EventPolicyChanged, EventLeaderChanged,
		EventQuotaChanged, EventQuotaExceeded,
	}
}

// The causes of revocations and of the end of locks.
const (
	causeRequest = "request"
	causeOrphan  = "orphan"
	causeParent  = "parent"
	causePrefix  = "prefix"
	causeFilter  = "filter"
	causeExpired = "expired"
)

// Event describes one effect of a log entry. Events are not part of the state, but all replicas
// derive the same events from an entry. An Event is immutable.
type Event struct {
	Type  EventType
	Cause string
	Token forest.TokenCopy // the subject, or the owner of a lease; may be zero
	// More reports that the event also concerns tokens that have no event of their own.
	More   bool
	Detail *EventDetail // nil for single tokens, whose events therefore need no allocation
}

// EventDetail holds the fields of the less frequent events.
type EventDetail struct {
	Prefix string `json:"prefix,omitempty"`
	Filter string `json:"filter,omitempty"`
	Count  uint64 `json:"count,omitempty"` // tokens; for a prefix, without descendants
	Lock   string `json:"lock,omitempty"`
	Budget string `json:"budget,omitempty"`
	Lease  string `json:"lease_id,omitempty"`
	Policy string `json:"policy,omitempty"`
	Quota  string `json:"quota,omitempty"` // its path below sys/quotas/
	Leader string `json:"leader,omitempty"`
	Term   uint64 `json:"term,omitempty"`

	Customer string `json:"customer,omitempty"`
	Plan     string `json:"plan,omitempty"`

	Serial   string `json:"serial_number,omitempty"`
	IssuedAt string `json:"request_path,omitempty"` // of the request that stored the certificate

	Descendants bool `json:"descendants,omitempty"` // the lock covers them
}

// Size returns the length of the texts that the event keeps in memory.
func (e *Event) Size() int {
	if d := e.Detail; d != nil {
		return e.Token.Size() + len(d.Prefix) + len(d.Filter) + len(d.Lock) + len(d.Lease) + len(d.Policy) +
			len(d.Serial) + len(d.IssuedAt) + len(d.Customer) + len(d.Plan)
	}
	return e.Token.Size()
}

// Bounds of the descendants that get an event of their own when their ancestor ends.
const (
	maxTreeEvents  = 64   // per tree
	maxEntryEvents = 1024 // per log entry
)

// entryEvents collects the events of one log entry.
type entryEvents struct {
	list        []Event
	descendants int // inspected so far
}

func (es *entryEvents) reset() {
	clear(es.list)
	es.list, es.descendants = es.list[:0], 0
}

func (es *entryEvents) add(e Event) { es.list = append(es.list, e) }

// addToken adds an event about a single token.
func (es *entryEvents) addToken(typ EventType, cause string, t forest.Token) {
	es.add(Event{Type: typ, Cause: cause, Token: t.Copy()})
}

// dropCreation removes the event of a token whose creation is undone.
func (es *entryEvents) dropCreation(a token.Accessor) {
	for i := len(es.list) - 1; i >= 0; i-- {
		if e := &es.list[i]; e.Type == EventTokenCreated && e.Token.Accessor() == a {
			es.list = slices.Delete(es.list, i, i+1)
			return
		}
	}
}

// addTree adds the end of a token and its descendants. For a large tree it adds one event with
// More.
func (es *entryEvents) addTree(typ EventType, cause string, t forest.Token) {
	top := len(es.list)
	es.addToken(typ, cause, t)
	allowed := min(maxTreeEvents, maxEntryEvents-es.descendants)
	left := allowed
	if !t.VisitDescendants(&left, func(d forest.Token) { es.addToken(EventTokenRevoked, causeParent, d) }) {
		es.list = slices.Delete(es.list, top+1, len(es.list))
		es.list[top].More = true
	}
	es.descendants += allowed - left
}

// Events returns the events of the last entry that Apply has applied. The slice is valid until the
// next one.
func (m *Machine) Events() []Event { return m.meta.events.list }

// addEvent adds the event for a change of a lease; see lease.Table.OnChange.
func (ls *Leases) addEvent(old, l *lease.Lease) {
	var e Event
	switch {
	case l == nil:
		e.Type, l = EventLeaseRevoked, old
	case l.State == lease.Intended:
		return
	case l.State == lease.Active && (old == nil || old.State == lease.Intended):
		e.Type = EventLeaseIssued
	case l.State == lease.Active:
		e.Type = EventLeaseRenewed
	case l.Revocation.Parked:
		e.Type = EventLeaseParked
	case l.Revocation.Attempts > old.Revocation.Attempts:
		e.Type = EventLeaseFailed
	default:
		e.Type = EventLeaseRevoking
	}
	e.Detail = &EventDetail{Lease: l.ID}
	if owner := ls.tokens.forest.Find(l.Owner); owner != 0 {
		e.Token = ls.tokens.forest.Token(owner).Copy()
	}
	ls.meta.events.add(e)
}
