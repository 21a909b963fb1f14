package snapshot

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
)

// sampleTickets has an offer, an approved request, a collected token and the ticket of a bearer.
func sampleTickets(t testing.TB) *fsm.Machine {
	b := sampleAt(t, fsm.TicketVersion)
	const amy, bob = 101, 102
	for _, n := range []byte{amy, bob} {
		id := identity.ID{n}
		b.applyEach(&fsm.PutEntity{Change: identity.EntityChange{ID: id, Create: true}})
		proof := token.Proof{Mount: "auth_staff", Account: string(rune(n))}.Pack()
		b.applyEach(&fsm.Transact{
			Caller: fsm.Caller{Epoch: b.machine.Epoch()}, Mount: "auth/staff/", UUID: "uuid-staff",
			Login: &fsm.Login{Token: token.Record{
				Hash: token.Hash{2, n}, Accessor: accessorOf(int(n)), Type: token.Service, Path: "auth/staff/login",
				Policies: []string{"default"}, TTL: time.Hour,
				Login: token.Login{Mount: "uuid-staff", Entity: id.String(), Proof: proof},
			}},
		})
	}
	offer := fsm.Offer{Name: "prod", Policies: []string{"prod"}, MaxTTL: time.Hour, Approvals: 1, Description: "production"}
	b.applyEach(&fsm.PutOffer{Offer: offer})
	for i, id := range []token.Accessor{"pending", "spent"} {
		b.applyEach(
			&fsm.RequestAccess{
				Caller: b.as(amy), Key: token.Hash{3, byte(i)}, ID: id, Offer: "prod", Version: offer.Version(),
				Reason: "outage", TTL: time.Minute,
			},
			&fsm.ApproveAccess{Caller: b.as(bob), Request: id, Offer: "prod", Key: token.Hash{4, byte(i)}, ID: id + "-ok"},
		)
	}
	b.applyEach(
		&fsm.CollectAccess{
			Caller: b.as(amy), Request: "spent", Approvals: []token.Accessor{"spent-ok"}, Hash: token.Hash{5}, Accessor: "collected",
		},
		&fsm.IssueTicket{Caller: b.as(amy), Key: token.Hash{6}, ID: "code", Purpose: "code", TTL: time.Minute, Payload: []byte("client")},
	)
	return b.machine
}
