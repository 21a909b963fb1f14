package view

import (
	"slices"

	"github.com/tokengrove/grove/fsm/internal/feature/ticket"
	"github.com/tokengrove/grove/fsm/token"
)

// Offers reads the offers of one namespace.
type Offers struct{ wall }

// Offers returns the offers.
func (v Scope) Offers() Offers { return Offers(v) }

// Get returns the offer with that name.
func (v Offers) Get(name string) (ticket.Offer, bool) {
	key := v.in.Key(name)
	o, exists := ticket.OffersOf(v.m).Get(key)
	if !exists || !v.in.Owns(key) {
		return ticket.Offer{}, false
	}
	o.Name = name
	o.Policies = slices.Clone(o.Policies)
	return o, true
}

// Names returns the names of the offers, sorted.
func (v Offers) Names() []string { return ticket.OffersOf(v.m).Names(v.in) }

// Tickets reads the tickets and access requests of one namespace.
type Tickets struct{ wall }

// Tickets returns the tickets and access requests.
func (v Scope) Tickets() Tickets { return Tickets(v) }

// Request returns a pending access request.
func (v Tickets) Request(id token.Accessor, now token.Instant) (ticket.AccessRequest, bool) {
	return ticket.Request(v.m, v.in, id, now)
}

// Requests returns the pending ones among the next most access requests, so a page may be short or empty.
// after is "" or the result next of the previous call. next is "" after the last page.
func (v Tickets) Requests(after string, most int, now token.Instant) (page []ticket.AccessRequest, next string) {
	return ticket.Requests(v.m, v.in, after, most, now)
}

// CheckOwnLogin returns an error unless the token h is a person's own login in this namespace.
func (v Tickets) CheckOwnLogin(h token.Hash, now token.Instant) error {
	return ticket.CheckOwnLogin(v.m, v.in, v.hash(h), now)
}

// CheckApprover returns the error with which the machine would refuse an approval by the token h, or nil.
func (v Tickets) CheckApprover(id token.Accessor, h token.Hash, now token.Instant) error {
	return ticket.CheckApprover(v.m, v.in, id, v.hash(h), now)
}

// Find returns the payload and the login of the ticket that RedeemTicket would spend.
func (v Tickets) Find(purpose string, key token.Hash, now token.Instant) (payload []byte, login token.Record, ok bool) {
	if !seesRoot(v.in) {
		return nil, login, false
	}
	return ticket.Find(v.m, purpose, key, now)
}

// Redeemed returns the children with that source path of the login that Find returns, newest first.
func (v Tickets) Redeemed(purpose string, key token.Hash, path string, now token.Instant) []token.Hash {
	if !seesRoot(v.in) {
		return nil
	}
	return ticket.Redeemed(v.m, purpose, key, path, now)
}
