package mounts

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
)

// RateKey returns the name under which a login counts against the rate limit of its address. A
// client with a correct generated secret is recognized, and counts apart from the strangers that
// share its address behind a proxy.
func RateKey(rq *request.Context) (key string, recognized bool) {
	s := rq.Mount
	if r, ok := s.Engine.Method.(engine.Recognizer); ok {
		call := &engine.Request{
			Storage: engine.NewTx(s.Storage), Values: rq.Input.Data, Now: rq.State.Now, Calendar: rq.Clock().Calendar(),
		}
		if name := r.Recognize(call); name != "" {
			return s.Entry.Path + "\x00" + name, true
		}
	}
	return s.Entry.Path, false
}

// MayRecognize reports whether RateKey can recognize clients of the request's login method.
func MayRecognize(rq *request.Context) bool {
	_, ok := rq.Mount.Engine.Method.(engine.Recognizer)
	return ok
}

// LoginRole returns the role that a login asks for, or "" if its method has no roles. rq.Fields
// must be decoded.
func LoginRole(rq *request.Context) string {
	r, ok := rq.Mount.Engine.Method.(engine.RoleResolver)
	if !ok {
		return ""
	}
	// The copy has a transaction of its own, so that its reads cannot make the login stale.
	call := *enginecall.Request(rq)
	call.Storage = engine.NewTx(rq.Mount.Storage)
	return r.ResolveRole(&call)
}
