package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/archiver"
	"github.com/tokengrove/grove/cluster/clockskew"
	"github.com/tokengrove/grove/cluster/internal/discovery"
	"github.com/tokengrove/grove/cluster/internal/keys"
	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/internal/detach"
	"github.com/tokengrove/grove/internal/diagnosis"
)

const freeSpaceTimeout = time.Second

// diagnostics gathers facts about all members for an operator, and answers the other members'
// requests for the facts about this node.
type diagnostics struct {
	cfg           *Config
	peers         *peernet.Network
	replica       *replica.Replica
	leader        *leadership.Tracker
	clocks        *clockskew.Monitor
	sealMigration *keys.Migration
	archiver      *archiver.Service
	foreign       *discovery.ForeignWatch
	status        func() fsm.ClusterStatus
	freeSpace     func(dir string) (int64, error)

	serverDetails atomic.Pointer[func() diagnosis.Details] // nil while the server starts
	diskCalls     detach.Detacher
}

// SetServerDetails sets the source of the facts about this node's listeners and audit devices.
func (dg *diagnostics) SetServerDetails(source func() diagnosis.Details) {
	dg.serverDetails.Store(&source)
}

// MemberFacts asks this node and all members for their facts concurrently, and waits for the
// answers until ctx ends. It needs no quorum.
func (dg *diagnostics) MemberFacts(ctx context.Context) []diagnosis.Node {
	st := dg.status()
	// A duplicate process calls no member, so all members would seem to be down.
	if p := st.Fault; p.Cause == fsm.CauseDuplicate {
		return []diagnosis.Node{{ID: st.NodeID, Release: st.Release, Cause: string(p.Cause), Reason: p.Reason}}
	}
	servers := st.Servers
	// A removed node is not among the servers, but only its own facts show the removal.
	if st.IsRemoved() {
		servers = append(servers, fsm.Server{ID: st.NodeID})
	}
	facts := make([]diagnosis.Node, len(servers))
	infos := make([]nodeinfo.Info, len(servers))
	var calls sync.WaitGroup
	for i, s := range servers {
		calls.Go(func() { facts[i], infos[i] = dg.fetchFacts(ctx, s) })
	}
	calls.Wait()
	// A node that was unreachable during its removal still has a configuration with itself.
	removed := slices.ContainsFunc(infos, func(in nodeinfo.Info) bool {
		return in.Leads() && !slices.Contains(in.Servers, st.NodeID)
	})
	for i := range facts {
		switch f := &facts[i]; {
		case f.ID != st.NodeID:
		case removed:
			f.Voter = false
			f.Cause, f.Reason = string(fsm.CauseRemoved), "the leader does not list this node as a member"
		case f.Cause == "": // the report shows the last health check, which may predate the fault
			f.Cause, f.Reason = string(st.Fault.Cause), st.Fault.Reason
		}
	}
	return facts
}

func (dg *diagnostics) fetchFacts(ctx context.Context, s fsm.Server) (diagnosis.Node, nodeinfo.Info) {
	asked := time.Now()
	in, err := dg.peers.Info.Fetch(ctx, s.ID, s.Address)
	if err != nil {
		return diagnosis.Node{ID: s.ID, Voter: s.Voter, Zone: s.Zone, Silent: true}, nodeinfo.Info{}
	}
	facts := diagnosis.Node{
		ID: s.ID, Voter: s.Voter, Release: in.Member.Version, ClockSkew: dg.clocks.SkewOf(token.Instant(in.Clock), asked),
		Cause: string(in.Problem.Cause), Reason: in.Problem.Reason, DiskFull: in.DiskFull,
		Zone: in.Member.Zone,
	}
	member := raftServerOf(s)
	var details diagnosis.Details
	out, err := dg.peers.CallMember(ctx, member, rpc.CallDetails, nil)
	if err == nil && json.Unmarshal(out, &details) == nil {
		facts.Details = &details
	}
	if _, err := dg.peers.Info.Fetch(ctx, s.ID, s.Address); err == nil { // the first call may have included a handshake
		facts.RoundTrip = dg.peers.Info.RoundTrip(s.Address)
	}
	return facts, in
}

