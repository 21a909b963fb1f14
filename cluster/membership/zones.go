package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
	autopilot "github.com/hashicorp/raft-autopilot"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/zone"
)

// zone.NextStep decides when a member with a redundancy zone votes. Each of its steps is a
// promotion, possibly with a demotion. Only the promotion is passed to raft-autopilot, because the
// library would apply the demotion without a check of the quorum, and even if the promotion then
// failed. promoteSpare makes both changes under one lock, through changeVoters.

// Vault's types of the servers that have a zone.
const (
	nodeZoneVoter      autopilot.NodeType = "zone-voter"
	nodeZoneExtraVoter autopilot.NodeType = "zone-extra-voter"
	nodeZoneStandby    autopilot.NodeType = "zone-standby"
)

// errSpare means that a node stays a non-voter, because the rules of the zones do not need its
// vote.
var errSpare = errors.New("it stays a spare of its redundancy zone")

// zoneOf returns the zone in a member's last report or, without a report, in its replicated record.
func (svc *Service) zoneOf(id raft.ServerID) string {
	if reported, ok := svc.reports.get(string(id)); ok {
		return reported.info.Member.Zone
	}
	return svc.recordOf(string(id)).Zone
}

// followsZones reports whether the zones decide about the vote of the node that sent a report.
// Below fsm.ZonesVersion they do not, because a leader of an earlier release may take over and
// would promote every spare.
func (svc *Service) followsZones(in *nodeinfo.Info) bool {
	return in.Member.Zone != "" && svc.clusterVersion() >= fsm.ZonesVersion
}

// wantedVoters returns the number of voters up to which the spares get votes.
func (svc *Service) wantedVoters() uint64 {
	return max(svc.settings().MinQuorum, svc.rememberedVoters())
}

// rememberedVoters returns the largest number that rememberVoters has recorded, or 0. recordFor
// drops such a number when the cluster has that many voters again.
func (svc *Service) rememberedVoters() (voters uint64) {
	svc.cfg.Replica.View(func(m *fsm.Machine) {
		for _, member := range m.Membership().All() {
			voters = max(voters, member.WantedVoters)
		}
	})
	return voters
}

// rememberVoters records the number of voters before the leader takes the vote of a dead or empty node
// without passing it on. Only a node with a zone needs this: it or its successor returns as a
// spare, and spares get votes only up to wantedVoters. The cluster could otherwise keep one voter
// fewer for good. The caller holds changeMu.
func (svc *Service) rememberVoters(ctx context.Context, r *raft.Raft, id raft.ServerID) error {
	if s, known := localraft.FindServer(r, id); !known || s.Suffrage != raft.Voter || svc.zoneOf(id) == "" {
		return nil
	}
	own := svc.recordOf(svc.cfg.Raft.ID())
	own.ID = svc.cfg.Raft.ID() // the leader may have no record yet
	own.WantedVoters = max(svc.rememberedVoters(), uint64(localraft.CountVoters(r)))
	return svc.announce(ctx, own)
}

// nextSpare returns the spare among ready that should get a vote, or "".
func (p *Autopilot) nextSpare(s *autopilot.State, ready []raft.ServerID) raft.ServerID {
	if len(ready) == 0 {
		return ""
	}
	settings := p.service.settings()
	var members []zone.Member
	for id, sv := range s.Servers { // order: NextStep sorts them
		members = append(members, zone.Member{
			ID:      string(id),
			Zone:    p.service.zoneOf(id),
			Voter:   sv.HasVotingRights(),
			Leader:  id == s.Leader,
			Healthy: !p.problemOf(sv).Exists(),
			Dead:    p.timeSinceContact(string(id)) > settings.LastContactThreshold,
			Ready:   slices.Contains(ready, id),
		})
	}
	step := zone.NextStep(members, p.service.wantedVoters())
	return raft.ServerID(step.Promote)
}

// promoteSpare gives a vote to the spare that sent a report. It probes the voters and checks the
// autopilot's decision again, because the autopilot's state can be seconds old. The caller holds
// changeMu.
func (svc *Service) promoteSpare(ctx context.Context, r *raft.Raft, in *nodeinfo.Info) error {
	id := raft.ServerID(in.Member.ID)
	settings := svc.settings()
	members := []zone.Member{{ID: in.Member.ID, Zone: in.Member.Zone, Healthy: !in.Problem.Exists(), Ready: true}}
	dead := map[string]bool{}
	for p := range svc.probeAll(ctx, votersOf(r)) {
		m := zone.Member{
			ID:      string(p.id),
			Zone:    svc.zoneOf(p.id),
			Voter:   true,
			Leader:  string(p.id) == svc.cfg.Raft.ID(),
			Healthy: p.err == nil && !p.info.Problem.Exists() && checkCanVote(&p.info) == nil,
			Dead:    p.err != nil && svc.timeSinceContact(string(p.id)) > settings.LastContactThreshold,
		}
		members = append(members, m)
		dead[m.ID] = m.Dead
	}
	switch step := zone.NextStep(members, svc.wantedVoters()); {
	case step.Promote == "":
		return errSpare
	case step.Demote == "":
		return svc.giveVote(ctx, r, id)
	case dead[step.Demote]:
		// With an odd number of voters the demotion comes first, because the promotion would
		// enlarge the quorum. If the promotion then fails, the number is even, and a later NextStep
		// adds a voter.
		voters := len(members) - 1
		demoteFirst := voters%2 == 1
		return svc.replaceSilent(ctx, r, raft.ServerID(step.Demote), id, demoteFirst)
	default:
		return svc.moveVote(ctx, r, raft.ServerID(step.Demote), id)
	}
}

// moveVote passes the vote of a healthy voter to a spare. The promotion comes first, so that the failure
// tolerance never drops.
func (svc *Service) moveVote(ctx context.Context, r *raft.Raft, from, to raft.ServerID) error {
	svc.cfg.Logger.Info("moving a vote to spread the voters over the redundancy zones",
		"from", from, "from_zone", svc.zoneOf(from), "to", to, "to_zone", svc.zoneOf(to))
	if err := svc.changeVoters(ctx, r, promotion, to); err != nil {
		return err
	}
	if err := svc.changeVoters(ctx, r, demotion, from); err != nil {
		return fmt.Errorf("it votes, but so does %s: %w", from, err)
	}
	return nil
}

// nodeTypeOf returns the intended role of a server. Of the voters of a zone, the one with the
// lowest ID is nodeZoneVoter, and the others are nodeZoneExtraVoter.
func (p *Autopilot) nodeTypeOf(s *autopilot.State, id raft.ServerID) autopilot.NodeType {
	reported, _ := p.service.reports.get(string(id))
	votes := s.Servers[id].HasVotingRights()
	in := reported.info // empty if the server has not reported
	in.Member.ID = string(id)
	in.Member.Zone = p.service.zoneOf(id)
	precedesInZone := func(v raft.ServerID) bool { return v < id && p.service.zoneOf(v) == in.Member.Zone }
	switch {
	case !votes && p.service.staysNonVoter(&in):
		return nodeNonVoter
	case !p.service.followsZones(&in):
		return autopilot.NodeVoter
	case !votes:
		return nodeZoneStandby
	case slices.ContainsFunc(s.Voters, precedesInZone):
		return nodeZoneExtraVoter
	}
	return nodeZoneVoter
}
