// Package approvalapi serves offers, and the requests for them.
//
// Contract: policies decide who may ask for an offer and who may approve, by the capability update on
// one path each. The routes of single requests need no grant, and check those two paths themselves. The
// state machine checks everything else, such as that the parties are different people. All routes refuse
// unknown parameters.
package approvalapi

import (
	"errors"
	"net/http"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var feature = request.Feature{Name: "offers and approvals", Plural: true, Since: fsm.TicketVersion}

// api holds the state that the requests of one node share.
type api struct {
	events *event.Buffer // may be nil
	places *limit.Places // of the waits
}

// Routes returns the routes of this package. Without events, a requester does not learn who has denied.
func Routes(events *event.Buffer) []request.Route {
	a := &api{events: events, places: limit.NewPlaces(waitPlaces)}
	complete := func(op request.Operation) request.Operation { return op.Strict().Needs(feature) }
	step := func(op request.Operation) request.Operation { return complete(op.Guarded(refuseBatchToken)) }
	read := request.Query(engine.Fields{"wait": engine.Seconds}, a.readRequest)
	read.Await = a.await
	return []request.Route{
		{Path: wire.OffersPath, Ops: request.Ops{acl.List: request.Read(listOffers).Needs(feature)}},
		{
			Path: wire.OffersPath + "{name}", PlainFields: []string{"policies", "max_ttl", "approvals", "description"},
			Ops: request.Ops{
				acl.Read:   complete(request.Read(readOffer)),
				acl.Update: complete(request.Write(offerFields, writeOffer)),
				acl.Delete: complete(request.Write(nil, deleteOffer)),
			},
		},
		{
			Path: wire.RequestAccessPath + "{name}", PlainFields: []string{"reason", "ttl"},
			Ops: request.Ops{acl.Update: step(request.Write(askFields, ask).WithDefaults(defaultTTL))},
		},
		{
			Path: wire.ApproveAccessPath + "{name}", PlainFields: []string{"id", "reason"},
			Ops: request.Ops{acl.Update: step(request.Write(decisionFields, decide))},
		},
		{
			Path: wire.AccessRequestsPath, Entrance: request.ByToken,
			Ops: request.Ops{acl.Read: complete(request.Read(listRequests))},
		},
		{
			Path: wire.AccessRequestsPath + "/{id}", Entrance: request.ByToken,
			Ops: request.Ops{acl.Read: complete(read), acl.Delete: step(request.Write(nil, withdraw))},
		},
		{
			Path: wire.AccessRequestsPath + "/{id}/collect", Entrance: request.ByToken,
			Ops: request.Ops{acl.Update: complete(request.WriteWithReplay(engine.Fields{}, collect, showCollected))},
		},
	}
}

// refuseBatchToken guards the commands that need a stored caller.
func refuseBatchToken(rq *request.Context) error {
	if rq.Caller.Type == token.Batch {
		return apierror.New(http.StatusForbidden,
			"a batch token cannot make or decide a request: use a person's own login with a service token")
	}
	return nil
}

// withCause keeps the text of a refusal with the code Forbidden. The usual response calls the token invalid,
// which would not tell a person what to do.
func withCause(err error) error {
	if e, refused := errors.AsType[*fsm.Error](err); refused && e.Code == fsm.Forbidden {
		return apierror.New(http.StatusForbidden, e.Message)
	}
	return err
}
