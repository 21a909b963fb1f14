package cluster

import (
	"errors"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/raftlog"
)

// Raft takes a snapshot after a number of entries, and keeps a number of them behind it. Entries
// can have megabytes, so that neither bounds the disk that a log takes. This does.

// limitLogSize takes a snapshot when the log has grown too large, or when an entry cannot be read
// any more: this node could not send it to another one, and the snapshot takes its place. It also
// shortens the log that Raft leaves behind a snapshot.
func (rr *raftRunner) limitLogSize(r *raft.Raft, s *raftlog.Store) {
	tick := time.NewTicker(rr.cfg.Tune.SnapshotInterval)
	defer tick.Stop()
	for {
		unreadable := false
		select {
		case <-tick.C:
		case <-s.Grown():
		case <-s.Unreadable():
			unreadable = true
		case <-rr.tasks.Done():
			return
		}
		size, err := s.Size()
		if err != nil {
			rr.cfg.Logger.Warn("cannot tell how large the log is", "error", err)
		}
		if size <= rr.cfg.Tune.MaxLogBytes && !unreadable {
			continue
		}
		rr.cfg.Logger.Debug("taking a snapshot early", "log_bytes", size, "unreadable", unreadable)
		if err := rr.raft.WaitForFuture(r.Snapshot()); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
			rr.cfg.Logger.Warn("the log is too large, and a snapshot that would shorten it failed", "log_bytes", size, "error", err)
			continue
		}
		snapshot, _ := strconv.ParseUint(r.Stats()["last_snapshot_index"], 10, 64) // raft has formatted it
		if err := s.Compact(rr.cfg.Tune.MaxLogBytes/2, snapshot); err != nil {
			rr.cfg.Logger.Warn("the log is too large, and cannot be shortened", "log_bytes", size, "error", err)
		}
	}
}
