package membership

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	autopilot "github.com/hashicorp/raft-autopilot"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// autopilotInterval is how often the autopilot evaluates the members and acts.
const autopilotInterval = time.Second

// nodeNonVoter is the type of a server without a vote.
const nodeNonVoter autopilot.NodeType = "non-voter"

// Autopilot runs raft-autopilot for one leadership term. It reads the reports that Monitor collects
// instead of polling the servers. It implements autopilot.ApplicationIntegration and
// autopilot.Promoter. Promotions follow the library's rules and those of package zone.
type Autopilot struct {
	*autopilot.StablePromoter
	*autopilot.Autopilot
	service *Service
	raft    *raft.Raft
	started time.Time
}

// runAutopilot runs the autopilot until ctx ends.
func (svc *Service) runAutopilot(ctx context.Context, r *raft.Raft) {
	p := &Autopilot{service: svc, raft: r, started: time.Now()}
	p.Autopilot = autopilot.New(guardedRaft{r, svc, ctx}, p, autopilot.WithLogger(svc.cfg.Logger.Named("autopilot")),
		autopilot.WithPromoter(p),
		autopilot.WithUpdateInterval(autopilotInterval), autopilot.WithReconcileInterval(autopilotInterval))
	// Starting on a heartbeat aligns the library's tickers with the heartbeats, which saves wake-ups.
	task.Sleep(ctx, task.UntilTick(localraft.IdleHeartbeatInterval))
	p.Start(ctx)
	svc.autopilot.Store(p)
	<-ctx.Done()
	<-p.Stop()
}

// AutopilotConfig implements autopilot.ApplicationIntegration.
func (p *Autopilot) AutopilotConfig() *autopilot.Config {
	a := p.service.settings()
	return &autopilot.Config{
		CleanupDeadServers: a.CleanupDeadServers, LastContactThreshold: a.LastContactThreshold,
		MaxTrailingLogs: a.MaxTrailingLogs,
		MinQuorum:       uint(a.MinQuorum), ServerStabilizationTime: a.ServerStabilizationTime,
	}
}

// NotifyState implements autopilot.ApplicationIntegration.
func (p *Autopilot) NotifyState(*autopilot.State) {}

// KnownServers implements autopilot.ApplicationIntegration. Only current voters count towards the
// minimum that a cleanup must leave, because the others may never be promoted.
func (p *Autopilot) KnownServers() map[raft.ServerID]*autopilot.Server {
	dead := p.service.settings().DeadServerLastContactThreshold
	known := map[raft.ServerID]*autopilot.Server{}
	for _, s := range p.raft.GetConfiguration().Configuration().Servers {
		sv := &autopilot.Server{
			ID: s.ID, Name: string(s.ID), Address: s.Address, NodeStatus: autopilot.NodeAlive, NodeType: nodeNonVoter,
		}
		if s.Suffrage == raft.Voter {
			sv.NodeType = autopilot.NodeVoter
		}
		sv.IsLeader = string(s.ID) == p.service.cfg.Raft.ID()
		if reported, ok := p.service.reports.get(string(s.ID)); ok {
			sv.Version = reported.info.Member.Version
		}
		if !sv.IsLeader && p.timeSinceContact(string(s.ID)) > dead {
			sv.NodeStatus = autopilot.NodeFailed
		}
		known[s.ID] = sv
	}
	return known
}

// timeSinceContact returns the time since a server last answered this leader.
func (p *Autopilot) timeSinceContact(id string) time.Duration {
	last := p.service.reports.LastSeen(id)
	if last.Before(p.started) {
		last = p.started
	}
	return time.Since(last)
}

// FetchServerStats implements autopilot.ApplicationIntegration. It uses each server's lag at the
// time of its report. At thousands of entries per second, a slightly old index would make a healthy
// server appear far behind.
func (p *Autopilot) FetchServerStats(
	_ context.Context, servers map[raft.ServerID]*autopilot.Server,
) map[raft.ServerID]*autopilot.ServerStats {
	stats := map[raft.ServerID]*autopilot.ServerStats{}
	last := p.raft.LastIndex()
	for id, s := range servers {
		reported, ok := p.service.reports.get(string(id))
		if !ok || reported.info.MayNotVote {
			stats[id] = &autopilot.ServerStats{LastContact: p.timeSinceContact(string(id))}
			continue
		}
		lag := min(last, reported.lag)
		st := &autopilot.ServerStats{LastTerm: reported.info.LastTerm, LastIndex: last - lag}
		if !s.IsLeader {
			st.LastContact = p.timeSinceContact(string(id)) + reported.info.LastContact
		}
		stats[id] = st
	}
	return stats
}

// RemoveFailedServer implements autopilot.ApplicationIntegration.
func (p *Autopilot) RemoveFailedServer(s *autopilot.Server) {
	p.service.cfg.Tasks.Go(func() {
		if err := p.service.RemoveDeadServer(p, s.ID); err != nil {
			p.service.cfg.Logger.Warn("failed to remove a dead node", "id", s.ID, "error", err)
		}
	})
}

// GetNodeTypes implements autopilot.Promoter.
func (p *Autopilot) GetNodeTypes(_ *autopilot.Config, s *autopilot.State) map[raft.ServerID]autopilot.NodeType {
	types := map[raft.ServerID]autopilot.NodeType{}
	for id := range s.Servers { // order: a map as well
		types[id] = p.nodeTypeOf(s, id)
	}
	return types
}

