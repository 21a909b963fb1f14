package ticket

import (
	"slices"
	"time"
	"unicode/utf8"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Bounds of access requests.
const (
	MaxRequests     = 8   // pending, of one entity
	MaxReason       = 512 // bytes
	RequestLifetime = MaxTicketTTL
	// MaxApprovals exceeds what an offer requires, so that approvers who have lost their right block nobody.
	MaxApprovals = 8
)

// The events of access requests.
const (
	EventAccessRequested core.EventType = "access.requested"
	EventAccessApproved  core.EventType = "access.approved"
	EventAccessDenied    core.EventType = "access.denied"
	EventAccessCollected core.EventType = "access.collected"
)

// The causes of EventAccessDenied.
const (
	causeDenied    = "denied"
	causeWithdrawn = "withdrawn" // by the requester's entity
)

// announce adds an event about the request t. subject is its ticket, or the collected token.
func announce(m *core.Machine, x *core.ApplyContext, e core.Event, t *ticket, subject token.Hash, reason string) {
	f := m.Tokens.Forest
	e.Token = f.Token(f.Find(subject)).Copy()
	e.Detail = &core.EventDetail{
		Offer: t.Request.Offer, Request: string(t.ID), Reason: reason, Entity: entityOfCaller(m, x),
		Requester: f.Record(f.Find(t.Hash)).DisplayName,
	}
	if x.Caller != 0 {
		e.Detail.By = f.Record(x.Caller).DisplayName
	}
	m.Meta.Events.Add(e)
}

// entityOfCaller returns the ID of the caller's present entity, "" if it has none.
func entityOfCaller(m *core.Machine, x *core.ApplyContext) string {
	if x.Caller != 0 {
		if e, ok := m.Identities().OfToken(m.Tokens.Forest.Token(x.Caller).Login().Entity); ok {
			return e.ID.String()
		}
	}
	return ""
}

func isReason(text string) bool { return len(text) <= MaxReason && utf8.ValidString(text) }

// RequestAccess asks for the policies of an offer. The request is a ticket below the caller, and
// Result.Token. Nobody needs the secret of that ticket.
type RequestAccess struct {
	Caller core.Caller    `cbor:"1,keyasint"`
	Key    token.Hash     `cbor:"2,keyasint"`
	ID     token.Accessor `cbor:"3,keyasint"`
	Offer  string         `cbor:"4,keyasint"`
	// Version is that of the offer that the proposer has read.
	Version uint64        `cbor:"5,keyasint"`
	Reason  string        `cbor:"6,keyasint"`
	TTL     time.Duration `cbor:"7,keyasint"` // of the collected token
}

func (*RequestAccess) Kind() core.Kind                      { return KindRequestAccess }
func (*RequestAccess) Scoped()                              {}
func (*RequestAccess) Needs() core.Requirement              { return needsTickets }
func (*RequestAccess) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (*RequestAccess) Growth(*core.Machine) core.Growth     { return core.OrdinaryGrowth }
func (*RequestAccess) Traits() core.Traits                  { return core.Traits{NeedsStoredCaller: true} }
func (c *RequestAccess) Sender() core.Caller                { return c.Caller }
func (c *RequestAccess) Qualify(id namespace.ID) bool       { return id.Qualify(&c.Offer) }

func (c *RequestAccess) Conflicts(m *core.Machine) bool {
	offer, _ := OffersOf(m).Get(c.Offer)
	return offer.Version() != c.Version
}

// Apply also ends the void requests of the entity, which would otherwise pile up.
//
// scope: the key and the ID are new.
func (c *RequestAccess) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	home := m.Namespaces.Acting()
	offer, exists := OffersOf(m).Get(c.Offer)
	requester, err := personOf(m, x.Caller, home)
	switch {
	case err != nil:
		return core.RefuseFor(core.Forbidden, err)
	case !exists:
		return core.Refuse(core.NotFound, refusal.OfferNotFound)
	case c.Reason == "" || !isReason(c.Reason):
		return core.Refuse(core.Invalid, refusal.InvalidReason, MaxReason)
	case c.TTL < time.Second || c.TTL > offer.MaxTTL:
		return core.Refuse(core.Invalid, refusal.RequestDuration, offer.MaxTTL, c.TTL)
	}
	earlier := ticketsOf(m).requestsOf(home, &requester.entity)
	void := slices.DeleteFunc(slices.Clone(earlier), func(t *ticket) bool {
		_, isPending := findPending(m, home, t.Hash, x.At)
		return isPending
	})
	if len(earlier)-len(void) >= MaxRequests {
		return core.Refuse(core.Invalid, refusal.TooManyRequests, MaxRequests)
	}
	t := ticket{Hash: c.Key.OfTicket(), ID: c.ID, Purpose: purposeRequest, Request: &terms{
		Home: home, Entity: requester.entity.ID.String(), Offer: namespace.NameOf(c.Offer),
		Version: offer.grantVersion(m, home, x.At), Reason: c.Reason, TTL: c.TTL,
	}}
	r := issue(m, x, t, x.Caller, RequestLifetime)
	if r.Code != 0 {
		return r
	}
	for _, old := range void {
		spend(m, old)
	}
	announce(m, x, core.Event{Type: EventAccessRequested}, &t, t.Hash, c.Reason)
	return r
}

