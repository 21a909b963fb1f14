package ticket

import (
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// AccessRequest describes a pending request. It shares no mutable memory with the state.
type AccessRequest struct {
	ID            token.Accessor // of its ticket
	Offer, Reason string
	TTL           time.Duration // of the token that it asks for
	Created       token.Instant
	Deadline      token.Instant // its own, or that of the login if that is earlier
	Required      int           // Offer.Approvals
	Requester     Party
	Approvals     []Approval // those that count, oldest first
}

// Party is the requester or an approver.
type Party struct {
	Login        token.Record
	Entity, Name string // the ID and the name of its present entity
}

// Approval is one approval of an AccessRequest.
type Approval struct {
	ID token.Accessor // of its ticket
	At token.Instant
	Party
}

func (p *party) describe(m *core.Machine) Party {
	return Party{m.Tokens.Forest.Record(p.login), p.entity.ID.String(), namespace.NameOf(p.entity.Name)}
}

func (r *pendingRequest) describe(m *core.Machine, now token.Instant) AccessRequest {
	f := m.Tokens.Forest
	described := AccessRequest{
		ID: r.ID, Offer: r.Request.Offer, Reason: r.Request.Reason, TTL: r.Request.TTL,
		Created: f.Record(r.token).Created, Deadline: f.Token(r.token).EarliestDeadline(),
		Required: r.offer.Approvals, Requester: r.party.describe(m),
	}
	for _, a := range r.approvals(m, now) {
		described.Approvals = append(described.Approvals, Approval{a.ID, f.Record(a.token).Created, a.describe(m)})
	}
	return described
}

// Request returns a pending request of the namespace home.
func Request(m *core.Machine, home namespace.ID, id token.Accessor, now token.Instant) (AccessRequest, bool) {
	r, ok := findPendingByID(m, home, id, now)
	if !ok {
		return AccessRequest{}, false
	}
	return r.describe(m, now), true
}

// Requests returns the pending ones among the next most requests of the namespace home, so a page may be
// short or empty. after is "" for the first page, and otherwise the result next of the previous call.
// next is "" after the last page.
func Requests(
	m *core.Machine, home namespace.ID, after string, most int, now token.Instant,
) (page []AccessRequest, next string) {
	prefix, visited, last := requestPrefix(home), 0, ""
	ordered.From(ticketsOf(m).requests, prefix+after+"\x00", func(key string, t *ticket) bool {
		position, isOwn := strings.CutPrefix(key, prefix)
		if !isOwn {
			return false
		}
		if visited >= max(1, most) {
			next = last
			return false
		}
		visited++
		last = position
		if r, ok := findPending(m, home, t.Hash, now); ok {
			page = append(page, r.describe(m, now))
		}
		return true
	})
	return page, next
}

// CheckApprover returns the error with which the machine would refuse an ApproveAccess by the token h, or nil.
func CheckApprover(m *core.Machine, home namespace.ID, id token.Accessor, h token.Hash, now token.Instant) error {
	r, ok := findPendingByID(m, home, id, now)
	if !ok {
		return errorOf(core.Refuse(core.NotFound, refusal.RequestNotFound))
	}
	if refused, ok := r.checkApprover(m, findToken(m, h, now), now); !ok {
		return errorOf(refused)
	}
	return nil
}

// VisitRequests calls visit with the ID and the own deadline of each request of the root namespace. Some of
// them may no longer be pending; see Request.
func VisitRequests(f *core.Frozen, visit func(id token.Accessor, deadline token.Instant)) {
	for _, t := range namespace.Entries(core.FrozenOf[Tickets](f).requests, namespace.Root) {
		visit(t.ID, t.Deadline)
	}
}

// HasRequests reports whether a request may be pending in any namespace.
func HasRequests(m *core.Machine) bool { return ordered.Len(ticketsOf(m).requests) > 0 }
