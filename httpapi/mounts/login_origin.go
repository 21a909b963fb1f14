package mounts

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
)

// loginOrigin returns the trail of the credential with which a client logs in, "" unless Grove has issued it.
// For a certificate that no mount stores, the nearest stored intermediate stands in. A read barrier must
// precede the login with a certificate, because a lagging replica would take it for a foreign one.
func loginOrigin(rq *request.Context, l *engine.Login) (token.Origin, error) {
	if l.Origin == "" && len(l.Chain) == 0 && l.TrailClaim == "" || !rq.Node.SupportsVersion(fsm.OriginVersion) {
		return "", nil
	}
	if l.TrailClaim != "" {
		return rq.Origins().OpenClaim(l.TrailClaim)
	}
	for _, c := range enginecall.StoredCertificates(rq, l.Chain) {
		var isRoot bool
		rq.Scope().View(func(v fsm.ScopeView) {
			isRoot = fsm.AcrossNamespaces(v).Certificates().IsRoot(c.Mount, string(c.Serial))
		})
		if !isRoot {
			return c.Trail().Pack(), nil
		}
	}
	return l.Origin, nil
}
