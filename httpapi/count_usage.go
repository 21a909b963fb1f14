package httpapi

import (
	"net/http"

	"github.com/tokengrove/grove/httpapi/apierror"
)

// countUsage adds a finished request to the usage of its caller. A request is refused if the
// token's rights or limits stopped it; other errors of the client count as allowed. A failure of
// the server is neither.
func (p *pipeline) countUsage(err error) {
	rq, status := p.rq, http.StatusOK
	if err != nil {
		status = apierror.From(err).Status
	}
	switch {
	case status >= http.StatusInternalServerError:
	case p.audit.check != nil: // a check by POST answers a denial with the status 200
		origin := rq.Usage().ReportedOrigin(rq.Auth.ReportedClient)
		rq.Usage().Count(&rq.Caller, err == nil && rq.Auth.Decision.Allowed, origin)
	default:
		refused := status == http.StatusUnauthorized || status == http.StatusForbidden ||
			status == http.StatusTooManyRequests
		rq.Usage().Count(&rq.Caller, !refused, rq.Usage().DirectOrigin())
	}
}
