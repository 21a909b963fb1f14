package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/fsm"
)

const (
	// A disk is slow if its appends keep taking slowAppend, or if one write takes stalledWrite. The
	// duration of an append counts for appendMemory, because an idle node serves with any disk.
	slowAppend   = time.Second
	stalledWrite = 3 * time.Second
	appendMemory = 10 * time.Second
	// slowFactor is how many times faster other nodes must be for slowness to be a fault.
	slowFactor = 4
	// recentContact exceeds the interval between the heartbeats of a quiesced leader.
	recentContact = 1500 * time.Millisecond
	// overdueAge exceeds the interval at which an idle node confirms its state.
	overdueAge = 3 * time.Second
)

// The times for which a symptom must last before it is a fault.
const (
	diskPatience = 500 * time.Millisecond
	// stallPatience follows stalledWrite. Both together are well below the ten seconds in which a node that
	// serves nothing must say so.
	stallPatience = 3 * time.Second
	// cutOffPatience exceeds recentContact, so a leader that has died never seems to lead the others.
	cutOffPatience   = 2 * time.Second
	quorumPatience   = 3 * time.Second
	catchUpPatience  = 5 * time.Second
	electionPatience = 15 * time.Second
)

// RecoveryAdvice ends the reason of a node that lacks a quorum.
const RecoveryAdvice = "start the missing voters with their latest data directories. If those are lost, " +
	"recover the quorum with raft/peers.json (docs/cluster.md, \"Losing the majority\")"

// Local is the knowledge of a node about itself.
type Local struct {
	// Status has only the faults that the node sees without a Monitor.
	Status    fsm.ClusterStatus
	Disk      raftlog.Latency
	LastIndex uint64 // of its log
	// OverdueWrites grows while a write of this node waits for too long.
	OverdueWrites uint64
	Processors    Processors
}

// observation is the input of a diagnosis.
type observation struct {
	Local
	problem fsm.HealthProblem // the health according to Status
	voters  []nodeinfo.Info   // the reports of the other voters that have answered
	wasSlow bool              // the previous diagnosis was a slow disk, or its probation lasts
}

// symptom is a reason to refuse requests once it has lasted for patience. The zero value is none.
type symptom struct {
	problem  fsm.HealthProblem
	patience time.Duration
	// stranded means that requests that already wait cannot succeed either.
	stranded bool
}

// continues reports whether s is the same trouble as previous. A quorum stays lost while its counts change.
func (s symptom) continues(previous symptom) bool {
	return s == previous ||
		s.problem.Cause == fsm.CauseNoQuorum && previous.problem.Cause == fsm.CauseNoQuorum && !s.stranded
}

func problemf(cause fsm.HealthCause, format string, args ...any) fsm.HealthProblem {
	return fsm.HealthProblem{Cause: cause, Reason: fmt.Sprintf(format, args...)}
}

// diagnose returns the gravest symptom. Slowness is a symptom only if clients have a faster node to go to.
func (o *observation) diagnose() symptom {
	voters, answering, writing := o.countVoters()
	quorum, leaderless := voters/2+1, o.Status.Leader.ID == ""
	working, mayWrite := o.countDisks()
	tooFewDisks := func(disks int) fsm.HealthProblem {
		failures := []string{o.problem.Reason}
		for _, in := range o.voters {
			failures = append(failures, in.Problem.Reason)
		}
		return problemf(fsm.CauseNoQuorum, "%d of %d voters can write their logs, %d are needed: %s",
			disks, voters, quorum, raftlog.Remedy(failures...))
	}
	switch leader := o.unreachableLeader(); {
	case slices.ContainsFunc(o.voters, o.reportsRemoval):
		return symptom{} // requests find that out, and are then refused at once
	case answering >= quorum && writing < quorum:
		return symptom{tooFewDisks(writing), diskPatience, mayWrite < quorum}
	case o.countFasterDisks() >= quorum:
		return symptom{problemf(fsm.CauseDiskSlow, "the disk of this node is much slower than those of the "+
			"other voters"), diskPatience, false}
	case leader != "":
		s := symptom{problemf(fsm.CauseCutOff, "this node is cut off from the leader at %s, which other voters "+
			"reach: check the network between the two", leader), cutOffPatience, true}
		if o.problem.Cause == fsm.CauseStarting {
			s.patience = catchUpPatience
		}
		return s
	case leaderless && answering < quorum:
		return symptom{problemf(fsm.CauseNoQuorum, "no leader: %d of %d voters answer, %d are needed. If the "+
			"others serve, they refuse this node or cannot reach it, and need no recovery. Otherwise %s",
			answering, voters, quorum, RecoveryAdvice), quorumPatience, false}
	case o.sharesDiskFault():
		return symptom{tooFewDisks(working), stallPatience, false}
	case leaderless:
		return symptom{problemf(fsm.CauseNoLeader, "no leader: %d of %d voters answer, but they have elected no "+
			"leader: start the other voters and check their logs", answering, voters), electionPatience, false}
	case isCatchingUp(o.problem) && o.slowness() == 0 && slices.ContainsFunc(o.voters, isHealthyFollower):
		return symptom{o.problem, catchUpPatience, false}
	}
	return symptom{}
}