func (dg *diagnostics) serveDetails(ctx context.Context, _ []byte) ([]byte, error) {
	server := dg.serverDetails.Load()
	if server == nil || dg.peers.CalledByNonMember(ctx) {
		return nil, rpc.RefusedError("this node is starting, or the caller is not a member of the cluster")
	}
	d := (*server)()
	seal := dg.sealMigration.Status()
	archive := dg.archiver.Status()
	d.Time = dg.clocks.RealNow()
	d.Seal, d.SealPending, d.SealFailure = seal.Stored, seal.Pending, seal.Failure
	if s := dg.peers.TLS.Current(); s != nil {
		authority := s.Bundle.Issuing().Certificate
		d.AuthorityStart, d.AuthorityEnd = authority.NotBefore, authority.NotAfter
	}
	d.ForeignClusters = dg.foreign.Clusters()
	d.LookupWarning = dg.peers.LookupWarning()
	others, _ := dg.peers.Raft.OtherVoters()
	d.SoleVoter = len(others) == 0
	d.UnreadableJoinAddresses = dg.foreign.Unreadable()
	if archive.Node != "" {
		d.RunsArchive, d.ArchiveLag, d.ArchiveError = true, archive.Lag, archive.Error
	}
	if archive.Site != nil {
		d.SiteLacks = slices.Concat(archive.Site.Lacks.AuditDevices, archive.Site.Lacks.SnapshotSchedules)
	}
	d.FormerSeals = cmp.Or(seal.Former, strings.Join(dg.cfg.Seal.LeftServices(), ", "))
	dg.replica.View(func(m *fsm.Machine) {
		d.StateBytes = m.MemoryUsed()
		d.SealOtherKey = seal.HasOtherKeyThan(m.Keyring().Wrapped)
	})
	var err error
	d.DiskFree, err = detach.Call(ctx, dg.diskCalls.At("the data directory"), freeSpaceTimeout,
		func(context.Context) (int64, error) { return dg.freeSpace(dg.cfg.DataDir) })
	if err != nil {
		d.DiskError = err.Error()
	}
	return json.Marshal(d)
}

// SilentServers asks all other members at once, and returns those that do not answer before ctx
// ends, in the order of the Raft configuration. It needs no quorum.
func (dg *diagnostics) SilentServers(ctx context.Context) (silent []fsm.Server) {
	servers := dg.status().Servers
	answered := make([]bool, len(servers))
	var probes sync.WaitGroup
	for i, s := range servers {
		probes.Go(func() {
			_, err := dg.peers.Info.Fetch(ctx, s.ID, s.Address)
			answered[i] = err == nil
		})
	}
	probes.Wait()
	for i, s := range servers {
		if !answered[i] {
			silent = append(silent, s)
		}
	}
	return silent
}

// AutopilotStatus returns the leader's view of the members' health. It works on any member.
func (dg *diagnostics) AutopilotStatus(ctx context.Context) (fsm.AutopilotStatus, error) {
	st, err := queryLeader[fsm.AutopilotStatus](ctx, dg.leader, rpc.CallAutopilot, nil)
	// A leader of an earlier release does not pass on the cluster versions that the servers support.
	for i := range st.Servers {
		if s := &st.Servers[i]; s.MaxClusterVersion == nil && s.Healthy {
			if in, err := dg.peers.Info.Fetch(ctx, s.ID, s.Address); err == nil {
				s.MaxClusterVersion = &in.ClusterVersion
			}
		}
	}
	return st, err
}

// CheckReplicas compares the replicas and verifies their invariants. It works on any member, and
// takes seconds for a large state.
func (dg *diagnostics) CheckReplicas(ctx context.Context) (fsm.CheckReport, error) {
	return queryLeader[fsm.CheckReport](ctx, dg.leader, rpc.CallCheckAll, nil)
}

// LastCheck returns the result of the leader's last comparison of the replicas.
func (dg *diagnostics) LastCheck(ctx context.Context) (fsm.CheckReport, error) {
	return queryLeader[fsm.CheckReport](ctx, dg.leader, rpc.CallCheckAll, []byte("last"))
}