// ApproveAccess adds the caller's approval to a request. The approval is a ticket below the request, and
// Result.Token. It counts as long as the caller lives and is not suspended.
type ApproveAccess struct {
	Caller  core.Caller    `cbor:"1,keyasint"`
	Request token.Accessor `cbor:"2,keyasint"`
	// Offer is the one for which the proposer has authorized the caller.
	Offer string         `cbor:"3,keyasint"`
	Key   token.Hash     `cbor:"4,keyasint"`
	ID    token.Accessor `cbor:"5,keyasint"`
}

func (*ApproveAccess) Kind() core.Kind                      { return KindApproveAccess }
func (*ApproveAccess) Scoped()                              {}
func (*ApproveAccess) Needs() core.Requirement              { return needsTickets }
func (*ApproveAccess) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (*ApproveAccess) Growth(*core.Machine) core.Growth     { return core.OrdinaryGrowth }
func (*ApproveAccess) Traits() core.Traits                  { return core.Traits{NeedsStoredCaller: true} }
func (c *ApproveAccess) Sender() core.Caller                { return c.Caller }
func (c *ApproveAccess) Qualify(id namespace.ID) bool       { return id.Qualify(&c.Offer) }

// Apply also ends the approvals that no longer count, so a request never has more than MaxApprovals.
//
// scope: the key and the ID are new.
func (c *ApproveAccess) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	request, ok := resolveRequest(m, x, c.Request)
	if !ok || request.offer.Name != c.Offer {
		return core.Refuse(core.NotFound, refusal.RequestNotFound)
	}
	if refused, ok := request.checkApprover(m, x.Caller, x.At); !ok {
		return refused
	}
	approval := ticket{Hash: c.Key.OfTicket(), ID: c.ID, Purpose: purposeApproval}
	r := issue(m, x, approval, request.token, request.Deadline.Sub(x.At))
	if r.Code != 0 {
		return r
	}
	var kept []token.Hash
	for _, a := range request.approvals(m, x.At) {
		kept = append(kept, a.Hash)
	}
	for _, h := range request.Request.Approvals {
		if old := ticketsOf(m).get(h); old != nil && !slices.Contains(kept, h) {
			spend(m, old)
		}
	}
	approved := *request.ticket
	approved.Request = new(*approved.Request)
	approved.Request.Approvals = append(kept, approval.Hash)
	ticketsOf(m).put(&approved)
	announce(m, x, core.Event{Type: EventAccessApproved}, &approved, approved.Hash, "")
	return r
}

// DenyAccess revokes a request with its approvals. Any caller that the proposer admits may do so.
type DenyAccess struct {
	Caller  core.Caller    `cbor:"1,keyasint"`
	Request token.Accessor `cbor:"2,keyasint"`
	Offer   string         `cbor:"3,keyasint"` // as in ApproveAccess
	Reason  string         `cbor:"4,keyasint,omitempty"`
}

func (*DenyAccess) Kind() core.Kind                      { return KindDenyAccess }
func (*DenyAccess) Scoped()                              {}
func (*DenyAccess) Needs() core.Requirement              { return needsTickets }
func (*DenyAccess) GoingBack(*core.Machine) core.Outcome { return core.TokensHold }
func (c *DenyAccess) Sender() core.Caller                { return c.Caller }
func (c *DenyAccess) Qualify(id namespace.ID) bool       { return id.Qualify(&c.Offer) }

func (*DenyAccess) Traits() core.Traits {
	return core.Traits{NeedsStoredCaller: true, RevokesOthers: true}
}

func (c *DenyAccess) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	request, ok := resolveRequest(m, x, c.Request)
	switch {
	case !ok || request.offer.Name != c.Offer:
		return core.Refuse(core.NotFound, refusal.RequestNotFound)
	case !isReason(c.Reason):
		return core.Refuse(core.Invalid, refusal.InvalidReason, MaxReason)
	}
	e := core.Event{Type: EventAccessDenied, Cause: causeDenied}
	if entityOfCaller(m, x) == request.entity.ID.String() {
		e.Cause = causeWithdrawn
	}
	announce(m, x, e, request.ticket, request.Hash, c.Reason)
	spend(m, request.ticket)
	return core.Result{Count: 1}
}

