package cluster

import (
	"context"
	"time"

	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// certificateAdmin shows and replaces the certificates for the links between nodes.
type certificateAdmin struct {
	credentials *peertls.Store
	leader      *leadership.Tracker
}

// RotateCA starts a rotation of the cluster's CA, which continues in the background. It does
// nothing if a rotation is in progress.
func (a *certificateAdmin) RotateCA(ctx context.Context) error {
	_, err := a.leader.Call(ctx, rpc.CallRotate, nil)
	return err
}

// TrustStatus returns the trusted CAs and the progress of a rotation.
func (a *certificateAdmin) TrustStatus(ctx context.Context) (fsm.TrustStatus, error) {
	return queryLeader[fsm.TrustStatus](ctx, a.leader, rpc.CallTrust, nil)
}

// CertificateEnds returns when the certificates for the links between nodes expire. The key "node"
// is for the node's own certificate, and "authority" for that of the issuing CA. The map is empty
// before the node has joined.
func (a *certificateAdmin) CertificateEnds() map[string]time.Time {
	s := a.credentials.Current()
	if s == nil {
		return map[string]time.Time{}
	}
	return map[string]time.Time{"node": s.Certificate.NotAfter, "authority": s.Bundle.Issuing().Certificate.NotAfter}
}
