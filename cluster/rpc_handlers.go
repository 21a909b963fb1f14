package cluster

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"maps"

	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/rpc"
)

// serveConnection serves an accepted connection according to its ALPN protocol.
func (w *wiring) serveConnection(conn *tls.Conn) {
	switch st := conn.ConnectionState(); st.NegotiatedProtocol {
	case peertls.ProtoCalls, peertls.ProtoMux:
		peer, err := pki.NameOf(st.PeerCertificates[0])
		switch {
		case err != nil: // not expected: the handshake has parsed the name
			conn.Close()
		case st.NegotiatedProtocol == peertls.ProtoMux:
			w.peers.RPC.ServeMux(conn, peer.Node)
		default:
			w.peers.RPC.ServeConn(conn, peer.Node)
		}
	case peertls.ProtoOffer:
		w.enrollServer.ServeOffer(conn)
	case peertls.ProtoKey, peertls.ProtoToken, peertls.ProtoUnseal, peertls.ProtoSeal:
		w.enrollServer.ServeEnrollment(conn, st)
	default:
		conn.Close()
	}
}

// handlers returns the table of RPC handlers.
func (w *wiring) handlers() rpc.Handlers {
	n := w.node
	calls := map[byte]rpc.Handler{
		rpc.CallPropose:    w.raft.RequireMember(w.forwarder.ServeBatch),
		rpc.CallReadIndex:  w.raft.RequireMember(w.reads.ServeReadIndex),
		rpc.CallJoin:       w.members.ServeJoin,
		rpc.CallRemove:     n.serveRemove,
		rpc.CallPromote:    w.raft.RequireMember(w.members.ServePromote),
		rpc.CallDemote:     w.raft.RequireMember(w.members.ServeDemote),
		rpc.CallStepDown:   w.raft.RequireMember(w.transfer.ServeStepDown),
		rpc.CallInfo:       w.reporter.serveInfo,
		rpc.CallDetails:    n.serveDetails,
		rpc.CallCapture:    n.serveCapture,
		rpc.CallRotate:     w.raft.RequireMember(w.caRotation.ServeRotate),
		rpc.CallTrust:      w.raft.RequireMember(w.caRotation.ServeTrust),
		rpc.CallAuthority:  w.caRotation.ServeAuthority,
		rpc.CallLeaderDied: w.leaderDeath.ServeReport,
		rpc.CallSurvey:     w.slowLeader.ServeSurvey,
		rpc.CallTakeOver:   w.slowLeader.ServeTakeOver,
		rpc.CallTerm:       w.reads.ServeTerm,
		rpc.CallHash:       w.checker.ServeHash,
		rpc.CallCheck:      w.checker.ServeCheck,
		rpc.CallCheckAll:   w.raft.RequireMember(w.checker.ServeCheckAll),
		rpc.CallAutopilot:  w.raft.RequireMember(w.members.ServeAutopilot),
		rpc.CallUses:       w.raft.RequireMember(w.uses.ServeReport),
		rpc.CallLeave:      w.members.ServeLeave,
		rpc.CallPreselect:  w.preselect.Serve,
		rpc.CallGatherUses: w.uses.ServeGather,
		rpc.CallRateCounts: n.serveCounts,

		rpc.CallProposeTimed: w.raft.RequireMember(w.forwarder.ServeTimedBatch),
		rpc.CallSlowRequests: n.serveSlowRequests,

		rpc.CallPlugin:         n.servePluginCalls(&n.mounts),
		rpc.CallDatabasePlugin: n.servePluginCalls(&n.databases),
		rpc.CallCompareClocks:  w.clocks.ServeWake,

		rpc.CallArchiveStatus:  w.raft.RequireMember(n.serveArchiveStatus),
		rpc.CallFlushArchive:   w.raft.RequireMember(n.serveFlushArchive),
		rpc.CallVerifyArchive:  w.raft.RequireMember(n.serveVerifyArchive),
		rpc.CallCatchUpStandby: w.raft.RequireMember(n.serveCatchUpStandby),
		rpc.CallPromoteStandby: w.raft.RequireMember(n.servePromoteStandby),
		rpc.CallStandbyCopy:    n.serveStandbyCopy,
		rpc.CallTryArchive:     n.serveTrial(n.tryArchive),
		rpc.CallTryAudit:       n.serveTrial(n.tryAuditDevice),

		rpc.CallRestoreMoment: w.raft.RequireMember(w.backup.ServeRestoreMoment),
		rpc.CallPendingNotice: w.backup.ServePendingNotice,
		rpc.CallPendingKey:    w.backup.ServePendingKey(w.keys.Unseal),

		rpc.CallSwapCeremony:   w.raft.RequireMember(w.ceremonies.ServeSwap),
		rpc.CallCopyCeremonies: w.ceremonies.ServeCopy,
	}
	maps.Copy(calls, w.keys.Calls())
	return rpc.Handlers{Calls: calls, Inline: w.reads.AnswerInline, Restore: w.backup.ServeRestoreStream}
}

// queryLeader makes a call to the leader and decodes its JSON result.
func queryLeader[T any](ctx context.Context, leader *leadership.Tracker, kind byte, arg []byte) (result T, err error) {
	out, err := leader.Call(ctx, kind, arg)
	if err == nil {
		err = json.Unmarshal(out, &result)
	}
	return result, err
}
