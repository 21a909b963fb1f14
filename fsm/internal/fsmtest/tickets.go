package fsmtest

import (
	"fmt"
	"time"

	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/ticket"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/token"
)

// ProdOffer is the offer of the helpers in this file.
var ProdOffer = ticket.Offer{Name: "prod", Policies: []string{"prod"}, MaxTTL: time.Hour, Approvals: 1}

// PersonLogin returns a person's own login, whose account is the name of the user.
func (b *Fixture) PersonLogin(mt mount.Mount, user string) *entity.EntityLogin {
	c := b.EntityLogin(mt, user)
	c.Transact.Login.Token.Login.Proof = token.Proof{Mount: mt.Accessor, Account: user}.Pack()
	return c
}

// NewTokenIDs returns an unused hash and an unused accessor.
func (b *Fixture) NewTokenIDs() (token.Hash, token.Accessor) {
	b.Next++
	return token.Hash{b.Next, 'n'}, token.Accessor(fmt.Sprint("new", b.Next))
}

func (b *Fixture) RequestAccess(login token.Hash, offer ticket.Offer) *ticket.RequestAccess {
	key, id := b.NewTokenIDs()
	return &ticket.RequestAccess{
		Caller: b.As(login), Key: key, ID: id, Offer: offer.Name, Version: offer.Version(), Reason: "outage", TTL: 10 * time.Minute,
	}
}

func (b *Fixture) ApproveAccess(login token.Hash, request token.Accessor) *ticket.ApproveAccess {
	key, id := b.NewTokenIDs()
	return &ticket.ApproveAccess{Caller: b.As(login), Request: request, Offer: ProdOffer.Name, Key: key, ID: id}
}

func (b *Fixture) CollectAccess(login token.Hash, request token.Accessor, approvals ...token.Accessor) *ticket.CollectAccess {
	h, accessor := b.NewTokenIDs()
	return &ticket.CollectAccess{Caller: b.As(login), Request: request, Approvals: approvals, Hash: h, Accessor: accessor}
}
