package leadership

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// quorumProbe is the result of ProbeQuorum.
type quorumProbe struct{ responding, voters int }

func (p quorumProbe) hasMajority() bool { return p.responding > p.voters/2 }

// quorumReachable reports whether enough voters answer to elect a leader. Concurrent callers share
// one probe.
func (l *Tracker) quorumReachable(ctx context.Context) bool {
	ok, err := l.probes.Get(ctx)
	return err == nil && ok > 0
}

// ProbeQuorum queries all voters concurrently, and returns 1 if a majority answers. It also marks
// this node as removed if a voter has a leader and a configuration without this node, as after a
// removal while this node was down.
func (l *Tracker) ProbeQuorum(time.Time) (uint64, error) {
	ctx, cancel := context.WithCancel(l.cfg.Tasks.Context()) // Fetch has a timeout
	defer cancel()
	var seen quorumProbe
	answers := make(chan bool, 64)
	for _, s := range l.cfg.Raft.Servers() {
		if s.Suffrage != raft.Voter {
			continue
		}
		seen.voters++
		if string(s.ID) == l.cfg.Raft.ID() { // this node counts even if it is too busy to answer
			seen.responding++
			continue
		}
		l.cfg.Tasks.Go(func() { l.probeVoter(ctx, s, answers) })
	}
	for pending := seen.voters - seen.responding; pending > 0 && !seen.hasMajority(); pending-- {
		select {
		case up := <-answers:
			if up {
				seen.responding++
			}
		case <-ctx.Done():
			pending = 0
		}
	}
	l.setProbe(seen)
	if seen.hasMajority() {
		return 1, nil
	}
	return 0, nil
}

// probeVoter reports on answers whether s is reachable.
func (l *Tracker) probeVoter(ctx context.Context, s raft.Server, answers chan<- bool) {
	in, err := l.cfg.Info.Fetch(ctx, string(s.ID), string(s.Address))
	if err == nil && in.Leader != "" && !slices.Contains(in.Servers, l.cfg.Raft.ID()) {
		l.SetRemoved(true)
	}
	select {
	case answers <- err == nil:
	case <-ctx.Done():
	}
}

func (l *Tracker) setProbe(r quorumProbe) {
	l.mu.Lock()
	l.probe = r
	l.mu.Unlock()
}

func (l *Tracker) latestProbe() quorumProbe {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.probe
}

// noLeaderReason explains to an operator why requests find no leader.
func (l *Tracker) noLeaderReason() string {
	if err := l.cfg.Replica.Err(); err != nil {
		return "this node has stopped: " + err.Error()
	}
	if l.IsRemoved() {
		return "this node is not a member of its cluster (removed, or still joining)"
	}
	if l.cfg.Raft.Get() != nil { // Store is valid only once Raft runs
		if err := l.cfg.Raft.Store().Failure(); err != nil {
			return "this node could not write its log: " + err.Error()
		}
	}
	switch s := l.latestProbe(); {
	case s.hasMajority():
		return fmt.Sprintf("%d of %d voters answer, but they have elected no leader: "+
			"start the other voters and check their logs", s.responding, s.voters)
	case s.voters > 0:
		return fmt.Sprintf("%d of %d voters answer, %d are needed", s.responding, s.voters, s.voters/2+1)
	}
	return "the cluster has no quorum, or an election is in progress"
}
