package cluster

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/internal/health"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// Status returns this node's local view of the cluster. It works without a quorum and before the
// node is in a cluster.
func (n *Node) Status() fsm.ClusterStatus {
	st, v := n.localStatus(), n.health.Verdict()
	st.Fault, st.CommonOutage, st.NeededVoter = cmp.Or(st.Fault, v.Fault, v.Unproven), v.CommonOutage, v.NeededVoter
	if st.Fault.Cause == fsm.CauseSecondCluster { // the older cluster serves, and this state is not its own
		st.CommonOutage, st.StateAge = false, fsm.UnknownAge
	}
	return st
}

// localStatus is Status without the verdict of the health monitor.
func (n *Node) localStatus() fsm.ClusterStatus {
	st := fsm.ClusterStatus{
		NodeID: n.raft.ID(), ClusterAddr: n.raft.Addr(), Release: n.cfg.Advertise.Version, StateAge: n.reads.StateAge(),
		Seal: n.sealMigration.Status(), InitClaim: n.joiner.claim.current(),
	}
	r := n.raft.Get()
	if r == nil {
		st.Fault = n.joiner.problem()
		return st
	}
	if st.Initialized = !n.identity.isBootstrapping(); st.Initialized {
		st.InitClaim = ""
	}
	leader, since := n.leader.Latest(r)
	t, known, _ := n.leader.Current()
	st.IsLeader = known && t.Local && n.raft.LeadsInTerm(t.Term) // the tracker can lag behind Raft
	st.Term, st.LeaderSince = r.CurrentTerm(), since
	if !st.IsLeader {
		st.LastContact = r.LastContact()
	}
	st.Applied, st.Lagging = n.replica.Applied(), n.replica.Lagging()
	st.DiskFull = n.raft.Store().Full()
	st.Committed = max(r.CommitIndex(), st.Applied)
	st.Leader, st.Fault = n.leaderMember(leader.ID, leader.Address), n.localFault()
	st.Lagging = st.Lagging || health.WasBehind(&st, time.Now())
	f := r.GetConfiguration()
	st.ConfigIndex = f.Index()
	skews := n.clocks.Skews()
	st.ClockWarning, st.ClockOffset = skews.Warning, max(0, n.Calendar().Offset())
	st.LookupWarning = n.lookupWarning()
	for _, s := range f.Configuration().Servers {
		if string(s.ID) == st.NodeID && n.joiner.expelled.Load() { // the node will never get the entry that says so
			continue
		}
		sv := fsm.Server{
			ID: string(s.ID), Address: string(s.Address), Voter: s.Suffrage == raft.Voter,
			Leader: s.ID == leader.ID && leader.ID != "", Skew: skews.ByNode[string(s.ID)],
			Zone: n.zoneOf(string(s.ID)), RoundTrip: n.peers.info.RoundTrip(string(s.Address)),
		}
		if st.IsLeader && sv.ID != n.raft.ID() {
			sv.LastSeen = n.members.Reports().LastSeen(sv.ID)
		}
		st.Servers = append(st.Servers, sv)
	}
	return st
}

// zoneOf returns the redundancy zone of a member.
func (n *Node) zoneOf(id string) string {
	if id == n.raft.ID() {
		return n.cfg.Zone
	}
	return n.recordOf(id).Zone
}

// recordOf returns the replicated record of a node, or the zero value.
func (n *Node) recordOf(id string) (record fsm.Member) {
	n.View(func(m *fsm.Machine) { record, _ = m.Membership().Get(id) })
	return record
}

// SilentServers asks all other members at once, and returns those that do not answer before ctx
// ends, in the order of the Raft configuration. It needs no quorum.
func (n *Node) SilentServers(ctx context.Context) (silent []fsm.Server) {
	servers := n.Status().Servers
	answered := make([]bool, len(servers))
	var probes sync.WaitGroup
	for i, s := range servers {
		probes.Go(func() {
			_, err := n.peers.info.Fetch(ctx, s.ID, s.Address)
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

// leaderMember describes the leader that Raft reports. It returns zero if id is empty.
func (n *Node) leaderMember(id raft.ServerID, addr raft.ServerAddress) (leader fsm.Member) {
	n.View(func(m *fsm.Machine) {
		if id != "" {
			leader, _ = m.Membership().Get(string(id))
			leader.ID, leader.ClusterAddr = string(id), string(addr)
		}
	})
	if string(id) == n.raft.ID() {
		leader = n.raft.Self()
	}
	return leader
}

// AutopilotStatus returns the leader's view of the members' health. It works on any member.
func (n *Node) AutopilotStatus(ctx context.Context) (fsm.AutopilotStatus, error) {
	st, err := queryLeader[fsm.AutopilotStatus](ctx, n.leader, rpc.CallAutopilot, nil)
	// A leader of an earlier release does not pass on the cluster versions that the servers support.
	for i := range st.Servers {
		if s := &st.Servers[i]; s.MaxClusterVersion == nil && s.Healthy {
			if in, err := n.peers.info.Fetch(ctx, s.ID, s.Address); err == nil {
				s.MaxClusterVersion = &in.ClusterVersion
			}
		}
	}
	return st, err
}