// isCommonOutage reports whether this node reaches a majority in which no voter can serve. A node in a
// minority cannot know that.
func (o *observation) isCommonOutage() bool {
	voters, answering, _ := o.countVoters()
	return answering > voters/2 &&
		!slices.ContainsFunc(o.voters, func(in nodeinfo.Info) bool { return !in.Problem.Exists() })
}

// countVoters includes this node if it is a voter.
func (o *observation) countVoters() (voters, answering, writing int) {
	count := func(p fsm.HealthProblem) {
		if answering++; p.Cause != fsm.CauseDiskFailed {
			writing++
		}
	}
	for _, s := range o.Status.Servers {
		if !s.Voter {
			continue
		}
		if voters++; s.ID == o.Status.NodeID {
			count(o.problem)
		}
	}
	for _, in := range o.voters {
		count(in.Problem)
	}
	return voters, answering, writing
}

// sharesDiskFault reports whether a quorum answers, but cannot write now. No node is then a better choice
// than this one, for a client or as the leader.
func (o *observation) sharesDiskFault() bool {
	voters, answering, _ := o.countVoters()
	working, _ := o.countDisks()
	return answering > voters/2 && working <= voters/2
}

// countDisks counts the answering voters whose disks work. mayWrite adds those whose disks only stall, so that
// a request that waits for them may yet succeed.
func (o *observation) countDisks() (working, mayWrite int) {
	count := func(p fsm.HealthProblem, disk raftlog.Latency, full bool) {
		failed, stalled := p.Cause == fsm.CauseDiskFailed, max(disk.Pending, disk.Probing) >= stalledWrite
		if !failed && !stalled {
			working++
		}
		if !failed || stalled && !full {
			mayWrite++
		}
	}
	if o.Status.IsVoter() {
		count(o.problem, o.Disk, o.Status.DiskFull)
	}
	for _, in := range o.voters {
		count(in.Problem, in.Disk, in.DiskFull)
	}
	return working, mayWrite
}

// slowness returns the time that a write takes on the local disk if that is slow, and otherwise 0.
func (o *observation) slowness() (d time.Duration) {
	disk := o.Disk
	usual := disk.Typical >= slowAppend && disk.Age < appendMemory
	// The median follows only after several appends, which a slow disk takes long to make.
	continued := disk.Age-disk.Pending < slowAppend && (o.wasSlow || disk.Pending >= slowAppend)
	if disk.Last >= slowAppend && (usual || continued || o.wasSlow && disk.Pending > 0) {
		d = disk.Last
	}
	if disk.Pending >= stalledWrite {
		d = max(d, disk.Pending)
	}
	return d
}

// countFasterDisks counts the voters whose disks are known to be much faster than a slow local one, if clients
// can go to one of them. A voter that cannot audit still stores entries.
func (o *observation) countFasterDisks() (n int) {
	serves := false
	for _, in := range o.voters {
		d, healthy := max(in.Disk.Last, in.Disk.Pending, in.Disk.Probing), !in.Problem.Exists()
		if d > 0 && d*slowFactor < o.slowness() && (healthy || in.Problem.Cause == fsm.CauseAudit) {
			n, serves = n+1, serves || healthy
		}
	}
	if !serves {
		return 0
	}
	return n
}

// unreachableLeader returns the address of a leader that has contact with another voter, but not in
// both directions with this node. Otherwise it returns "".
func (o *observation) unreachableLeader() string {
	st := &o.Status
	answers := slices.ContainsFunc(o.voters, func(in nodeinfo.Info) bool { return in.Member.ID == st.Leader.ID })
	switch {
	case st.Leader.ID == st.NodeID, st.Leader.ID != "" && (answers || st.StateAge <= overdueAge):
		return ""
	case st.Leader.ID == "" && o.Disk.Pending > 0:
		return "" // Raft stores the term of a new leader before it follows that leader
	}
	if i := slices.IndexFunc(o.voters, followsLeader); i >= 0 {
		return o.voters[i].Leader
	}
	return ""
}

// followsLeader is false for the leader itself, which may not have noticed that it was deposed.
func followsLeader(in nodeinfo.Info) bool {
	return in.Leader != "" && in.LastContact > 0 && in.LastContact < recentContact
}

func isHealthyFollower(in nodeinfo.Info) bool { return followsLeader(in) && !in.Problem.Exists() }

func (o *observation) reportsRemoval(in nodeinfo.Info) bool {
	return in.Leader != "" && !slices.Contains(in.Servers, o.Status.NodeID)
}

func isCatchingUp(p fsm.HealthProblem) bool {
	return p.Cause == fsm.CauseStarting || p.Cause == fsm.CauseBehind
}
