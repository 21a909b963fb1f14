package cluster

import "time"

// CertificateEnds returns the ends of the certificates for the links between nodes: "node" for the
// node's own, and "authority" for the one that issues them. It is empty before the node has joined.
func (n *Node) CertificateEnds() map[string]time.Time {
	s := n.peers.tls.Current()
	if s == nil {
		return map[string]time.Time{}
	}
	return map[string]time.Time{"node": s.Certificate.NotAfter, "authority": s.Bundle.Issuing().Certificate.NotAfter}
}
