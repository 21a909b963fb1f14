package revocation

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/request"
)

// AdviseOfTiedCertificates warns that a suspension of tokens revokes no certificate, if the cluster
// has tied certificates. Outside of the root namespace it always warns, because a namespace must
// not learn whether other namespaces have any.
func AdviseOfTiedCertificates(rq *request.Context) {
	tied := 0
	rq.Scope().View(func(v fsm.ScopeView) { tied = v.Certificates().Tied() })
	if tied > 0 || !rq.InRoot() {
		rq.Advise("Certificates that are tied to the suspended tokens stay valid. To revoke them, revoke the " +
			"tokens or offboard their owner.")
	}
}
