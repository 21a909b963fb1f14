package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/cluster/s3"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/internal/detach"
)

// indexInName returns the log index in the name of a scheduled snapshot. See Service.newFileName.
func indexInName(name string) uint64 {
	parts := strings.Split(name, "-")
	index, _ := strconv.ParseUint(parts[len(parts)-2], 10, 64)
	return index
}

// replaceable returns the snapshots in a listing that a new one may replace, oldest first. It goes by the log
// index in their names, because a wrong clock may have dated them. It omits those with a marker, and those beyond
// the index applied, which are about to get one.
func replaceable(names []string, applied uint64) []string {
	names = slices.DeleteFunc(unmarked(names), func(name string) bool { return indexInName(name) > applied })
	slices.SortFunc(names, func(a, b string) int {
		return cmp.Or(cmp.Compare(indexInName(a), indexInName(b)), cmp.Compare(a, b))
	})
	return names
}

// noteFailedUploads remembers the objects that other processes have left since the last success of s. A store may
// keep an upload without confirming it. A file in a folder gets its name only when it is verified.
func (svc *Service) noteFailedUploads(s fsm.Schedule, names []string) {
	if s.S3 == nil || s.Good.Index == 0 { // without a success, they may be the backups of a deleted schedule
		return
	}
	for _, name := range names {
		if indexInName(name) > s.Good.Index {
			svc.saved.LoadOrStore(name, false)
		}
	}
}

// surplus returns the snapshots that a schedule does not retain: those of failed attempts, and the oldest of the
// others. names is sorted by age, oldest first.
func (svc *Service) surplus(s fsm.Schedule, names []string) []string {
	svc.noteFailedUploads(s, names)
	var failed, backups []string
	for _, name := range names {
		if succeeded, known := svc.saved.Load(name); known && !succeeded.(bool) {
			failed = append(failed, name)
		} else {
			backups = append(backups, name)
		}
	}
	return append(failed, backups[:max(0, len(backups)-int(s.Retain))]...)
}

// applyRetention follows a successful snapshot, and deletes the surplus of its schedule.
func (svc *Service) applyRetention(ctx context.Context, s fsm.Schedule) error {
	names, err := svc.listSnapshots(ctx, s)
	if err != nil {
		return err
	}
	lost := svc.ofOtherHistory(unmarked(names))
	if err := svc.keepLostSnapshots(ctx, s, lost); err != nil {
		return fmt.Errorf("marking a snapshot with lost writes: %w", err)
	}
	old := slices.DeleteFunc(replaceable(names, svc.cfg.Replica.Applied()), func(name string) bool {
		return slices.Contains(lost, name)
	})
	if old = svc.surplus(s, old); len(old) == 0 || !svc.mayDelete(ctx, s) {
		return nil
	}
	if s.S3 != nil {
		err = svc.inBucket(ctx, s, old, (*s3.Bucket).Delete)
	} else {
		err = svc.calls.At(s.PathPrefix).Do(ctx, detach.CallTimeout, func(context.Context) error {
			return removeFiles(s.PathPrefix, old)
		})
	}
	if err == nil {
		for _, name := range old {
			svc.saved.Delete(name)
		}
	}
	return err
}

// removeFiles tries all files, and returns the first error.
func removeFiles(dir string, names []string) (first error) {
	for _, name := range names {
		if err := os.Remove(filepath.Join(dir, name)); !errors.Is(err, os.ErrNotExist) {
			first = cmp.Or(first, err)
		}
	}
	return first
}

// retryRetention repeats the retention after the last snapshot, and replicates the outcome.
func (svc *Service) retryRetention(ctx context.Context, s fsm.Schedule) {
	err := svc.applyRetention(ctx, s)
	switch present, _ := svc.schedule(s.Name); {
	case ctx.Err() != nil || present.Last != s.Last: // the schedule may have become due
	case err != nil:
		svc.recordRetentionFailure(ctx, s, s.Good, err)
	default:
		svc.recordRun(ctx, s, s.Good)
	}
}

// recordRetentionFailure replicates a failed attempt that names the file of the good one before it.
func (svc *Service) recordRetentionFailure(ctx context.Context, s fsm.Schedule, good fsm.SnapshotRun, err error) {
	svc.cfg.Logger.Warn("failed to delete an old automatic snapshot", "name", s.Name, "error", err)
	run := good
	run.End = token.InstantOf(svc.cfg.Now())
	run.Error = errorText(fmt.Errorf("the snapshot is saved, but older ones are not deleted: %w", err))
	svc.recordRun(ctx, s, run)
}

// mayDelete reports whether the retention of s still applies. While a snapshot is saved, the cluster may learn
// that it has lost writes, and an operator may delete the schedule or raise its retention.
func (svc *Service) mayDelete(ctx context.Context, s fsm.Schedule) bool {
	present, ok := svc.schedule(s.Name)
	return ok && present.Retain <= s.Retain && svc.cfg.CheckServing(ctx) == nil
}
