package membership

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

const (
	// memberPollInterval is how often the leader polls the members. The polls share the wake-ups of
	// heartbeats.
	memberPollInterval = 2 * localraft.IdleHeartbeatInterval
	// idlePollInterval replaces memberPollInterval while the members have nothing new to report.
	idlePollInterval = 5 * time.Second
)

// Monitor polls the members and keeps the replicated member list current until ctx ends. It calls
// afterPoll with the reports of each round, and starts the autopilot after the first.
func (svc *Service) Monitor(
	ctx context.Context, r *raft.Raft, afterPoll func(context.Context, *raft.Raft, map[raft.ServerID]nodeinfo.Info),
) {
	svc.reports.reset()
	defer svc.room.update(nil, false)
	memoryLevel := fsm.MemoryOK
	missed := missedPolls{}
	for first := true; ctx.Err() == nil; first = false {
		servers := r.GetConfiguration().Configuration().Servers
		reported := map[raft.ServerID]nodeinfo.Info{}
		for _, s := range servers {
			if ctx.Err() != nil {
				return
			}
			if in, ok := svc.pollMember(ctx, r, s); ok {
				reported[s.ID] = in
			}
		}
		refusal := missed.judgeRoom(servers, reported)
		own := reported[raft.ServerID(svc.cfg.Raft.ID())]
		svc.room.update(refusal, own.DiskFull)
		svc.forgetRemoved(ctx, servers)
		svc.updateMemoryBudget(ctx, servers)
		memoryLevel = svc.logMemoryLevel(memoryLevel)
		afterPoll(ctx, r, reported)
		if first {
			svc.cfg.Tasks.Go(func() { svc.runAutopilot(ctx, r) })
		}
		svc.waitForNextPoll(ctx, r, reported)
	}
}

// waitForNextPoll waits for memberPollInterval, or longer while the last reports remain current.
// The wait stays well below the autopilot's thresholds, which count from the last report.
func (svc *Service) waitForNextPoll(ctx context.Context, r *raft.Raft, reported map[raft.ServerID]nodeinfo.Info) {
	var a fsm.Autopilot
	var rotating bool
	svc.cfg.Replica.View(func(m *fsm.Machine) {
		a = m.Membership().Autopilot()
		rotating = len(m.Membership().Trust().Authorities) > 1
		// Followers of the first release cannot quiesce. With a short last_contact_threshold, the
		// autopilot would take quiesced followers for unhealthy.
		svc.cfg.Raft.AllowQuiescing(m.ClusterVersion() >= quiesceVersion && a.LastContactThreshold >= idlePollInterval)
	})
	longest := min(idlePollInterval, a.LastContactThreshold/2, a.DeadServerLastContactThreshold/3)
	end := time.Now().Add(task.UntilTick(max(longest, memberPollInterval)))
	unsettled := func(s raft.Server) bool {
		in, ok := reported[s.ID]
		return !ok || !svc.isSettled(r, s, &in)
	}
	for ctx.Err() == nil {
		select {
		case <-time.After(min(task.UntilTick(memberPollInterval), time.Until(end))):
		case <-svc.room.pollNow:
			return
		case <-ctx.Done():
		}
		if rotating || !time.Now().Before(end) || slices.ContainsFunc(svc.cfg.Raft.Servers(), unsettled) {
			return
		}
	}
}

// isSettled reports whether the last report of s leaves the leader nothing to watch or to do.
func (svc *Service) isSettled(r *raft.Raft, s raft.Server, in *nodeinfo.Info) bool {
	if in.MayNotVote || in.Problem.Exists() || in.DiskFull {
		return false
	}
	if in.LastIndex != r.LastIndex() {
		return false
	}
	if svc.recordFor(in.Member) != svc.recordOf(in.Member.ID) {
		return false // the member list is out of date
	}
	awaitsPromotion := s.Suffrage != raft.Voter && !svc.staysNonVoter(in) && !svc.followsZones(in)
	return !awaitsPromotion
}

