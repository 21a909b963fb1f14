package raftrunner

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/raftlog"
)

// Raft's snapshot threshold and trailing logs count entries. An entry can have megabytes, so these
// settings do not bound the size of the log on disk.

// LimitLogSize takes a snapshot and compacts the log when the log exceeds MaxLogBytes, or lacks room on its
// disk. It does the same when an entry is unreadable, so that followers get the snapshot instead of that entry.
func (rr *Runner) LimitLogSize(r *raft.Raft, s *raftlog.Store) {
	tick := time.NewTicker(rr.cfg.SnapshotInterval)
	defer tick.Stop()
	for {
		unreadable := false
		select {
		case <-tick.C:
		case <-s.Grown():
		case <-s.Filled():
		case <-s.Unreadable():
			unreadable = true
		case <-rr.cfg.Tasks.Done():
			return
		}
		size, err := s.Size()
		if err != nil {
			rr.cfg.Logger.Warn("failed to determine the log size", "error", err)
		}
		limit := rr.cfg.MaxLogBytes
		if s.CanShrink() {
			limit = min(limit, rr.roomForLog(size))
		}
		if size <= limit && !unreadable {
			continue
		}
		rr.cfg.Logger.Debug("taking a snapshot early", "log_bytes", size, "limit", limit, "unreadable", unreadable)
		if err := rr.compactLog(r, s, limit/2); err != nil {
			rr.cfg.Logger.Warn("the log is too large, and cannot be shortened", "log_bytes", size, "error", err)
		}
	}
}

// roomForLog returns the size up to which the log, which now has size bytes, leaves room for the snapshot that
// replaces it. That snapshot may be as large as the last one and the log together.
func (rr *Runner) roomForLog(size int64) int64 {
	free, err := disk.FreeSpace(rr.cfg.DataDir)
	if err != nil {
		return rr.cfg.MaxLogBytes
	}
	if latest, _ := rr.snapshots.List(); len(latest) > 0 { // List logs its errors
		free -= latest[0].Size
	}
	return max(0, size+free) / 2
}

// compactLog takes a snapshot, and shrinks the log to size bytes.
func (rr *Runner) compactLog(r *raft.Raft, s *raftlog.Store, size int64) error {
	if s.Full() {
		// The entries that the last snapshot covers may hold the room that the next one needs.
		if err := s.Compact(size, lastSnapshot(r)); err != nil {
			return err
		}
	}
	snapshot := func() error { return rr.cfg.Raft.WaitForFuture(r.Snapshot()) }
	if err := s.WithReserve(snapshot); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return fmt.Errorf("taking a snapshot: %w", err)
	}
	return s.Compact(size, lastSnapshot(r))
}

// lastSnapshot returns the index at which the latest snapshot ends, 0 if there is none.
func lastSnapshot(r *raft.Raft) uint64 {
	index, _ := strconv.ParseUint(r.Stats()["last_snapshot_index"], 10, 64) // Raft always reports a number
	return index
}
