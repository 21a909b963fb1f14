package tokenapi

import (
	"errors"
	"net/http"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	tokenField    = engine.Fields{"token": engine.Text}
	accessorField = engine.Fields{"accessor": engine.Text}
)

func lookupSelf(rq *request.Context) (*wire.Response, error) {
	markShowsCaller(rq)
	return &wire.Response{Data: wire.NewTokenData(&rq.Caller, rq.Input.Token, rq.State.Now), MountType: "token"}, nil
}

func lookupToken(rq *request.Context) (*wire.Response, error) {
	id, err := tokenID(rq)
	switch {
	case errors.Is(err, errMissingTokenID), err == nil && id == rq.Input.Token:
		return lookupSelf(rq)
	case err != nil:
		return nil, err
	}
	rec, ok, err := rq.FindTokenByID(id)
	switch {
	case err != nil:
		return nil, err
	case !ok:
		return nil, apierror.New(http.StatusForbidden, "bad token")
	}
	return &wire.Response{Data: wire.NewTokenData(&rec, id, rq.State.Now), MountType: "token"}, nil
}

func lookupAccessor(rq *request.Context) (*wire.Response, error) {
	rec, err := rq.FindAccessor()
	if err != nil {
		return nil, err
	}
	if rec.Hash == rq.Caller.Hash {
		markShowsCaller(rq)
	}
	return &wire.Response{Data: wire.NewTokenData(&rec, "", rq.State.Now), MountType: "token"}, nil
}

func listAccessors(rq *request.Context) (*wire.Response, error) {
	f, err := rq.Node.Store.Freeze()
	if err != nil {
		return nil, err
	}
	return wire.List(f.Accessors(rq.State.Now), "token")
}

// markShowsCaller records that the response depends only on the caller's record, so that a replay
// can render it from the result of the charge.
func markShowsCaller(rq *request.Context) {
	if rq.Idempotency != nil {
		rq.Idempotency.Memo.ShowsCaller = true
	}
}
