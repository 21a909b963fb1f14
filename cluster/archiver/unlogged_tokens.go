package archiver

import (
	"context"
	"time"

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
// archive. A successor accepts such a token only if it has a later entry; see fsm.BatchIssuer.Covers.
// It returns when ctx ends.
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
