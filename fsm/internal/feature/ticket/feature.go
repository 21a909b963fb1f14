// Package ticket keeps tickets, and the offers and access requests that are built from them.
//
// A ticket is a token with a purpose and no rights. It has no policy and no entity, no ID leads to
// its hash (token.Hash.OfTicket), and it cannot be renewed or rotated. It counts for the entity of the
// login that has made it, so limits, revocations, locks and incidents reach it like any other token.
// The log entry that has its effect also spends it.
//
// No ticket survives a restore or a promotion, and no undo returns one or puts one back into force.
// It could otherwise have its effect twice.
//
// The machine evaluates no policy. The proposer checks the rights of all parties, and a command is
// stale if an input of one of those checks has changed.
package ticket

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
)

// TicketVersion is the cluster version from which the commands of this package are accepted, and from
// which a login stores token.Proof.Account.
const TicketVersion = 10

// The kinds of the commands; see core.Kind.
const (
	KindIssueTicket   core.Kind = 680
	KindRedeemTicket  core.Kind = 681
	KindPutOffer      core.Kind = 682
	KindDeleteOffer   core.Kind = 683
	KindRequestAccess core.Kind = 684
	KindApproveAccess core.Kind = 685
	KindDenyAccess    core.Kind = 686
	KindCollectAccess core.Kind = 687
)

// The kinds of the snapshot rows.
const (
	RowTicket core.RowKind = 220
	RowOffer  core.RowKind = 221
)

// Feature describes this package to the core.
var Feature = core.Feature{
	Commands: []core.Command{
		new(IssueTicket), new(RedeemTicket), new(PutOffer), new(DeleteOffer),
		new(RequestAccess), new(ApproveAccess), new(DenyAccess), new(CollectAccess),
	},
	Areas: func() []core.Area { return []core.Area{new(Offers), new(Tickets)} },
	AddHooks: func(h *core.Hooks) {
		h.ClearNamespace = append(h.ClearNamespace, clearOffers)
	},
	RestrictingEdits: []string{ChangeOfOffer},
}

var needsTickets = core.Since(TicketVersion, refusal.TicketsUnsupported)