// pollMember fetches and records the report of one server. It returns false if the server does not
// answer.
func (svc *Service) pollMember(ctx context.Context, r *raft.Raft, s raft.Server) (nodeinfo.Info, bool) {
	last := r.LastIndex() // later entries may be on their way to a distant server
	in, err := svc.cfg.Info.Fetch(ctx, string(s.ID), string(s.Address))
	if err != nil {
		return in, false
	}
	lag := last - min(last, in.Applied)
	svc.reports.add(in.Member.ID, memberReport{info: in, receivedAt: time.Now(), lag: lag})
	if err := svc.announcePolled(ctx, in.Member); err != nil {
		svc.cfg.Logger.Debug("failed to update the member list", "id", s.ID, "error", err)
	}
	if svc.IncarnationOf(in.Member.ID) != "" {
		return in, true
	}
	if err := svc.recordIncarnation(ctx, in.Member.ID, in.Incarnation); err != nil {
		svc.cfg.Logger.Debug("failed to record a member's incarnation", "id", s.ID, "error", err)
	}
	return in, true
}

// recordOf returns the replicated record of a node, or the zero value.
func (svc *Service) recordOf(id string) (record fsm.Member) {
	svc.cfg.Replica.View(func(m *fsm.Machine) { record, _ = m.Membership().Get(id) })
	return record
}

// storable returns a record without the fields that the present cluster version does not support.
func (svc *Service) storable(member fsm.Member) fsm.Member {
	version := svc.clusterVersion()
	member.Sealed = member.Sealed && version >= fsm.EscrowVersion
	if version < fsm.ZonesVersion {
		member.Zone = ""
		member.CleanedUp = false
		member.WantedVoters = 0
	}
	return member
}

// announce updates the record of a member, if it has changed. The caller holds changeMu.
func (svc *Service) announce(ctx context.Context, member fsm.Member) error {
	member = svc.storable(member)
	if member == svc.recordOf(member.ID) {
		return nil
	}
	_, err := svc.cfg.Proposer.Apply(ctx, &fsm.AnnounceMember{Member: member})
	return err
}

// announcePolled updates a member's record from the result of a poll. It skips a node that has left
// the configuration, because the update would erase the CleanedUp mark of a removed dead node.
// During a change of the configuration it leaves the update to a later poll.
func (svc *Service) announcePolled(ctx context.Context, member fsm.Member) error {
	if svc.recordFor(member) == svc.recordOf(member.ID) {
		return nil
	}
	if !svc.changeMu.TryLock() {
		return nil
	}
	defer svc.changeMu.Unlock()
	if !svc.cfg.Raft.HasServer(member.ID) {
		return nil
	}
	return svc.announce(ctx, svc.recordFor(member))
}

// recordFor returns the record that follows from a member's report. It keeps WantedVoters of the
// present record (see rememberVoters) until the cluster has that many voters.
func (svc *Service) recordFor(reported fsm.Member) fsm.Member {
	wanted := svc.recordOf(reported.ID).WantedVoters
	voters := uint64(localraft.CountVoters(svc.cfg.Raft.Get()))
	if wanted > voters {
		reported.WantedVoters = wanted
	}
	return svc.storable(reported)
}

// forgetRemoved drops the reports, records and incarnations of nodes that are no longer in the
// configuration. A node that was cleaned up as dead keeps its record and incarnation, so that it
// can return. During a change of the configuration, forgetRemoved leaves the state to a later poll.
func (svc *Service) forgetRemoved(ctx context.Context, servers []raft.Server) {
	in := map[string]bool{}
	for _, s := range servers {
		in[string(s.ID)] = true
	}
	svc.reports.retain(in)
	var gone []fsm.Member
	svc.cfg.Replica.View(func(m *fsm.Machine) {
		for _, mb := range m.Membership().All() {
			if !in[mb.ID] {
				gone = append(gone, mb)
			}
		}
		for _, b := range m.Membership().Incarnations() {
			if _, announced := m.Membership().Get(b.Node); !in[b.Node] && !announced {
				gone = append(gone, fsm.Member{ID: b.Node})
			}
		}
	})
	// A join records the incarnation before it changes the configuration, and holds changeMu in between.
	if len(gone) == 0 || !svc.changeMu.TryLock() {
		return
	}
	defer svc.changeMu.Unlock()
	for _, mb := range gone {
		if svc.cfg.Raft.HasServer(mb.ID) { // it has joined during the poll
			continue
		}
		if _, err := svc.cfg.Proposer.Apply(ctx, &fsm.AnnounceMember{Member: mb, Removed: true}); err != nil {
			svc.cfg.Logger.Debug("failed to remove a node from the member list", "id", mb.ID, "error", err)
		}
	}
}

// quiesceVersion is the cluster version from which all followers can quiesce.
const quiesceVersion = 1
