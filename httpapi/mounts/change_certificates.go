package mounts

import (
	"errors"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/internal/authority"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
)

var certificateFeature = request.Feature{Name: "a certificate", Since: fsm.CertificateVersion}

// changeCertificates commits a handler's changes of certificates together with its writes.
func changeCertificates(rq *request.Context, rs *engine.Response) (*wire.Response, error) {
	if rq.Mount.Engine.Method != nil || rs.Login != nil || rs.Secret != nil || rs.Then != nil {
		return nil, errors.New("a handler has changed certificates in a login method, or together with another effect")
	}
	if err := certificateFeature.Check(rq.Node); err != nil {
		return nil, err
	}
	if err := checkCertificatesStay(rq); err != nil {
		return nil, err
	}
	lease, err := certificateLease(rq)
	if err != nil {
		return nil, err
	}
	warnOfRevokedAuthorities(rq)
	out, err := engineResponse(rq, rs)
	if err != nil {
		return nil, err
	}
	if out != nil {
		out.Lease = lease
	}
	c := enginecall.CertificateChanges(rq, lease.ID)
	if len(c.Added) > 0 {
		makers, err := rq.Origins().Makers(token.CertificateStep)
		if err != nil {
			return nil, err
		}
		c.Origin = makers.Pack()
	}
	return rq.CommitAndRespond(c, out)
}

// checkCertificatesStay refuses a certificate that the state would drop at once, so that nobody could revoke
// it. That happens while the state has not recorded that cluster time is ahead of real time.
func checkCertificatesStay(rq *request.Context) error {
	var byState token.Date
	rq.Scope().View(func(v fsm.ScopeView) { byState = v.Calendar().Date(rq.State.Now) })
	for _, c := range rq.Mount.Request.Certificates.Changes.Added {
		if rq.Clock().NowDate() < c.NotAfter && c.NotAfter <= byState {
			return fsm.Errorf(fsm.Unavailable, "the clocks were set back, and the cluster cannot store certificates "+
				"until it has recorded that: try again, and finish the upgrade of all servers if one is running")
		}
	}
	return nil
}

// certificateLease returns the lease of the new certificate that asks for one. It is zero without one.
func certificateLease(rq *request.Context) (wire.Lease, error) {
	for _, c := range rq.Mount.Request.Certificates.Changes.Added {
		if c.Leased {
			random := tokencrypto.Random{Source: rq.Node.Rand}
			id := rq.NewLeaseID(string(random.Accessor()))
			ttl := min(c.NotAfter.Sub(rq.Clock().NowDate()), fsm.MaxLife).Round(time.Second)
			return wire.Lease{ID: id, TTL: ttl}, random.Err
		}
	}
	return wire.Lease{}, nil
}

func warnOfRevokedAuthorities(rq *request.Context) {
	table := rq.Mount.Request.Certificates
	if len(table.Changes.RemovedIssuers) > 0 {
		return // the engine has named the dependents of its own issuer
	}
	for _, c := range table.Changes.Revoked {
		if c.Bytes == nil {
			c, _ = table.Find(c.Serial)
		}
		authority.WarnOfRevocation(rq, c.Bytes)
	}
}
