package backup

import (
	"context"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/fsm"
)

// replayPause is the time between two looks at the end of the archive.
const replayPause = 100 * time.Millisecond

// maxFlushes bounds the wait for a leader that is behind this node.
const maxFlushes = 50

// openArchive opens an archive that the cluster may go on writing. A replay has only the keys from its start. If
// a rotation overtakes it, it fails with an error that clients retry, and reports neither damage nor a gap.
func (svc *Service) openArchive(
	ctx context.Context, access fsm.ArchiveAccess, mem replayMemory,
) (*archive.Archive, error) {
	a, err := svc.cfg.Node.OpenArchive(ctx, access)
	if err != nil {
		return nil, archiveError(err)
	}
	a.HoldsKey, a.Meter = svc.cfg.HoldsSealKey, mem
	return a, nil
}

// flushUntil follows a successful flush, and repeats it until done reports true. A flush covers what the leader
// has applied, and a follower can apply an entry before its leader does. So an early end of the archive is no gap.
func flushUntil(ctx context.Context, n Node, done func() bool) error {
	for range maxFlushes {
		if done() {
			return nil
		}
		if err := pauseReplay(ctx); err != nil {
			return err
		}
		if err := n.FlushArchive(ctx); err != nil {
			return fsm.Errorf(fsm.Unavailable, "completing the archive: %v", err)
		}
	}
	return fsm.Errorf(fsm.Unavailable, "the leader has not archived the newest writes yet: repeat the request")
}

func pauseReplay(ctx context.Context) error {
	select {
	case <-time.After(replayPause):
		return nil
	case <-ctx.Done():
		return fsm.Errorf(fsm.Unavailable, "the request has not finished in time: repeat it")
	}
}
