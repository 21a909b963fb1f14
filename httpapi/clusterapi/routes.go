package clusterapi

import (
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
)

// Routes returns the routes of this package.
func (a *API) Routes() []request.Route {
	routes := append(a.nodeRoutes(), a.raftRoutes()...)
	// Updates such as a restore act on the cluster directly, so Apply never checks their caller.
	for _, rt := range routes {
		if op, ok := rt.Ops[acl.Update]; ok {
			op.IgnoresStale = true
			rt.Ops[acl.Update] = op
		}
	}
	return routes
}

func (a *API) nodeRoutes() []request.Route {
	return []request.Route{
		{Path: "sys/health", Unauthenticated: true, NotAudited: true, Ops: request.Ops{
			acl.Read:     request.Read(a.health),
			request.Head: request.Read(a.health),
		}},
		{Path: "sys/init", Unauthenticated: true, NotAudited: true, Ops: request.Ops{
			acl.Read:   request.Read(a.readInit),
			acl.Update: request.Query(initFields, a.initialize),
		}},
		{Path: "sys/generate-root/attempt", Unauthenticated: true, Ops: request.Ops{
			acl.Read:   request.Read(a.readRootGeneration),
			acl.Update: request.Query(startRootFields, a.startRootGeneration),
			acl.Delete: request.Read(a.cancelRootGeneration),
		}},
		{Path: "sys/generate-root/update", Unauthenticated: true, Ops: request.Ops{
			acl.Update: request.Query(updateRootFields, a.updateRootGeneration),
		}},
		{Path: "sys/seal-status", Unauthenticated: true, NotAudited: true, Ops: request.Ops{acl.Read: request.Read(a.sealStatus)}},
		{Path: "sys/unseal", Unauthenticated: true, NotAudited: true, Ops: request.Ops{acl.Update: request.Query(unsealFields, a.unseal)}},
		{Path: "sys/leader", Unauthenticated: true, NotAudited: true, Ops: request.Ops{acl.Read: request.Read(a.leader)}},
		{Path: "sys/grove/cluster", Unauthenticated: true, NotAudited: true, Ops: request.Ops{acl.Read: request.Read(a.readClusterInfo)}},
		{Path: "sys/grove/join-token", Sudo: true, Ops: request.Ops{
			acl.Update: request.WriteWithReplay(joinTokenFields, a.makeJoinToken, showJoinToken),
		}},
		{Path: "sys/grove/unseal-keys", Sudo: true, Ops: request.Ops{
			acl.Update: request.WriteWithReplay(unsealKeyFields, a.replaceUnsealKeys, refuseKeyReplay),
			acl.Delete: request.Write(nil, a.deleteUnsealKeys),
		}},
		{Path: "sys/grove/rotate-ca", Sudo: true, Ops: request.Ops{
			acl.Read:   request.Read(a.readCA),
			acl.Update: request.Query(nil, a.rotateCA),
		}},
		{Path: "sys/grove/seal", Sudo: true, Ops: request.Ops{acl.Read: request.Read(a.readSeals)}},
		{Path: "sys/grove/rotate-seal-key", Sudo: true, Ops: request.Ops{acl.Update: request.Query(rotateSealKeyFields, a.rotateSealKey)}},
		{Path: "sys/metrics", WithoutQuorum: true, Ops: request.Ops{acl.Read: request.Query(metricsFields, a.readMetrics)}},
		{Path: "sys/grove/stats", Sudo: true, WithoutQuorum: true, Ops: request.Ops{acl.Read: request.Query(statsFields, a.readStats)}},
		{Path: "sys/grove/memory", Sudo: true, Ops: request.Ops{
			acl.Read:   request.Read(readMemory),
			acl.Update: request.Write(memoryFields, writeMemory),
		}},
		{Path: "sys/pprof/{profile:[a-z]+}", Sudo: true, WithoutQuorum: true, Ops: request.Ops{
			acl.Read: request.Query(pprofFields, readProfile),
		}},
		{Path: "sys/ha-status", WithoutQuorum: true, Ops: request.Ops{acl.Read: request.Read(a.haStatus)}},
		{Path: "sys/internal/counters/tokens", Ops: request.Ops{acl.Read: request.Read(countTokens)}},
		{Path: "sys/version-history/", Ops: request.Ops{acl.List: request.Read(a.versionHistory)}},
	}
}

func (a *API) raftRoutes() []request.Route {
	return []request.Route{
		{Path: "sys/step-down", Sudo: true, Ops: request.Ops{acl.Update: request.Query(nil, a.stepDown)}},
		{Path: "sys/storage/raft/configuration", WithoutQuorum: true, Ops: request.Ops{acl.Read: request.Read(a.raftConfiguration)}},
		{Path: "sys/storage/raft/autopilot/configuration", Ops: request.Ops{
			acl.Read:   request.Read(readAutopilot),
			acl.Update: request.Write(autopilotFields, writeAutopilot),
		}},
		{Path: "sys/storage/raft/autopilot/state", WithoutQuorum: true, Ops: request.Ops{acl.Read: request.Read(a.autopilotState)}},
		{Path: "sys/storage/raft/join", Unauthenticated: true, Ops: request.Ops{acl.Update: request.Query(joinFields, a.joinRaft)}},
		{Path: "sys/storage/raft/remove-peer", Ops: request.Ops{acl.Update: request.Query(removePeerFields, a.removePeer)}},
		{Path: "sys/storage/raft/snapshot", Sudo: true, Streamed: true, Ops: request.Ops{
			acl.Read:   request.Read(a.saveSnapshot),
			acl.Update: request.Query(restoreFields, a.restoreSnapshot),
		}},
		{Path: "sys/storage/raft/snapshot-force", Sudo: true, Streamed: true, Ops: request.Ops{
			acl.Update: request.Query(restoreFields, a.forceSnapshot),
		}},
		{Path: "sys/storage/raft/snapshot-auto/config" + request.OptionalSlash, Sudo: true, Ops: request.Ops{
			acl.List: request.Read(listSchedules),
		}},
		{Path: "sys/storage/raft/snapshot-auto/config/{name:[^/]+}", Sudo: true, Ops: request.Ops{
			acl.Read:   request.Query(scheduleFields, readSchedule),
			acl.Update: request.Write(scheduleFields, writeSchedule),
			acl.Delete: request.Write(scheduleFields, deleteSchedule),
		}},
		{Path: "sys/storage/raft/snapshot-auto/status/{name:[^/]+}", Sudo: true, Ops: request.Ops{
			acl.Read: request.Read(readScheduleStatus),
		}},
		{Path: "sys/grove/check", Sudo: true, Ops: request.Ops{
			acl.Read:   request.Read(a.lastCheck),
			acl.Update: request.Query(nil, a.checkReplicas),
		}},
	}
}
