package event

import (
	"encoding/json"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// OwnerFunc returns the present owner of the tokens that store an entity ID.
type OwnerFunc func(entity string) fsm.Owner

// PathFunc returns the path of a namespace, which is "" if it is gone.
type PathFunc func(namespace.ID) string

// Message is an event that all readers share. They must not change it or its methods' results.
type Message struct {
	Event    fsm.Event
	Position Position
	At       token.Instant

	calendar       token.Calendar
	owners         OwnerFunc // may be nil
	paths          PathFunc  // may be nil
	decode, encode sync.Once
	record         *token.Record
	parent         token.Accessor
	id             string
	data           []byte
}

// Token returns the event's token and the accessor of its parent, or nil if there is no token.
func (m *Message) Token() (*token.Record, token.Accessor) {
	m.decode.Do(func() {
		if t := &m.Event.Token; !t.IsZero() {
			rec := t.Record()
			m.record, m.parent = &rec, t.Parent()
		}
	})
	return m.record, m.parent
}

// body is the JSON form of an event.
type body struct {
	ID    string        `json:"id"`
	Index uint64        `json:"index"`
	Time  time.Time     `json:"time"`
	Type  fsm.EventType `json:"type"`
	Cause string        `json:"cause,omitempty"`
	More  bool          `json:"more,omitempty"`
	*fsm.EventDetail
	Token *Token `json:"token,omitempty"`
}

// Encoded returns the event's ID, and the event as one line of JSON.
func (m *Message) Encoded() (id string, data []byte) {
	m.encode.Do(func() {
		e := &m.Event
		m.id = m.Position.String()
		b := body{
			ID: m.id, Index: m.Position.Index, Time: m.calendar.Time(m.At), Type: e.Type, Cause: e.Cause,
			More: e.More, EventDetail: m.detail(),
		}
		if rec, parent := m.Token(); rec != nil {
			if b.Token = NewToken(m.calendar, rec, parent); m.owners != nil {
				b.Token.Owner = m.owners(rec.Login.Entity).Brief()
			}
			b.Token.NamespacePath = m.pathOf(b.Token.NamespaceID)
		}
		m.data, _ = json.Marshal(b) // texts, numbers and the time of an Instant cannot fail
	})
	return m.id, m.data
}

// detail returns the detail of the event with plain names, and the namespace that they belong to.
func (m *Message) detail() *fsm.EventDetail {
	if m.Event.Detail == nil {
		return nil
	}
	d := *m.Event.Detail
	for _, key := range []*string{&d.Prefix, &d.Lease, &d.Policy, &d.IssuedAt} {
		// The prefix of a whole namespace has no final slash.
		if home, name := namespace.Split(*key + "/"); home != namespace.Root {
			*key, d.NamespaceID, d.Namespace = strings.TrimSuffix(name, "/"), home, m.pathOf(home)
		}
	}
	return &d
}

func (m *Message) pathOf(id namespace.ID) string {
	if id == "" || m.paths == nil {
		return ""
	}
	return m.paths(id)
}

// Token describes a token in events and notices, with the field names of a lookup.
type Token struct {
	Accessor     token.Accessor    `json:"accessor"`
	DisplayName  string            `json:"display_name"`
	Path         string            `json:"path"`
	Policies     []string          `json:"policies"`
	Meta         map[string]string `json:"meta"`
	Role         string            `json:"role,omitempty"`
	Type         string            `json:"type"`
	Orphan       bool              `json:"orphan"`
	Parent       token.Accessor    `json:"parent,omitempty"`
	NumUses      uint32            `json:"num_uses"`
	Budget       string            `json:"budget_id,omitempty"`
	CreationTime int64             `json:"creation_time"`
	ExpireTime   *time.Time        `json:"expire_time"`
	// NamespaceID and NamespacePath are empty for the root namespace. Path, policies and role are names
	// of that namespace.
	NamespaceID   namespace.ID `json:"namespace_id,omitempty"`
	NamespacePath string       `json:"namespace_path,omitempty"`
	// Narrowed reports that the token has inline rules, addresses or a depth from its creators.
	Narrowed bool `json:"narrowed,omitempty"`
	fsm.Owner
}

// NewToken describes a token. parent is "" for an orphan.
func NewToken(calendar token.Calendar, rec *token.Record, parent token.Accessor) *Token {
	t := &Token{
		Accessor: rec.Accessor, DisplayName: rec.DisplayName, Path: rec.Path, Policies: engine.OrEmpty(rec.Policies),
		Meta: rec.Meta, Role: rec.Role,
		Type: rec.Type.String(), Orphan: parent == "", Parent: parent, NumUses: rec.UsesLeft,
		CreationTime: calendar.Time(rec.Created).Unix(),
	}
	if home, path := namespace.Split(rec.Path); home != namespace.Root {
		t.NamespaceID, t.Path = home, path
	}
	t.Budget = rec.Budget.String()
	t.Narrowed = rec.Limits.Narrowed()
	if rec.Deadline != 0 {
		expires := calendar.Time(rec.Deadline)
		t.ExpireTime = &expires
	}
	return t
}
