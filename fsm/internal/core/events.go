package core

import (
	"slices"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/namespace"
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

// The causes of revocations and of the end of locks.
const (
	CauseRequest = "request"
	CauseOrphan  = "orphan"
	CauseParent  = "parent"
	CausePrefix  = "prefix"
	CauseFilter  = "filter"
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

	Incident string `json:"incident,omitempty"`
	Address  string `json:"remote_address,omitempty"`
	Customer string `json:"customer,omitempty"`
	Plan     string `json:"plan,omitempty"`

	Offer   string `json:"offer,omitempty"`
	Request string `json:"request_id,omitempty"`   // of an access request
	Reason  string `json:"reason,omitempty"`       // a person's own text
	Entity  string `json:"by_entity_id,omitempty"` // has asked, decided or collected
	// By and Requester are the display names of the acting login, and of the one that has asked.
	By        string `json:"by,omitempty"`
	Requester string `json:"requester,omitempty"`

	Serial   string `json:"serial_number,omitempty"`
	IssuedAt string `json:"request_path,omitempty"` // of the request that stored the certificate

	// Namespace is the path of the namespace that has changed, or to which the names in the other
	// fields belong.
	Namespace   string       `json:"namespace_path,omitempty"`
	NamespaceID namespace.ID `json:"namespace_id,omitempty"`

	Descendants bool `json:"descendants,omitempty"` // the lock covers them
}

// Size returns the length of the texts that the event keeps in memory.
func (e *Event) Size() int {
	if d := e.Detail; d != nil {
		return e.Token.Size() + len(d.Prefix) + len(d.Filter) + len(d.Lock) + len(d.Lease) + len(d.Policy) +
			len(d.Serial) + len(d.IssuedAt) + len(d.Customer) + len(d.Plan) + len(d.Address) + len(d.Namespace) +
			len(d.Offer) + len(d.Request) + len(d.Reason) + len(d.Entity) + len(d.By) + len(d.Requester)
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
	List        []Event
	descendants int // inspected so far
}

func (es *entryEvents) Reset() {
	clear(es.List)
	es.List, es.descendants = es.List[:0], 0
}

func (es *entryEvents) Add(e Event) { es.List = append(es.List, e) }

// AddToken adds an event about a single token.
func (es *entryEvents) AddToken(typ EventType, cause string, t forest.Token) {
	es.Add(Event{Type: typ, Cause: cause, Token: t.Copy()})
}

// DropCreation removes the event of a token whose creation is undone.
func (es *entryEvents) DropCreation(a token.Accessor) {
	for i := len(es.List) - 1; i >= 0; i-- {
		if e := &es.List[i]; e.Type == EventTokenCreated && e.Token.Accessor() == a {
			es.List = slices.Delete(es.List, i, i+1)
			return
		}
	}
}

// addTree adds the events for the end of a token and its descendants. For a large tree it adds only
// the event of the top token, with More set.
func (es *entryEvents) addTree(typ EventType, cause string, t forest.Token) {
	top := len(es.List)
	es.AddToken(typ, cause, t)
	allowed := min(maxTreeEvents, maxEntryEvents-es.descendants)
	left := allowed
	if !t.VisitDescendants(&left, func(d forest.Token) { es.AddToken(EventTokenRevoked, CauseParent, d) }) {
		es.List = slices.Delete(es.List, top+1, len(es.List))
		es.List[top].More = true
	}
	es.descendants += allowed - left
}

// Events returns the events of the last entry that Apply has applied. The slice is valid until the
// next entry.
func (m *Machine) Events() []Event { return m.Meta.Events.List }
