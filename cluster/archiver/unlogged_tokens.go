package archiver

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// unloggedTokenPause is the shortest time between two entries that a node proposes for unlogged tokens.
const unloggedTokenPause = 100 * time.Millisecond

// NoteUnloggedToken reports that this node has issued a batch token or a JWT. It does not wait.
func (s *Service) NoteUnloggedToken() {
	select {
	case s.unloggedToken <- struct{}{}:
	default:
	}
}

// LogAfterUnloggedTokens proposes an entry soon after each NoteUnloggedToken, if the cluster has an
// archive. A successor accepts such a token only if the archive has a later entry; see
// fsm.BatchIssuer.Covers. It returns when ctx ends.
func (s *Service) LogAfterUnloggedTokens(ctx context.Context) {
	for {
		select {
		case <-s.unloggedToken:
		case <-ctx.Done():
			return
		}
		if s.config().Enabled() {
			if _, err := s.cfg.Node.Propose(ctx, &fsm.Tick{}); err != nil {
				s.NoteUnloggedToken()
			}
		}
		task.Sleep(ctx, unloggedTokenPause)
	}
}

// NoteLostFollowers calls NoteUnloggedToken once for each loss of a follower, which may have issued
// a token without proposing its entry. It returns when ctx, the leadership, ends.
func (s *Service) NoteLostFollowers(ctx context.Context, r *raft.Raft) {
	failures := make(chan raft.Observation, 16) // a failure that Raft drops is repeated
	o := raft.NewObserver(failures, false, func(o *raft.Observation) bool {
		_, failed := o.Data.(raft.FailedHeartbeatObservation)
		return failed
	})
	r.RegisterObserver(o)
	defer r.DeregisterObserver(o)
	lastContacts := map[raft.ServerID]time.Time{}
	for {
		select {
		case o := <-failures:
			if f := o.Data.(raft.FailedHeartbeatObservation); !f.LastContact.Equal(lastContacts[f.PeerID]) {
				lastContacts[f.PeerID] = f.LastContact
				s.NoteUnloggedToken()
			}
		case <-ctx.Done():
			return
		}
	}
}
