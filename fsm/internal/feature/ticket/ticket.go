package ticket

import (
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// The purposes of the tickets of access requests. IssueTicket takes any other.
const (
	purposeRequest  = "request"
	purposeApproval = token.ApprovalPurpose
)

// issue adds the ticket t below parent. The ticket counts for the caller, which is a person's own login.
func issue(m *core.Machine, x *core.ApplyContext, t ticket, parent forest.Ref, ttl time.Duration) core.Result {
	f := m.Tokens.Forest
	login, above := f.Record(x.Caller), f.Record(parent)
	rec := token.Record{
		Hash: t.Hash, Accessor: t.ID, Path: login.Namespace().Key(token.TicketPath + t.Purpose),
		DisplayName: login.DisplayName, TTL: ttl, Login: login.Login.ForWrapping(), Constraints: above.Constraints,
	}
	if parent != x.Caller { // an approval also counts for the requester, as every child counts for its ancestors
		rec.Login.Creators += " " + above.Login.Creators
		makers := f.Token(x.Caller).Trail().RotatedBy(f.Token(parent).Trail(), token.StepIDOf(t.ID), x.At)
		rec.Login.Origin = m.Tokens.Shorten(makers).Pack()
	}
	r := insertChild(m, x, rec, parent)
	if r.Code == 0 {
		t.Login = login.Accessor
		t.Deadline = r.Token.Deadline
		ticketsOf(m).put(&t)
	}
	return r
}

// insertChild adds a token with a fixed end below parent, and inside the budget of parent. It does not
// compare the token's rights with those of the caller.
func insertChild(m *core.Machine, x *core.ApplyContext, rec token.Record, parent forest.Ref) core.Result {
	ts := &m.Tokens
	rec.Type = token.Service
	rec.Parent = ts.Forest.Token(parent).Hash()
	rec.Settled = true
	rec.Created = x.At
	rec.Deadline = x.At.Add(rec.TTL)
	rec.ExplicitMax = rec.TTL
	rec.LeaseTTL = rec.TTL
	if r, ok := core.CheckRecord(&rec); !ok {
		return r
	}
	if r, ok := ts.CheckRoom(&rec); !ok {
		return r
	}
	return ts.Budgets.Create(&rec, ts.Forest.Token(parent).Budget(), nil, func() core.Result {
		return m.AddToken(&rec, parent, x.Caller)
	})
}

// spend ends a ticket, with the tickets below it.
func spend(m *core.Machine, t *ticket) {
	if ref := m.Tokens.FindLive(core.Target{Token: t.Hash}); ref != 0 {
		m.Tokens.EndTree(ref, core.EventTokenRevoked, core.CauseRequest)
	}
	ticketsOf(m).RemoveToken(t.Hash)
}

// liveTicket is a ticket that lives, and whose login has never ended.
type liveTicket struct {
	*ticket
	token, login forest.Ref
}

// findLive returns the ticket with the hash h if it has that purpose.
func findLive(m *core.Machine, h token.Hash, purpose string, now token.Instant) (liveTicket, bool) {
	t, f := ticketsOf(m).get(h), m.Tokens.Forest
	if t == nil || t.Purpose != purpose {
		return liveTicket{}, false
	}
	live := liveTicket{t, f.Find(h), f.FindAccessor(t.Login)}
	if now = m.Now(now); !f.Alive(live.token, now) || !f.Alive(live.login, now) {
		return liveTicket{}, false
	}
	isOrphan := f.Parent(live.token) == 0 // it has lost its login or its request
	loginHasReturned := f.Token(live.token).InsertedBefore(f.Token(live.login))
	return live, !isOrphan && !loginHasReturned
}

// isSuspended reports whether a lock, an incident or the standing of an entity stops the ticket or its login.
func (t liveTicket) isSuspended(m *core.Machine, now token.Instant) bool {
	return slices.ContainsFunc([]forest.Ref{t.token, t.login}, func(ref forest.Ref) bool {
		return new(m.Tokens.Status(m.Tokens.Forest.Token(ref).Hash(), m.Now(now))).Locked()
	})
}

// MaxTicketTTL is the longest lifetime of a ticket.
const MaxTicketTTL = 24 * time.Hour

// IssueTicket adds a ticket below the caller, which must be a person's own login. The bearer of its secret
// can later obtain one child of that login; see RedeemTicket.
type IssueTicket struct {
	Caller  core.Caller    `cbor:"1,keyasint"`
	Key     token.Hash     `cbor:"2,keyasint"` // the hash of the secret
	ID      token.Accessor `cbor:"3,keyasint"`
	Purpose string         `cbor:"4,keyasint"` // in lower-case letters
	TTL     time.Duration  `cbor:"5,keyasint"`
	Payload []byte         `cbor:"6,keyasint,omitempty"` // the machine does not read it
}

func (*IssueTicket) Kind() core.Kind                      { return KindIssueTicket }
func (*IssueTicket) Scoped()                              {}
func (*IssueTicket) Needs() core.Requirement              { return needsTickets }
func (*IssueTicket) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (*IssueTicket) Growth(*core.Machine) core.Growth     { return core.OrdinaryGrowth }
func (*IssueTicket) Traits() core.Traits {
	return core.Traits{NeedsStoredCaller: true, Prechecks: true}
}
func (c *IssueTicket) Sender() core.Caller { return c.Caller }

// scope: the key and the ID are new.
func (c *IssueTicket) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if !isBearerPurpose(c.Purpose) || c.TTL <= 0 || c.TTL > MaxTicketTTL {
		return core.Refuse(core.Invalid, refusal.InvalidTicket, MaxTicketTTL)
	}
	if _, err := personOf(m, x.Caller, namespace.Root); err != nil {
		return core.RefuseFor(core.Forbidden, err)
	}
	return issue(m, x, ticket{Hash: c.Key.OfTicket(), ID: c.ID, Purpose: c.Purpose, Payload: c.Payload}, x.Caller, c.TTL)
}

