package clusterapi

import (
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// rotateCA starts a rotation of the cluster's CA and reports its progress.
func (a *API) rotateCA(rq *request.Context) (*wire.Response, error) {
	if err := a.Trust.RotateCA(rq.Ctx); err != nil {
		return nil, err
	}
	return a.readCA(rq)
}

// readCA lists the trusted CAs and the nodes that a rotation is waiting for.
func (a *API) readCA(rq *request.Context) (*wire.Response, error) {
	st, err := a.Trust.TrustStatus(rq.Ctx)
	if err != nil {
		return nil, err
	}
	return wire.System(trustData(st)), nil
}

func trustData(st fsm.TrustStatus) map[string]any {
	authorities := []map[string]any{}
	for _, a := range st.Authorities {
		authorities = append(authorities, map[string]any{
			"fingerprint": a.Fingerprint, "signs": a.Signs, "expire_time": a.End.UTC().Format(time.RFC3339),
		})
	}
	data := map[string]any{
		"rotating": st.Rotating, "version": st.Version, "authorities": authorities,
		"waiting_for": wire.OrEmpty(st.Waiting),
	}
	if len(st.Failures) > 0 {
		data["failures"] = st.Failures
	}
	return data
}
