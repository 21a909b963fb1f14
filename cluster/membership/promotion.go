package membership

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
)

// guardedRaft is the autopilot's view of Raft. It serializes promotions with other configuration
// changes, rechecks their conditions, and stops waiting when the node closes.
type guardedRaft struct {
	*raft.Raft
	service *Service
	ctx     context.Context
}

// Stats returns only last_log_term, because raft.Raft.Stats is costly and the autopilot reads no
// other value. The last entry of a leader has its current term.
func (s guardedRaft) Stats() map[string]string {
	return map[string]string{"last_log_term": strconv.FormatUint(s.CurrentTerm(), 10)}
}

// resolvedFuture is a future that has already completed.
type resolvedFuture struct{ err error }

// Error implements raft.Future.
func (d resolvedFuture) Error() error { return d.err }

// Index implements raft.IndexFuture. The autopilot does not use it.
func (resolvedFuture) Index() uint64 { return 0 }

// AddVoter implements autopilot.Raft.
func (s guardedRaft) AddVoter(id raft.ServerID, addr raft.ServerAddress, _ uint64, _ time.Duration) raft.IndexFuture {
	err := s.service.Promote(s.ctx, s.Raft, id, addr)
	// Neither error is a failure: the autopilot decides again in its next round.
	if errors.Is(err, errHandoverPending) || errors.Is(err, errSpare) {
		s.service.cfg.Logger.Info("a node waits for its promotion", "id", id, "reason", err)
		return resolvedFuture{}
	}
	return resolvedFuture{err}
}

// RemoveServer implements autopilot.Raft. The autopilot calls it only for stale servers. There are
// none, because KnownServers lists the whole configuration.
func (s guardedRaft) RemoveServer(id raft.ServerID, _ uint64, _ time.Duration) raft.IndexFuture {
	return resolvedFuture{fmt.Errorf("server %s is not stale", id)}
}

// DemoteVoter implements autopilot.Raft. The promoter requests a demotion only to shed a silent
// voter. A demotion that passes the vote on to another node is part of Promote.
func (s guardedRaft) DemoteVoter(raft.ServerID, uint64, time.Duration) raft.IndexFuture {
	return resolvedFuture{s.service.shedSilentVoter(s.ctx, s.Raft)}
}

// LeadershipTransferToServer implements autopilot.Raft. The promoter never requests a transfer.
func (s guardedRaft) LeadershipTransferToServer(id raft.ServerID, _ raft.ServerAddress) raft.Future {
	return resolvedFuture{fmt.Errorf("the autopilot may not transfer leadership to %s", id)}
}

// Promote makes a non-voter a voter. It checks the server again, which may have been removed or
// lost its data since the autopilot's decision.
func (svc *Service) Promote(ctx context.Context, r *raft.Raft, id raft.ServerID, addr raft.ServerAddress) error {
	svc.changeMu.Lock()
	defer svc.changeMu.Unlock()
	s, ok := localraft.FindServer(r, id)
	if ok && s.Suffrage == raft.Voter && s.Address == addr {
		return nil // already promoted
	}
	if !ok || s.Suffrage != raft.Nonvoter || s.Address != addr {
		return fmt.Errorf("the server's configuration has changed: %+v", s)
	}
	last := r.LastIndex() // later entries may be on their way to a distant server
	in, err := svc.cfg.Info.Fetch(ctx, string(id), string(addr))
	switch {
	case err != nil:
		return fmt.Errorf("probing the server: %w", err)
	case svc.staysNonVoter(&in) || in.MayNotVote:
		return fmt.Errorf("it is a permanent non-voter, or has lost its log")
	case in.Applied+svc.settings().MaxTrailingLogs < last:
		return fmt.Errorf("it is at entry %d, the leader at %d", in.Applied, last)
	case svc.followsZones(&in):
		return svc.promoteSpare(ctx, r, &in)
	}
	return svc.giveVote(ctx, r, id)
}
