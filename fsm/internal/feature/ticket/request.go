package ticket

import (
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// terms holds what an access request has fixed, and its approvals. The CBOR keys are on disk: never
// reuse one.
type terms struct {
	Home      namespace.ID  `cbor:"1,keyasint"`
	Entity    string        `cbor:"2,keyasint"` // of the requester, when it asked
	Offer     string        `cbor:"3,keyasint"` // its name
	Version   uint64        `cbor:"4,keyasint"` // see Offer.grantVersion
	Reason    string        `cbor:"5,keyasint"`
	TTL       time.Duration `cbor:"6,keyasint"`
	Approvals []token.Hash  `cbor:"7,keyasint,omitempty"` // oldest first
}

// requestPrefix starts the keys of the requests of a namespace.
func requestPrefix(home namespace.ID) string { return home.Key("request/") }

// requestKey sorts the requests by namespace and entity.
func (t *ticket) requestKey() string {
	return requestPrefix(t.Request.Home) + t.Request.Entity + "/" + string(t.ID)
}

// requestsOf returns the rows of the requests of an entity, and of those that were merged into it.
func (ts *Tickets) requestsOf(home namespace.ID, e *identity.Entity) (rows []*ticket) {
	for _, id := range append(slices.Collect(e.Merged.All), e.ID) {
		prefix := requestPrefix(home) + id.String() + "/"
		ordered.From(ts.requests, prefix, func(key string, t *ticket) bool {
			isOwn := strings.HasPrefix(key, prefix)
			if isOwn {
				rows = append(rows, t)
			}
			return isOwn
		})
	}
	return rows
}

// endRequests ends the requests for the offer with that key. Their version alone would let them work again
// when the offer gets its former content back.
func endRequests(m *core.Machine, offer string) {
	home, name := namespace.Split(offer)
	prefix := requestPrefix(home)
	ordered.From(ticketsOf(m).requests, prefix, func(key string, t *ticket) bool {
		isOwn := strings.HasPrefix(key, prefix)
		if isOwn && t.Request.Offer == name {
			spend(m, t) // the walk continues in the tree from before
		}
		return isOwn
	})
}

// party is the ticket of a request or an approval, with the person who has made it.
type party struct {
	liveTicket
	person
}

func findParty(m *core.Machine, home namespace.ID, h token.Hash, purpose string, now token.Instant) (party, bool) {
	t, ok := findLive(m, h, purpose, now)
	if !ok {
		return party{}, false
	}
	p, err := personOf(m, t.login, home)
	return party{t, p}, err == nil
}

// pendingRequest is a request that can still be approved and collected.
type pendingRequest struct {
	party
	offer Offer
}

// findPending returns the request whose ticket has the hash h, unless its offer or an offered
// policy has changed.
func findPending(m *core.Machine, home namespace.ID, h token.Hash, now token.Instant) (pendingRequest, bool) {
	p, ok := findParty(m, home, h, purposeRequest, now)
	if !ok || p.Request == nil {
		return pendingRequest{}, false
	}
	offer, _ := OffersOf(m).Get(home.Key(p.Request.Offer))
	return pendingRequest{p, offer}, offer.grantVersion(m, home, now) == p.Request.Version
}

func findPendingByID(m *core.Machine, home namespace.ID, id token.Accessor, now token.Instant) (pendingRequest, bool) {
	ref := m.Tokens.Forest.FindAccessor(id)
	if ref == 0 {
		return pendingRequest{}, false
	}
	return findPending(m, home, m.Tokens.Forest.Token(ref).Hash(), now)
}

// resolveRequest returns the pending request with that ID in the namespace of a command.
func resolveRequest(m *core.Machine, x *core.ApplyContext, id token.Accessor) (pendingRequest, bool) {
	return findPendingByID(m, m.Namespaces.Acting(), id, x.At)
}

// approvals returns the approvals that count at now: their tickets and logins work, and each comes from
// another person than the request and the earlier ones. A merge can turn two people into one.
func (r *pendingRequest) approvals(m *core.Machine, now token.Instant) (counted []party) {
	for _, h := range r.Request.Approvals {
		a, ok := findParty(m, r.Request.Home, h, purposeApproval, now)
		if ok && !a.isSuspended(m, now) && !a.is(&r.person) && !hasPerson(counted, &a.person) {
			counted = append(counted, a)
		}
	}
	return counted
}

func hasPerson(parties []party, p *person) bool {
	return slices.ContainsFunc(parties, func(other party) bool { return other.is(p) })
}

// checkApprover returns a refusal and false unless the token ref may add an approval, as far as the
// machine can tell. ref may be 0.
func (r *pendingRequest) checkApprover(m *core.Machine, ref forest.Ref, now token.Instant) (core.Result, bool) {
	approver, err := personOf(m, ref, r.Request.Home)
	if err != nil {
		return core.RefuseFor(core.Forbidden, err), false
	}
	switch counted := r.approvals(m, now); {
	case approver.is(&r.person):
		return core.Refuse(core.Forbidden, refusal.SelfApproval), false
	case hasPerson(counted, &approver):
		return core.Refuse(core.Invalid, refusal.AlreadyApproved), false
	case len(counted) >= MaxApprovals:
		return core.Refuse(core.Invalid, refusal.TooManyApprovals, MaxApprovals), false
	}
	return core.Result{}, true
}
