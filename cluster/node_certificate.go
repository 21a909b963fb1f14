package cluster

import (
	"time"

	"github.com/tokengrove/grove/cluster/task"
)

// CertificateEnds returns the ends of the certificates for the links between nodes: "node" for the
// node's own, and "authority" for the one that issues them. It is empty before the node has joined.
func (n *Node) CertificateEnds() map[string]time.Time {
	s := n.peers.tls.Current()
	if s == nil {
		return map[string]time.Time{}
	}
	return map[string]time.Time{"node": s.Certificate.NotAfter, "authority": s.Bundle.Issuing().Certificate.NotAfter}
}

// renewCertificates renews the node's certificate before it expires. Every member holds the key of
// the signing CA, so renewal needs no other node.
func (ca *caService) renewCertificates() {
	interval := min(certificateCheckInterval, ca.cfg.Tune.CertificateLife/10)
	for {
		select {
		case <-task.Tick(interval):
		case <-ca.tasks.Done():
			return
		}
		done, err := ca.peers.tls.Renew()
		switch {
		case err != nil:
			ca.cfg.Logger.Error("failed to renew the node certificate", "error", err)
		case done:
			ca.cfg.Logger.Info("renewed the node certificate", "until", ca.peers.tls.Current().Certificate.NotAfter)
		}
	}
}
