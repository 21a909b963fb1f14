package clusterapi

import (
	"net/http"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var errNoKey = apierror.BadRequest("'key' must be specified in request body as JSON")

// keyProof lists the unseal keys that clients have presented for one attempt. The keys themselves are
// not kept.
type keyProof []fsm.ShareFingerprint

// progress counts the presented keys of a set, so keys that were replaced meanwhile do not count.
func (p keyProof) progress(keys fsm.UnsealKeySet) (n int) {
	for _, f := range p {
		if keys.Lists(f) {
			n++
		}
	}
	return n
}

func (p keyProof) complete(keys fsm.UnsealKeySet) bool {
	return keys.Threshold > 0 && p.progress(keys) >= int(keys.Threshold)
}

// add counts a key. In a complete proof a key may be repeated, to retry the step that it permits.
func (p *keyProof) add(f fsm.ShareFingerprint, keys fsm.UnsealKeySet) error {
	switch {
	case !keys.Lists(f):
		return apierror.BadRequest("invalid key: it is not one of the keys that this step needs")
	case !slices.Contains(*p, f):
		*p = append(*p, f)
	case !p.complete(keys):
		return apierror.BadRequest("given key has already been provided during this operation")
	}
	return nil
}

func presentKeys(rq *request.Context) (keys fsm.UnsealKeys) {
	rq.Cluster().View(func(v fsm.ClusterView) { keys = v.UnsealKeys() })
	return keys
}

// provableKeys returns the keys that permit a rekey or a root token, or zero. Keys without an escrow
// only admit nodes: they are from an earlier release, or from a token that is not root.
func (a *API) provableKeys(rq *request.Context) fsm.UnsealKeySet {
	a.sentKeys.awaitHandover(rq.Ctx)
	if keys := presentKeys(rq); a.UnsealKeys != nil && !keys.Escrow.IsZero() {
		return keys.Set()
	}
	return fsm.UnsealKeySet{}
}

// handler serves one operation.
type handler = func(*request.Context) (*wire.Response, error)

// inEnvelope turns a handler of one of Vault's routes into that of OpenBao's, which needs a token and
// answers in the usual envelope.
func inEnvelope(h handler) handler {
	return func(rq *request.Context) (*wire.Response, error) {
		rs, err := h(rq)
		if err != nil || rs == nil {
			return nil, err
		}
		return wire.System(rs.PlainBody), nil
	}
}

// errDisabled refuses unseal keys at a listener that takes them only together with a token.
func errDisabled(option, alternative string) error {
	return apierror.New(http.StatusMethodNotAllowed, "this listener has "+option+": use "+alternative+" with a token")
}