// CollectAccess spends an approved request, and creates its token below the login that has asked.
type CollectAccess struct {
	Caller  core.Caller    `cbor:"1,keyasint"`
	Request token.Accessor `cbor:"2,keyasint"`
	// Approvals names as many approvals as the offer requires. The proposer has checked, at Caller.Epoch or
	// later, that their logins may approve.
	Approvals []token.Accessor `cbor:"3,keyasint"`
	Hash      token.Hash       `cbor:"4,keyasint"`
	Accessor  token.Accessor   `cbor:"5,keyasint"`
}

func (*CollectAccess) Kind() core.Kind                      { return KindCollectAccess }
func (*CollectAccess) Scoped()                              {}
func (*CollectAccess) Needs() core.Requirement              { return needsTickets }
func (*CollectAccess) GoingBack(*core.Machine) core.Outcome { return core.TokensHold }
func (*CollectAccess) Growth(*core.Machine) core.Growth     { return core.OrdinaryGrowth }
func (*CollectAccess) Traits() core.Traits                  { return core.Traits{NeedsStoredCaller: true} }
func (*CollectAccess) Qualify(namespace.ID) bool            { return true }
func (c *CollectAccess) Sender() core.Caller                { return c.Caller }

// Stale reports a change of the rights of an approver.
func (c *CollectAccess) Stale(m *core.Machine, epoch uint64) bool {
	request, ok := findPendingByID(m, m.Namespaces.Acting(), c.Request, 0)
	return ok && slices.ContainsFunc(c.named(request.approvals(m, 0)), func(a party) bool {
		return m.AuthorizationChanged(nil, a.login, epoch)
	})
}

// named returns those of the approvals that the proposer has checked.
func (c *CollectAccess) named(approvals []party) []party {
	return slices.DeleteFunc(approvals, func(a party) bool { return !slices.Contains(c.Approvals, a.ID) })
}

// scope: the hash and the accessor are new, and named only selects among the approvals of the request.
func (c *CollectAccess) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	request, ok := resolveRequest(m, x, c.Request)
	switch {
	case !ok:
		return core.Refuse(core.NotFound, refusal.RequestNotFound)
	case request.login != x.Caller:
		return core.Refuse(core.Forbidden, refusal.CollectorIsNotRequester)
	case request.isSuspended(m, x.At):
		return core.Refuse(core.Forbidden, refusal.RequestSuspended)
	}
	approvals := c.named(request.approvals(m, x.At))
	if len(approvals) != request.offer.Approvals {
		return core.Refuse(core.Forbidden, refusal.NotApproved, request.offer.Approvals, len(approvals))
	}
	rec := request.collectedToken(m.Tokens.Forest)
	rec.Hash = c.Hash
	rec.Accessor = c.Accessor
	// An incident follows each further line of an origin as it follows a holder that has rotated the token.
	makers := m.Tokens.Forest.Token(x.Caller).Trail()
	for _, a := range approvals {
		ofApprover := m.Tokens.Forest.Token(a.token).Trail()[:1] // the second line is that of the request
		makers = makers.RotatedBy(ofApprover, token.StepIDOf(c.Accessor), x.At)
	}
	rec.Login.Origin = m.Tokens.Shorten(makers).Pack()
	r := insertChild(m, x, rec, x.Caller)
	if r.Code == 0 {
		announce(m, x, core.Event{Type: EventAccessCollected}, request.ticket, c.Hash, request.Request.Reason)
		spend(m, request.ticket)
	}
	return r
}

// collectedToken returns the rights and the restrictions of the token that the request asks for. It has no
// ceiling, because the login lacks the policies of the offer.
func (r *pendingRequest) collectedToken(f *forest.Forest) token.Record {
	login := f.Record(r.login)
	policies := slices.Concat(login.Policies, r.offer.Policies)
	slices.Sort(policies)
	rec := token.Record{
		Path: r.Request.Home.Key(token.RequestPath + r.Request.Offer), Policies: slices.Compact(policies),
		DisplayName: login.DisplayName, FullName: login.FullName, Meta: login.Meta, TTL: r.Request.TTL,
		BoundCIDRs: login.BoundCIDRs, Constraints: login.Constraints, Login: login.Login.ForChild(""),
		Limits: token.Limits{Generations: 1, LoginPolicies: login.Policies}.Pack(),
	}
	rec.Login.Proof = login.Login.ProofFor(&rec)
	return rec
}