// isBearerPurpose reports whether the secret of a ticket with that purpose suffices to redeem it.
func isBearerPurpose(purpose string) bool {
	isWord := purpose != "" && strings.Trim(purpose, "abcdefghijklmnopqrstuvwxyz") == ""
	return isWord && purpose != purposeRequest && purpose != purposeApproval
}

// Find returns the payload and the login of the ticket that RedeemTicket would spend.
func Find(m *core.Machine, purpose string, key token.Hash, now token.Instant) ([]byte, token.Record, bool) {
	t, ok := findRedeemable(m, purpose, key, now)
	if !ok {
		return nil, token.Record{}, false
	}
	return slices.Clone(t.Payload), m.Tokens.Forest.Record(t.login), true
}

func findRedeemable(m *core.Machine, purpose string, key token.Hash, now token.Instant) (liveTicket, bool) {
	t, ok := findLive(m, key.OfTicket(), purpose, now)
	return t, ok && isBearerPurpose(purpose) && !t.isSuspended(m, now)
}

// RedeemTicket spends a ticket of IssueTicket, and creates a child of its login as if that login had sent a
// core.CreateToken. It has no caller. The result is Stale if the rights of the login have changed after Epoch.
type RedeemTicket struct {
	Key     token.Hash   `cbor:"1,keyasint"`
	Purpose string       `cbor:"2,keyasint"`
	Epoch   uint64       `cbor:"3,keyasint,omitempty"`
	Token   token.Record `cbor:"4,keyasint"` // Apply sets the parent
}

func (*RedeemTicket) Kind() core.Kind                      { return KindRedeemTicket }
func (*RedeemTicket) Traits() core.Traits                  { return core.Traits{Prechecks: true} }
func (*RedeemTicket) Scoped()                              {}
func (*RedeemTicket) Needs() core.Requirement              { return needsTickets }
func (*RedeemTicket) GoingBack(*core.Machine) core.Outcome { return core.TokensHold }
func (*RedeemTicket) Growth(*core.Machine) core.Growth     { return core.OrdinaryGrowth }

// scope: only the root namespace has such tickets, and it alone can send the command.
func (c *RedeemTicket) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	t, ok := findRedeemable(m, c.Purpose, c.Key, x.At)
	if !ok {
		return core.Refuse(core.NotFound, refusal.TicketNotFound)
	}
	login := m.Tokens.Forest.Token(t.login)
	create := core.CreateToken{Caller: core.Caller{Token: login.Hash(), Epoch: c.Epoch}, Token: c.Token}
	create.Token.Parent = login.Hash()
	if m.AuthorizationChanged(&create, t.login, c.Epoch) {
		return core.Result{Stale: true}
	}
	r := create.Apply(m, &core.ApplyContext{Index: x.Index, At: x.At, Caller: t.login, Budget: login.Budget()})
	if r.Code == 0 {
		spend(m, t.ticket)
	}
	return r
}

// maxVisitedChildren bounds the time for which Redeemed holds the lock of the state.
const maxVisitedChildren = 4096

// Redeemed returns the tokens with that source path among the newest children of the login of a ticket
// that Find would find, newest first.
func Redeemed(m *core.Machine, purpose string, key token.Hash, path string, now token.Instant) (found []token.Hash) {
	t, ok := findRedeemable(m, purpose, key, now)
	if !ok {
		return nil
	}
	var children []forest.Token
	left := maxVisitedChildren
	for child := range m.Tokens.Forest.Token(t.login).Children {
		if child.Path() == path && !child.RevokedWithin(0) {
			children = append(children, child)
		}
		if left--; left == 0 {
			break
		}
	}
	slices.SortFunc(children, func(a, b forest.Token) int { // a restore may link them in another order
		if a.InsertedBefore(b) {
			return 1
		}
		return -1
	})
	for _, child := range children {
		found = append(found, child.Hash())
	}
	return found
}
