package request

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
)

// OwnPrefix starts the routes with which a holder acts on its own tokens.
const OwnPrefix = "sys/grove/own/"

// ownEntityPath is the path that a login must be allowed to read to act on the other tokens of its
// entity. Denying it keeps the machines that share one role apart.
const ownEntityPath = OwnPrefix + "entity"

// Holder returns the caller as the holder of its own tokens. It must not be called inside
// Store.View.
func (rq *Context) Holder() fsm.Holder {
	h := fsm.Holder{Token: rq.Caller.Hash}
	if rq.Caller.FromLogin() && rq.Caller.Login.Entity != "" {
		h.Entity = rq.Node.TokenACL(&rq.Caller, 0).Allowed(acl.Request{Op: acl.Read, Path: ownEntityPath}).Allowed
	}
	return h
}

// FindOwnToken looks up the caller or one of its tokens on the local replica. A foreign token is
// not found.
func (rq *Context) FindOwnToken(a token.Accessor) (rec token.Record, ok bool) {
	h := rq.Holder()
	rq.Node.Store.View(func(m *fsm.Machine) {
		if m.Tokens().Holds(h, a, rq.State.Now) {
			rec, ok = m.LookupAccessor(a, rq.State.Now)
		}
	})
	return rec, ok
}
