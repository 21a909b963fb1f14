package cluster

import (
	"crypto/tls"

	"github.com/tokengrove/grove/cluster/gossip"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/rpc"
)

// peerNetwork holds the components that connect a node to the other members.
type peerNetwork struct {
	tls    *peertls.Store
	port   *peertls.Port
	rpc    *rpc.Transport
	info   *nodeinfo.Client
	gossip *gossip.Pool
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
	case peertls.ProtoKey, peertls.ProtoToken:
		ca.serveEnrollment(conn, st)
	default:
		conn.Close()
	}
}

// handlers returns the table of RPC handlers.
func (n *Node) handlers(reporter *infoReporter) rpc.Handlers {
	calls := map[byte]rpc.Handler{
		rpc.CallPropose:   n.raft.RequireMember(n.forwarder.ServeBatch),
		rpc.CallReadIndex: n.raft.RequireMember(n.reads.serveReadIndex),
		rpc.CallJoin:      n.admin.members.ServeJoin,
		rpc.CallRemove:    n.raft.RequireMember(n.admin.members.ServeRemove),
		rpc.CallStepDown:  n.raft.RequireMember(n.admin.transfer.serveStepDown),
		rpc.CallInfo:      reporter.serveInfo,
		rpc.CallRotate:    n.raft.RequireMember(n.admin.ca.serveRotate),
		rpc.CallTrust:     n.raft.RequireMember(n.admin.ca.serveTrust),
		rpc.CallAuthority: n.admin.ca.serveAuthority,
		rpc.CallTerm:      n.reads.serveTerm,
		rpc.CallHash:      n.admin.checker.ServeHash,
		rpc.CallCheck:     n.admin.checker.ServeCheck,
		rpc.CallCheckAll:  n.raft.RequireMember(n.admin.checker.ServeCheckAll),
		rpc.CallAutopilot: n.raft.RequireMember(n.admin.members.ServeAutopilot),
		rpc.CallUses:      n.raft.RequireMember(n.admin.uses.ServeReport),
		rpc.CallLeave:     n.raft.RequireMember(n.admin.members.ServeLeave),
		rpc.CallPreselect: n.admin.preselect.Serve,

		rpc.CallGatherUses: n.admin.uses.ServeGather,
	}
	return rpc.Handlers{Calls: calls, Inline: n.reads.answerInline, Restore: n.admin.backup.ServeRestoreStream}
}
