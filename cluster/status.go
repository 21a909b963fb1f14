package cluster

import (
	"cmp"
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/archiver"
	"github.com/tokengrove/grove/cluster/clockskew"
	"github.com/tokengrove/grove/cluster/internal/discovery"
	"github.com/tokengrove/grove/cluster/internal/guard"
	"github.com/tokengrove/grove/cluster/internal/health"
	"github.com/tokengrove/grove/cluster/internal/join"
	"github.com/tokengrove/grove/cluster/internal/keys"
	"github.com/tokengrove/grove/cluster/internal/nodeid"
	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/internal/readindex"
	"github.com/tokengrove/grove/cluster/internal/rejoin"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/fsm"
)

// statusReporter describes this node to clients and operators. It reads the other components, changes
// nothing, and asks no other node.
type statusReporter struct {
	cfg           *Config
	identity      *nodeid.Store
	peers         *peernet.Network
	raft          *localraft.Handle
	replica       *replica.Replica
	reads         *readindex.Service
	leader        *leadership.Tracker
	clocks        *clockskew.Monitor
	members       *membership.Service
	claim         *discovery.Claim
	joiner        *join.Joiner
	member        *rejoin.Member
	guards        *guard.Set
	health        *health.Monitor
	sealMigration *keys.Migration
	archiver      *archiver.Service
	pauses        health.PauseDetector
}

// Status returns this node's local view of the cluster. It works without a quorum and before the
// node is in a cluster.
func (sr *statusReporter) Status() fsm.ClusterStatus {
	st := sr.localStatus()
	v := sr.health.Verdict()
	st.Fault = cmp.Or(st.Fault, v.Fault, v.Tolerated)
	st.CommonOutage, st.NeededVoter = v.CommonOutage, v.NeededVoter
	if st.Fault.Cause == fsm.CauseSecondCluster { // the other cluster serves; this node lacks its state
		st.CommonOutage = false
		st.StateAge = fsm.UnknownAge
	}
	return st
}

// StateAge returns that field of Status at a fraction of the cost.
func (sr *statusReporter) StateAge() time.Duration {
	if sr.raft.Get() == nil {
		return fsm.UnknownAge
	}
	v := sr.health.Verdict()
	if cmp.Or(sr.guards.Fault(), v.Fault, v.Tolerated).Cause == fsm.CauseSecondCluster {
		return fsm.UnknownAge
	}
	return sr.reads.StateAge()
}

// IsRemoved is that method of Status at a fraction of the cost.
func (sr *statusReporter) IsRemoved() bool {
	if sr.raft.HasServer(sr.raft.ID()) && !sr.member.IsExpelled() {
		return false
	}
	st := sr.Status()
	return st.IsRemoved()
}

// localStatus is Status without the verdict of the health monitor.
func (sr *statusReporter) localStatus() fsm.ClusterStatus {
	st := fsm.ClusterStatus{
		NodeID: sr.raft.ID(), ClusterAddr: sr.raft.Addr(), Release: sr.cfg.Advertise.Version, StateAge: sr.reads.StateAge(),
		Seal: sr.sealMigration.Status(), InitClaim: sr.claim.Current(),
	}
	r := sr.raft.Get()
	if r == nil {
		st.Fault = sr.joiner.Problem()
		return st
	}
	st.Initialized = !sr.identity.IsBootstrapping()
	if st.Initialized {
		st.InitClaim = ""
	}
	leader, since := sr.leader.Latest(r)
	t, known, _ := sr.leader.Current()
	st.IsLeader = known && t.Local && sr.raft.LeadsInTerm(t.Term) // the tracker can lag behind Raft
	st.Term, st.LeaderSince = r.CurrentTerm(), since
	if !st.IsLeader {
		st.LastContact = r.LastContact()
	}
	st.Applied, st.Lagging = sr.replica.Applied(), sr.replica.Lagging()
	st.DiskFull = sr.raft.Store().Full()
	st.Committed = max(r.CommitIndex(), st.Applied)
	st.Leader = sr.leaderMember(leader.ID, leader.Address)
	st.Fault = sr.localFault()
	st.Lagging = st.Lagging || health.WasBehind(&st, time.Now())
	f := r.GetConfiguration()
	st.ConfigIndex = f.Index()
	skews := sr.clocks.Skews()
	st.ClockWarning = skews.Warning
	st.ClockOffset = max(0, sr.clocks.Calendar().Offset())
	st.LookupWarning = sr.peers.LookupWarning()
	for _, s := range f.Configuration().Servers {
		if string(s.ID) == st.NodeID && sr.member.IsExpelled() { // it will never get the entry that removes it
			continue
		}
		sv := fsm.Server{
			ID: string(s.ID), Address: string(s.Address), Voter: s.Suffrage == raft.Voter,
			Leader: s.ID == leader.ID && leader.ID != "", Skew: skews.ByNode[string(s.ID)],
			Zone: sr.zoneOf(string(s.ID)), RoundTrip: sr.peers.Info.RoundTrip(string(s.Address)),
		}
		if st.IsLeader && sv.ID != sr.raft.ID() {
			sv.LastSeen = sr.members.Reports().LastSeen(sv.ID)
		}
		st.Servers = append(st.Servers, sv)
	}
	return st
}

