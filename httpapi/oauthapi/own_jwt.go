package oauthapi

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// LoginCheck returns the function for request.Node.CheckOwnJWT. A login method verifies only the
// signature and the claims, which outlive a revocation.
func LoginCheck() func(*request.Context, *engine.Login) (bool, error) { return new(api).checkOwnJWT }

func (a *api) checkOwnJWT(rq *request.Context, l *engine.Login) (own bool, err error) {
	if own, err = a.hasSigned(rq, l); err != nil || !own {
		return false, err
	}
	if !rq.State.BarrierPassed {
		if err := rq.Barrier(); err != nil {
			return true, err
		}
	}
	rq.Scope().View(rq.ReadClock)
	if _, err = a.verifyIdentityToken(rq, l.JWT, new(resourceServer)); apierror.IsRefusal(err) {
		err = apierror.BadRequest("the JWT is an identity token of this cluster, and is not active: %v", err)
	}
	return true, err
}

// hasSigned reports whether this cluster has signed the JWT of a login. It tries the encrypted trail first,
// which only this cluster can open. That also works if the signing key is withdrawn, or has not reached this
// replica. The claim "iss" proves nothing, because the old server of a migration may have the same issuer.
func (a *api) hasSigned(rq *request.Context, l *engine.Login) (bool, error) {
	if l.TrailClaim != "" {
		if trail, err := rq.Origins().OpenClaim(l.TrailClaim); err != nil || trail != "" {
			return err == nil, err
		}
	}
	keys, err := a.cache.Keys(rq.Scope().Settings())
	return keys.HasSigned(l.JWT, rq.State.Now), err
}
