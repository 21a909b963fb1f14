package kvapi

import (
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// pathOf returns the secret or folder that a request to a KV mount names.
func pathOf(rq *request.Context) fsm.SecretPath {
	mt := &rq.Mount.Entry
	name := rq.Path[len(mt.Path):]
	if request.IsVersionedKV(mt) {
		_, name, _ = strings.Cut(name, "/")
	}
	return fsm.SecretPath{Mount: mt.Path, UUID: mt.UUID, Name: name}
}

// callerOf returns the caller for a command. Its epoch is the one at which the route was found, so
// a change of the mount since then makes the command stale.
func callerOf(rq *request.Context) fsm.Caller {
	return fsm.Caller{Token: rq.CommandCaller().Token, Epoch: rq.Mount.Epoch}
}

// secretExists distinguishes create from update.
func secretExists(rq *request.Context, v fsm.ScopeView) bool {
	p := pathOf(rq)
	_, exists := v.Secrets().Table(p.UUID).Secret(p.Name)
	return exists
}

// tableOf returns the secrets of the request's mount. The request is stale if the mount was moved,
// disabled or upgraded since its route was found.
func tableOf(rq *request.Context) (t kv.Table, err error) {
	routed := &rq.Mount.Entry
	rq.Scope().View(func(v fsm.ScopeView) {
		rq.ReadClock(v)
		t = v.Secrets().Table(routed.UUID)
		if v.Epoch() == rq.Mount.Epoch {
			return
		}
		if mt, _ := v.MountTable().Get(routed.Path); mt.UUID != routed.UUID ||
			request.IsVersionedKV(&mt) != request.IsVersionedKV(routed) {
			err = apierror.ErrStale
		}
	})
	return t, err
}
