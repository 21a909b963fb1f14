package mounts

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/passcode"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// LoginStepRoutes returns the routes of the second phase of a login that needs passcodes.
func LoginStepRoutes() []request.Route {
	step := func(path string, fields engine.Fields, h request.Handler) request.Route {
		return request.Route{
			Path: path, Entrance: request.LoginStep, Ops: request.Ops{acl.Update: request.Query(fields, h)},
		}
	}
	pending := engine.Fields{"mfa_request_id": engine.Text}
	return []request.Route{
		step("identity/mfa/method/totp/self-enroll", pending.With(engine.Fields{"method_id": engine.Text}), selfEnroll),
		step("sys/mfa/validate", pending.With(engine.Fields{"mfa_payload": engine.Object}), validatePasscodes),
	}
}

func validatePasscodes(rq *request.Context) (*wire.Response, error) {
	if !rq.Fields.Has("mfa_payload") {
		return nil, apierror.BadRequest("missing mfa_payload: send a list with one passcode for each method")
	}
	codes, err := passcode.FromPayload(rq.Fields.Object("mfa_payload"))
	if err != nil {
		return nil, err
	}
	return completeLogin(rq, rq.Fields.Text("mfa_request_id"), codes)
}

func selfEnroll(rq *request.Context) (*wire.Response, error) {
	return rq.Wrapper().WrapIfRequested(offerKey(rq, rq.Fields.Text("mfa_request_id"), rq.Fields.Text("method_id")))
}
