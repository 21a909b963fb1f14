package raftrunner

import (
	"errors"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/raftlog"
)

// Raft's snapshot threshold and trailing logs count entries. An entry can have megabytes, so these
// settings do not bound the size of the log on disk.

// LimitLogSize takes a snapshot and compacts the log when the log exceeds MaxLogBytes. It does the
// same when an entry is unreadable, so that followers get the snapshot instead of that entry.
func (rr *Runner) LimitLogSize(r *raft.Raft, s *raftlog.Store) {
	tick := time.NewTicker(rr.cfg.SnapshotInterval)
	defer tick.Stop()
	for {
		unreadable := false
		select {
		case <-tick.C:
		case <-s.Grown():
		case <-s.Unreadable():
			unreadable = true
		case <-rr.cfg.Tasks.Done():
			return
		}
		size, err := s.Size()
		if err != nil {
			rr.cfg.Logger.Warn("failed to determine the log size", "error", err)
		}
		if size <= rr.cfg.MaxLogBytes && !unreadable {
			continue
		}
		rr.cfg.Logger.Debug("taking a snapshot early", "log_bytes", size, "unreadable", unreadable)
		rr.compactLog(r, s, size)
	}
}

// compactLog takes a snapshot and shrinks the log from size bytes to half of its limit.
func (rr *Runner) compactLog(r *raft.Raft, s *raftlog.Store, size int64) {
	if err := rr.cfg.Raft.WaitForFuture(r.Snapshot()); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		rr.cfg.Logger.Warn("the log is too large, and a snapshot that would shorten it failed", "log_bytes", size,
			"error", err)
		return
	}
	// Raft always reports a number here, so parsing cannot fail.
	snapshot, _ := strconv.ParseUint(r.Stats()["last_snapshot_index"], 10, 64)
	if err := s.Compact(rr.cfg.MaxLogBytes/2, snapshot); err != nil {
		rr.cfg.Logger.Warn("the log is too large, and cannot be shortened", "log_bytes", size, "error", err)
	}
}
