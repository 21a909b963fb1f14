package cluster

import (
	"context"
	"encoding/json"
	"maps"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/rpc"
)

// handlers returns the table of RPC handlers.
func (n *Node) handlers() rpc.Handlers {
	calls := map[byte]rpc.Handler{
		rpc.CallPropose:    n.raft.RequireMember(n.forwarder.ServeBatch),
		rpc.CallReadIndex:  n.raft.RequireMember(n.reads.ServeReadIndex),
		rpc.CallJoin:       n.members.ServeJoin,
		rpc.CallRemove:     n.serveRemove,
		rpc.CallPromote:    n.raft.RequireMember(n.members.ServePromote),
		rpc.CallDemote:     n.raft.RequireMember(n.members.ServeDemote),
		rpc.CallStepDown:   n.raft.RequireMember(n.transfer.serveStepDown),
		rpc.CallInfo:       n.reporter.serveInfo,
		rpc.CallDetails:    n.serveDetails,
		rpc.CallCapture:    n.serveCapture,
		rpc.CallRotate:     n.raft.RequireMember(n.ca.serveRotate),
		rpc.CallTrust:      n.raft.RequireMember(n.ca.serveTrust),
		rpc.CallAuthority:  n.ca.serveAuthority,
		rpc.CallLeaderDied: n.leaderDeath.serveReport,
		rpc.CallSurvey:     n.slowLeader.ServeSurvey,
		rpc.CallTakeOver:   n.slowLeader.ServeTakeOver,
		rpc.CallTerm:       n.reads.ServeTerm,
		rpc.CallHash:       n.checker.ServeHash,
		rpc.CallCheck:      n.checker.ServeCheck,
		rpc.CallCheckAll:   n.raft.RequireMember(n.checker.ServeCheckAll),
		rpc.CallAutopilot:  n.raft.RequireMember(n.members.ServeAutopilot),
		rpc.CallUses:       n.raft.RequireMember(n.uses.ServeReport),
		rpc.CallLeave:      n.members.ServeLeave,
		rpc.CallPreselect:  n.preselect.Serve,
		rpc.CallGatherUses: n.uses.ServeGather,
		rpc.CallRateCounts: n.rates.serveCounts,

		rpc.CallProposeTimed: n.raft.RequireMember(n.forwarder.ServeTimedBatch),
		rpc.CallSlowRequests: n.serveSlowRequests,

		rpc.CallPlugin:         n.servePluginCalls(&n.plugins.mounts),
		rpc.CallDatabasePlugin: n.servePluginCalls(&n.plugins.databases),
		rpc.CallCompareClocks:  n.clocks.ServeWake,

		rpc.CallArchiveStatus:  n.raft.RequireMember(n.serveArchiveStatus),
		rpc.CallFlushArchive:   n.raft.RequireMember(n.serveFlushArchive),
		rpc.CallVerifyArchive:  n.raft.RequireMember(n.serveVerifyArchive),
		rpc.CallCatchUpStandby: n.raft.RequireMember(n.serveCatchUpStandby),
		rpc.CallPromoteStandby: n.raft.RequireMember(n.servePromoteStandby),
		rpc.CallStandbyCopy:    n.serveStandbyCopy,
		rpc.CallTryArchive:     n.serveTrial(n.tryArchive),
		rpc.CallTryAudit:       n.serveTrial(n.tryAuditDevice),

		rpc.CallRestoreMoment: n.raft.RequireMember(n.backup.ServeRestoreMoment),

		rpc.CallSwapCeremony:   n.raft.RequireMember(n.ceremonies.ServeSwap),
		rpc.CallCopyCeremonies: n.ceremonies.ServeCopy,
	}
	maps.Copy(calls, n.keys.Calls())
	return rpc.Handlers{Calls: calls, Inline: n.reads.AnswerInline, Restore: n.backup.ServeRestoreStream}
}

// callMember makes a call to a member, which may be this node.
func (n *Node) callMember(ctx context.Context, member raft.Server, kind byte, arg []byte) ([]byte, error) {
	if string(member.ID) == n.raft.ID() {
		return n.peers.rpc.CallLocal(ctx, kind, arg)
	}
	return n.peers.rpc.Call(ctx, member, kind, arg)
}

// queryLeader makes a call to the leader and decodes its JSON result.
func queryLeader[T any](ctx context.Context, leader *leadership.Tracker, kind byte, arg []byte) (result T, err error) {
	out, err := leader.Call(ctx, kind, arg)
	if err == nil {
		err = json.Unmarshal(out, &result)
	}
	return result, err
}
