package token

import (
	"crypto/sha256"
	"strings"

	"github.com/tokengrove/grove/fsm/namespace"
)

// The starts of the source paths of tickets and of collected tokens. In earlier releases only a
// wrapping token could have a path below sys/grove/, and it has one policy and no limits.
const (
	TicketPath  = "sys/grove/ticket/"         // followed by the purpose
	RequestPath = "sys/grove/access/request/" // followed by the name of the offer
)

// ApprovalPurpose is the purpose of the ticket of an approval.
const ApprovalPurpose = "approval"

// IsTicket reports whether the token is a ticket: it has a purpose, and neither policies nor an entity.
func (r *Record) IsTicket() bool {
	return len(r.Policies) == 0 && strings.HasPrefix(namespace.NameOf(r.Path), TicketPath)
}

// IsCollected reports whether the token is the result of an approved access request.
func (r *Record) IsCollected() bool {
	return r.Limits != "" && strings.HasPrefix(namespace.NameOf(r.Path), RequestPath)
}

// LeaseLimit returns the time that no lease of the token passes, or 0 if there is none. Only a collected
// token has one, so that its access also ends on time in a system that Grove cannot reach then.
func (r *Record) LeaseLimit() Instant {
	if !r.IsCollected() {
		return 0
	}
	return r.Deadline
}

// Approvers returns the entity IDs that the approvers of a collected token had when they logged in.
func (r *Record) Approvers() (entities []string) {
	if !r.IsCollected() {
		return nil
	}
	for _, line := range r.Login.Origin.Unpack() {
		for _, step := range line {
			if namespace.NameOf(step.Path) == TicketPath+ApprovalPurpose {
				entities = append(entities, step.Owner)
			}
		}
	}
	return entities
}

// OfTicket returns the Record.Hash of the ticket whose secret has the hash h. No ID has the result
// as its hash, so no entrance finds a ticket when a client presents its secret as a token.
func (h Hash) OfTicket() Hash { return sha256.Sum256(append([]byte("ticket"), h[:]...)) }