// CalculatePromotionsAndDemotions implements autopilot.Promoter. A stable server is promoted unless
// it is a permanent non-voter, may not vote yet, or has not reported. Of the servers with a
// redundancy zone, at most one per round is promoted. The library applies a demotion only in a
// round without a promotion.
func (p *Autopilot) CalculatePromotionsAndDemotions(c *autopilot.Config, s *autopilot.State) autopilot.RaftChanges {
	var promotions, spares []raft.ServerID
	for _, id := range p.StablePromoter.CalculatePromotionsAndDemotions(c, s).Promotions {
		reported, ok := p.service.reports.get(string(id))
		if !ok || p.service.staysNonVoter(&reported.info) || reported.info.MayNotVote {
			continue
		}
		switch {
		case !p.service.followsZones(&reported.info):
			promotions = append(promotions, id)
		case checkCanVote(&reported.info) == nil:
			spares = append(spares, id)
		}
	}
	if spare := p.nextSpare(s, spares); spare != "" {
		promotions = append(promotions, spare)
	}
	return autopilot.RaftChanges{Promotions: promotions, Demotions: p.votersToShed(c, s)}
}

// votersToShed returns one silent voter if the cluster can spare its vote, and otherwise none.
func (p *Autopilot) votersToShed(c *autopilot.Config, s *autopilot.State) []raft.ServerID {
	i := slices.IndexFunc(s.Voters, func(id raft.ServerID) bool {
		return id != s.Leader && p.timeSinceContact(string(id)) > c.LastContactThreshold
	})
	if i < 0 || !p.service.mayShedVoter(len(s.Voters)) {
		return nil
	}
	return []raft.ServerID{s.Voters[i]}
}

// ServeAutopilot returns the autopilot's state on the leader.
func (svc *Service) ServeAutopilot(ctx context.Context, _ []byte) ([]byte, error) {
	if _, err := svc.cfg.Leader.WaitUntilReady(ctx); err != nil {
		return nil, err
	}
	p := svc.autopilot.Load()
	if p == nil {
		return nil, rpc.ErrNotLeader
	}
	return json.Marshal(p.status(p.GetState()))
}

// status converts the library's state, with the servers sorted by ID. The library judges only the
// replication, which is enough for a promotion. A healthy server must also be able to serve.
func (p *Autopilot) status(s *autopilot.State) fsm.AutopilotStatus {
	st := fsm.AutopilotStatus{Healthy: s.Healthy, Leader: string(s.Leader)}
	healthyVoters := 0
	for id, sv := range s.Servers { // order: sorted below
		if !sv.HasVotingRights() {
			st.NonVoters = append(st.NonVoters, string(id))
		} else {
			st.Voters = append(st.Voters, string(id))
		}
		problem := p.problemOf(sv)
		if problem.Exists() {
			st.Healthy = false
		} else if sv.HasVotingRights() {
			healthyVoters++
		}
		contact := sv.Stats.LastContact
		if sv.State == autopilot.RaftLeader {
			contact = 0
		}
		st.Servers = append(st.Servers, fsm.AutopilotServer{
			ID:                string(id),
			Address:           string(sv.Server.Address),
			NodeStatus:        string(sv.Server.NodeStatus),
			Status:            string(sv.State),
			NodeType:          string(sv.Server.NodeType),
			Version:           sv.Server.Version,
			LastContact:       contact,
			LastTerm:          sv.Stats.LastTerm,
			LastIndex:         sv.Stats.LastIndex,
			Healthy:           !problem.Exists(),
			Problem:           problem,
			StableSince:       sv.Health.StableSince,
			MaxClusterVersion: p.service.maxClusterVersion(string(id)),
			Zone:              p.service.zoneOf(id),
			RoundTrip:         p.service.cfg.Info.RoundTrip(string(sv.Server.Address)),
		})
	}
	quorum := len(st.Voters)/2 + 1
	st.FailureTolerance = max(0, healthyVoters-quorum)
	slices.Sort(st.Voters)
	slices.Sort(st.NonVoters)
	slices.SortFunc(st.Servers, func(a, b fsm.AutopilotServer) int { return strings.Compare(a.ID, b.ID) })
	return st
}

// problemOf returns why a server cannot serve, normally the problem that the server itself has
// reported. If the library finds the server unhealthy, it counts as cut off when it is silent, and
// as behind when its report names no problem.
func (p *Autopilot) problemOf(sv *autopilot.ServerState) fsm.HealthProblem {
	reported, ok := p.service.reports.get(string(sv.Server.ID))
	silent := !ok || time.Since(reported.receivedAt) > p.service.settings().LastContactThreshold
	switch {
	case !sv.Health.Healthy && (silent || sv.Server.NodeStatus != autopilot.NodeAlive):
		return fsm.HealthProblem{Cause: fsm.CauseCutOff, Reason: "this node does not answer the leader"}
	case sv.Health.Healthy || reported.info.Problem.Exists():
		return reported.info.Problem
	}
	return fsm.HealthProblem{Cause: fsm.CauseBehind, Reason: "this node has not caught up with the leader"}
}
