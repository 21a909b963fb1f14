package cluster

import (
	"crypto/tls"

	"github.com/tokengrove/grove/cluster/gossip"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/internal/hostname"
)

// peerNetwork holds the components that connect a node to the other members.
type peerNetwork struct {
	tls    *peertls.Store
	port   *peertls.Port
	rpc    *rpc.Transport
	info   *nodeinfo.Client
	gossip *gossip.Pool
	names  hostname.Cache
}

// close ends all connections on the cluster port.
func (p *peerNetwork) close() {
	p.port.Close() // first, so that no later close blocks on sending a TLS alert
	p.rpc.Close()
}

// serve serves an accepted connection according to its ALPN protocol.
func (p *peerNetwork) serve(conn *tls.Conn, ca *caService) {
	switch st := conn.ConnectionState(); st.NegotiatedProtocol {
	case peertls.ProtoCalls, peertls.ProtoMux:
		peer, err := pki.NameOf(st.PeerCertificates[0])
		switch {
		case err != nil: // not expected: the handshake has parsed the name
			conn.Close()
		case st.NegotiatedProtocol == peertls.ProtoMux:
			p.rpc.ServeMux(conn, peer.Node)
		default:
			p.rpc.ServeConn(conn, peer.Node)
		}
	case peertls.ProtoOffer:
		ca.admission.serveOffer(conn)
	case peertls.ProtoKey, peertls.ProtoToken, peertls.ProtoUnseal, peertls.ProtoSeal:
		ca.serveEnrollment(conn, st)
	default:
		conn.Close()
	}
}