// zoneOf returns the redundancy zone of a member.
func (sr *statusReporter) zoneOf(id string) string {
	if id == sr.raft.ID() {
		return sr.cfg.Zone
	}
	return memberRecord(sr.replica, id).Zone
}

// leaderMember describes the leader that Raft reports. It returns zero if id is empty.
func (sr *statusReporter) leaderMember(id raft.ServerID, addr raft.ServerAddress) (leader fsm.Member) {
	sr.replica.View(func(m *fsm.Machine) {
		if id != "" {
			leader, _ = m.Membership().Get(string(id))
			leader.ID, leader.ClusterAddr = string(id), string(addr)
		}
	})
	if string(id) == sr.raft.ID() {
		leader = sr.raft.Self()
	}
	return leader
}

// memberRecord returns the replicated record of a node, or the zero value.
func memberRecord(r *replica.Replica, id string) (record fsm.Member) {
	r.View(func(m *fsm.Machine) { record, _ = m.Membership().Get(id) })
	return record
}

// localFault returns a fault that a member sees without asking the others. It does not wait.
func (sr *statusReporter) localFault() fsm.HealthProblem {
	switch fault := sr.guards.Fault(); {
	case fault.Exists():
		return fault
	case !sr.reads.Confirmed(): // the replica may have settings that were changed since
		return fsm.HealthProblem{}
	case sr.cfg.CanAudit != nil && !sr.cfg.CanAudit():
		return fsm.HealthProblem{Cause: fsm.CauseAudit, Reason: "no audit device of this node works: see its log"}
	}
	return sr.archiveFault()
}

// archiveFault returns a fault if the archive keeps this node from serving. It checks only a
// primary, because a standby is meant to refuse clients. It also skips a node whose state is old,
// because that node needs a leader before it can judge the archive.
func (sr *statusReporter) archiveFault() fsm.HealthProblem {
	var c fsm.ArchiveConfig
	sr.replica.View(func(m *fsm.Machine) { c = m.Maintenance().Archive() })
	isPrimary := c.Enabled() && c.Role == fsm.RolePrimary
	if !isPrimary || sr.reads.StateAge() > archiver.MaxInterruption {
		return fsm.HealthProblem{}
	}
	withoutWaiting, cancel := context.WithCancel(context.Background())
	cancel()
	if err := sr.archiver.CheckServing(withoutWaiting); err != nil {
		return fsm.HealthProblem{Cause: fsm.CauseArchive, Reason: err.Error()}
	}
	return fsm.HealthProblem{}
}

// LastPause returns the end and the length of the last time in which this process did not run, or zeros.
func (sr *statusReporter) LastPause() (end time.Time, length time.Duration) {
	return sr.pauses.LastPause()
}

// SyncLatency returns the time that a write to the log takes, or 0 before the first one. It never waits.
func (sr *statusReporter) SyncLatency() time.Duration {
	if sr.raft.Get() == nil {
		return 0
	}
	l := sr.raft.Store().Latency(time.Now())
	return max(l.Typical, l.Pending)
}
