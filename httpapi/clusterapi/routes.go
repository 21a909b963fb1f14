package clusterapi

import (
	"slices"

	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Routes returns the routes of this package.
func (a *API) Routes() []request.Route {
	routes := slices.Concat(a.nodeRoutes(), a.raftRoutes(), a.rekeyRoutes(), a.archiveRoutes(), a.momentRoutes())
	// Updates such as a restore act on the cluster directly, so Apply never checks their caller.
	for _, rt := range routes {
		if op, ok := rt.Ops[acl.Update]; ok {
			op.IgnoresStale = true
			rt.Ops[acl.Update] = op
		}
	}
	return request.InAnyRole(routes)
}

// needs returns h, or a handler for an unsupported path if the node lacks the optional part that h uses.
func needs(part any, h request.Handler) request.Handler {
	if part == nil {
		return func(*request.Context) (*wire.Response, error) { return nil, apierror.ErrUnsupportedPath }
	}
	return h
}

func (a *API) nodeRoutes() []request.Route {
	readRoot := request.With(a.admitRootGeneration, a.readRootGeneration)
	startRoot := request.With(a.admitRootGeneration, a.startRootGeneration)
	updateRoot := request.With(a.admitRootGeneration, a.updateRootGeneration)
	cancelRoot := request.With(a.admitRootGeneration, a.cancelRootGeneration)
	return []request.Route{
		{Path: "sys/health", Entrance: request.Status, Ops: request.Ops{
			acl.Read:     request.Read(a.health),
			request.Head: request.Read(a.health),
		}},
		{Path: "sys/init", Entrance: request.Status, Ops: request.Ops{
			acl.Read:   request.Read(a.readInit),
			acl.Update: request.Query(initFields, a.initialize),
		}},
		{Path: "sys/generate-root/attempt", Entrance: request.Public, Ops: request.Ops{
			acl.Read:   request.Query(findRootFields, readRoot),
			acl.Update: request.Query(startRootFields, startRoot),
			acl.Delete: request.Query(findRootFields, cancelRoot),
		}},
		{Path: "sys/generate-root/update", Entrance: request.Public, Ops: request.Ops{
			acl.Update: request.Query(updateRootFields, updateRoot),
		}},
		{Path: "sys/generate-root-token/attempt", Ops: request.Ops{
			acl.Read:   request.Query(findRootFields, inEnvelope(readRoot)),
			acl.Update: request.Query(startRootFields, inEnvelope(startRoot)),
			acl.Delete: request.Query(findRootFields, cancelRoot),
		}},
		{Path: "sys/generate-root-token/update", Ops: request.Ops{
			acl.Update: request.Query(updateRootFields, inEnvelope(updateRoot)),
		}},
		{
			Path: "sys/decode-token", Entrance: request.Public,
			Ops: request.Ops{acl.Update: request.Query(decodeFields, decodeToken)},
		},
		{Path: "sys/seal", Entrance: request.BySudo, Ops: request.Ops{acl.Update: request.Query(nil, a.seal)}},
		{Path: "sys/seal-status", Entrance: request.Status, Ops: request.Ops{acl.Read: request.Read(a.sealStatus)}},
		{
			Path: "sys/unseal", Entrance: request.Status,
			Ops: request.Ops{acl.Update: request.Query(unsealFields, a.unseal)},
		},
		{Path: "sys/leader", Entrance: request.Status, Ops: request.Ops{acl.Read: request.Read(a.leader)}},
		{
			Path: "sys/grove/cluster", Entrance: request.Status,
			Ops: request.Ops{acl.Read: request.Read(a.readClusterInfo)},
		},
		{Path: "sys/grove/join-token", Entrance: request.BySudo, Ops: request.Ops{
			acl.Update: request.WriteWithReplay(joinTokenFields, needs(a.Trust, a.makeJoinToken), showJoinToken),
		}},
		{Path: "sys/grove/unseal-keys", Entrance: request.BySudo, Ops: request.Ops{
			acl.Update: request.WriteWithReplay(unsealKeyFields, a.replaceUnsealKeys, refuseKeyReplay).
				Needs(unsealKeyFeature),
			acl.Delete: request.Write(removeKeyFields, a.deleteUnsealKeys).Needs(unsealKeyFeature),
		}},
		{Path: "sys/grove/rotate-ca", Entrance: request.BySudo, Ops: request.Ops{
			acl.Read:   request.Read(needs(a.Trust, a.readCA)),
			acl.Update: request.Query(nil, needs(a.Trust, a.rotateCA)),
		}},
		{Path: "sys/grove/seal", Entrance: request.BySudo, Ops: request.Ops{
			acl.Read: request.Read(needs(a.Seals, a.readSeals)),
		}},
		{
			Path: "sys/grove/rotate-seal-key", Entrance: request.BySudo,
			Ops: request.Ops{acl.Update: request.Query(rotateSealKeyFields, needs(a.Seals, a.rotateSealKey))},
		},
		{Path: "sys/grove/rewrap-seal", Entrance: request.BySudo, Ops: request.Ops{
			acl.Update: request.Query(nil, a.rewrapSeal),
		}},
		{
			Path: "sys/metrics", Workload: request.WithoutQuorum,
			Ops: request.Ops{acl.Read: request.Query(metricsFields, a.readMetrics)},
		},
		{
			Path: "sys/grove/stats", Entrance: request.BySudo, Workload: request.WithoutQuorum,
			Ops: request.Ops{acl.Read: request.Query(statsFields, a.readStats)},
		},
		{Path: "sys/grove/memory", Entrance: request.BySudo, Ops: request.Ops{
			acl.Read:   request.Read(readMemory),
			acl.Update: request.Write(memoryFields, writeMemory).Needs(memoryFeature),
		}},
		{Path: "sys/pprof/{profile:[a-z]+}", Entrance: request.BySudo, Workload: request.WithoutQuorum,
			Ops: request.Ops{
				acl.Read: request.Query(pprofFields, readProfile),
			}},
		{Path: "sys/ha-status", Workload: request.WithoutQuorum, Ops: request.Ops{acl.Read: request.Read(a.haStatus)}},
		{Path: "sys/internal/counters/tokens", Ops: request.Ops{acl.Read: request.Read(countTokens)}},
		{Path: "sys/version-history/", Ops: request.Ops{acl.List: request.Read(a.versionHistory)}},
	}
}

// rekeyRoutes returns Vault's routes for a rekey, and OpenBao's, which also need a token. A cluster has
// one set of keys, so those for recovery keys are the same.
func (a *API) rekeyRoutes() []request.Route {
	steps := func(prefix string, entrance request.Entrance, render func(handler) handler) []request.Route {
		step := func(h func(*request.Context, rekeyCeremony) (*wire.Response, error)) handler {
			return render(request.With(a.admitRekey, h))
		}
		return []request.Route{
			{Path: prefix + "/init", Entrance: entrance, Ops: request.Ops{
				acl.Read:   request.Read(step(a.readRekey)),
				acl.Update: request.Query(startRekeyFields, step(a.startRekey)),
				acl.Delete: request.Read(step(cancelRekey)),
			}},
			{Path: prefix + "/update", Entrance: entrance, Ops: request.Ops{
				acl.Update: request.Query(rekeyKeyFields, step(a.updateRekey)),
			}},
			{Path: prefix + "/verify", Entrance: entrance, Ops: request.Ops{
				acl.Read:   request.Read(step(readVerification)),
				acl.Update: request.Query(rekeyKeyFields, step(a.verifyRekey)),
				acl.Delete: request.Read(step(restartVerification)),
			}},
		}
	}
	return slices.Concat(
		steps("sys/rekey", request.Public, refuseIfDisabled), steps("sys/rekey-recovery-key", request.Public,
			refuseIfDisabled),
		steps("sys/rotate/root", request.ByPolicy, inEnvelope), steps("sys/rotate/recovery", request.ByPolicy,
			inEnvelope),
	)
}

func (a *API) raftRoutes() []request.Route {
	return []request.Route{
		{Path: "sys/step-down", Entrance: request.BySudo, Ops: request.Ops{acl.Update: request.Query(nil, a.stepDown)}},
		{
			Path: "sys/storage/raft/configuration", Workload: request.WithoutQuorum,
			Ops: request.Ops{acl.Read: request.Read(a.raftConfiguration)},
		},
		{Path: "sys/storage/raft/autopilot/configuration", Ops: request.Ops{
			acl.Read:   request.Read(readAutopilot),
			acl.Update: request.Write(autopilotFields, writeAutopilot),
		}},
		{
			Path: "sys/storage/raft/autopilot/state", Workload: request.WithoutQuorum,
			Ops: request.Ops{acl.Read: request.Read(needs(a.Autopilot, a.autopilotState))},
		},
		{
			Path: "sys/storage/raft/join", Entrance: request.Public,
			Ops: request.Ops{acl.Update: request.Query(joinFields, a.joinRaft)},
		},
		{
			Path: wire.RemovePeerPath,
			Ops:  request.Ops{acl.Update: request.Query(removePeerFields, a.removePeer)},
		},
		{Path: "sys/storage/raft/promote", Ops: request.Ops{acl.Update: a.changeSuffrage(promote)}},
		{Path: "sys/storage/raft/demote", Ops: request.Ops{acl.Update: a.changeSuffrage(demote)}},
		{Path: "sys/storage/raft/snapshot", Entrance: request.BySudo, Workload: request.Streamed, Ops: request.Ops{
			acl.Read:   request.Read(needs(a.Snapshots, a.saveSnapshot)),
			acl.Update: request.Query(restoreFields, needs(a.Snapshots, a.restoreSnapshot)),
		}},
		{Path: "sys/storage/raft/snapshot-force", Entrance: request.BySudo, Workload: request.Streamed,
			Ops: request.Ops{
				acl.Update: request.Query(restoreFields, needs(a.Snapshots, a.forceSnapshot)),
			}},
		{Path: "sys/storage/raft/snapshot-rehearsal", Entrance: request.BySudo, Workload: request.Streamed,
			Ops: request.Ops{
				acl.Update: request.Query(rehearsalFields, needs(a.Snapshots, a.rehearseSnapshot)),
			}},
		{Path: "sys/storage/raft/snapshot-auto/config" + request.OptionalSlash, Entrance: request.BySudo,
			Ops: request.Ops{
				acl.List: request.Read(listSchedules),
			}},
		{Path: "sys/storage/raft/snapshot-auto/config/{name:[^/]+}", Entrance: request.BySudo, Ops: request.Ops{
			acl.Read:   request.Query(scheduleFields, request.With(findSchedule, readSchedule)),
			acl.Update: request.Write(scheduleFields, writeSchedule),
			acl.Delete: request.Write(scheduleFields, deleteSchedule),
		}},
		{Path: "sys/storage/raft/snapshot-auto/status/{name:[^/]+}", Entrance: request.BySudo, Ops: request.Ops{
			acl.Read: request.Read(request.With(findSchedule, readScheduleStatus)),
		}},
		takeoverRoute(),
		{Path: "sys/grove/check", Entrance: request.BySudo, Ops: request.Ops{
			acl.Read:   request.Read(needs(a.Snapshots, a.lastCheck)),
			acl.Update: request.Query(nil, needs(a.Snapshots, a.checkReplicas)),
		}},
	}
}
