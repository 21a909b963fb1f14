package backup

import (
	"bufio"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/internal/detach"
	"github.com/tokengrove/grove/snapshot"
)

const (
	// scheduleCheckInterval is how often the leader checks whether an automatic snapshot or a drill is due.
	scheduleCheckInterval = time.Second
	// scheduleTimeFormat is the time format in file names. It sorts chronologically.
	scheduleTimeFormat = "20060102T150405.000000000Z"
)

// RunSchedules takes the automatic snapshots, one at a time, and runs the drills while this node leads.
// Neither waits for the other, because either store may hang.
//
// A cluster that refuses clients takes no snapshot. Its state may be behind the existing ones, which the
// retention would delete.
func (svc *Service) RunSchedules(ctx context.Context) {
	svc.cfg.Tasks.Go(func() { svc.runScheduledDrills(ctx) })
	svc.scheduleMu.Lock() // the loop of an earlier term may still be writing
	defer svc.scheduleMu.Unlock()
	for paused := false; ctx.Err() == nil; {
		for _, s := range svc.schedules() {
			work := svc.dueWork(s)
			if ctx.Err() != nil || work == nil {
				continue
			}
			err := svc.cfg.CheckServing(ctx)
			if err == nil {
				work(ctx, s)
			} else if !paused && ctx.Err() == nil {
				svc.cfg.Logger.Warn("automatic snapshots pause until the cluster serves", "reason", err)
			}
			paused = err != nil
		}
		task.Sleep(ctx, task.UntilTick(scheduleCheckInterval))
	}
}

// dueWork returns what a schedule needs now, or nil. A failed attempt that names its file has saved it, and only
// its retention is repeated. More snapshots would fill a store that refuses deletions.
func (svc *Service) dueWork(s fsm.Schedule) func(context.Context, fsm.Schedule) {
	now, isSaved := token.InstantOf(svc.cfg.Now()), s.Last.File != ""
	switch {
	case isSaved && now >= s.Last.Start.Add(s.Interval), !isSaved && now >= s.Next():
		return svc.takeScheduledSnapshot
	case now >= s.Next():
		return svc.retryRetention
	}
	return nil
}

// takeScheduledSnapshot takes one snapshot, applies the retention, and replicates the outcome.
func (svc *Service) takeScheduledSnapshot(ctx context.Context, s fsm.Schedule) {
	run := fsm.SnapshotRun{Start: token.InstantOf(svc.cfg.Now()), Node: svc.cfg.Raft.ID()}
	write := svc.writeScheduledSnapshot
	if s.S3 != nil {
		write = svc.uploadScheduledSnapshot
	}
	err := write(ctx, s, &run)
	interruptedRename := ctx.Err() != nil && run.File != "" // any other leader counts that file too
	if err == nil || interruptedRename {
		svc.saved.Store(path.Base(run.File), true)
	}
	if ctx.Err() != nil {
		return // the next leader takes it
	}
	var retentionErr error
	if run.End = token.InstantOf(svc.cfg.Now()); err != nil {
		run.File, run.Error = "", errorText(err)
		svc.cfg.Logger.Error("automatic snapshot failed, will retry", "name", s.Name, "path_prefix", s.PathPrefix,
			"error", err)
	} else {
		svc.cfg.Logger.Info("took an automatic snapshot", "name", s.Name, "file", run.File, "index", run.Index)
		svc.noteSnapshot(ctx, s, run.File)
		retentionErr = svc.applyRetention(ctx, s)
	}
	if svc.destinationChanged(s) {
		return // the result would delay the first snapshot at the new destination by an interval
	}
	svc.recordRun(ctx, s, run)
	if retentionErr != nil {
		svc.recordRetentionFailure(ctx, s, run, retentionErr)
	}
}

func (svc *Service) recordRun(ctx context.Context, s fsm.Schedule, run fsm.SnapshotRun) {
	if _, err := svc.cfg.Proposer.Apply(ctx, &fsm.RecordSnapshot{Name: s.Name, Run: run}); err != nil {
		svc.cfg.Logger.Warn("failed to record the result of an automatic snapshot", "name", s.Name, "error", err)
	}
}

// maxErrorText bounds the error in the result of a snapshot, in bytes.
const maxErrorText = 1024

// errorText returns err as a text that the log can hold. It may quote the answer of a store.
func errorText(err error) string {
	text := err.Error()
	return strings.ToValidUTF8(text[:min(len(text), maxErrorText)], "?")
}

// newFileName returns the name of a schedule's snapshot, and remembers it as an attempt. It has the real time.
func (svc *Service) newFileName(s fsm.Schedule, run *fsm.SnapshotRun, tag string) string {
	name := fmt.Sprintf("%s-%s-%d-%s.snap", s.FilePrefix,
		svc.cfg.Calendar().Time(run.Start).Format(scheduleTimeFormat), run.Index, tag)
	svc.saved.Store(name, false)
	return name
}

var fileNamePattern = regexp.MustCompile(`(?s)^(.+)-(\d{8}T\d{6}\.\d{9}Z)-\d+-([0-9a-f]{12})\.snap$`)

// FileName holds the parts of the name of a scheduled snapshot.
type FileName struct {
	Prefix string
	Time   time.Time
	Index  uint64 // of the log
	Tag    string // identifies the cluster and the schedule
}

// ParseFileName returns false if name is not that of a scheduled snapshot.
func ParseFileName(name string) (FileName, bool) {
	m := fileNamePattern.FindStringSubmatch(name)
	if m == nil {
		return FileName{}, false
	}
	at, err := time.Parse(scheduleTimeFormat, m[2])
	return FileName{Prefix: m[1], Time: at, Index: indexInName(name), Tag: m[3]}, err == nil
}

// isOwnFile reports whether a file is a snapshot of the schedule with that tag, or the marker of one.
func isOwnFile(name string, s fsm.Schedule, tag string) bool {
	n, ok := ParseFileName(strings.TrimSuffix(name, keepSuffix))
	return ok && n.Prefix == s.FilePrefix && n.Tag == tag
}

// writeScheduledSnapshot writes, verifies and renames one file.
func (svc *Service) writeScheduledSnapshot(ctx context.Context, s fsm.Schedule, run *fsm.SnapshotRun) error {
	place := svc.calls.At(s.PathPrefix)
	folder, err := detach.Call(ctx, place, detach.CallTimeout, func(ctx context.Context) (scheduleFolder, error) {
		return svc.prepareFolder(ctx, s)
	})
	if err != nil {
		return err
	}
	temp, err := detach.Call(ctx, place, detach.CallTimeout, func(context.Context) (*os.File, error) {
		return os.CreateTemp(s.PathPrefix, "."+folder.tag+"-*.tmp") // mode 0600
	})
	if err != nil {
		return err
	}
	f := &detachedFile{ctx: ctx, place: place, file: temp}
	defer f.remove()
	// If the folder changes after this check, the rename misses the temporary file.
	if err := svc.checkFolder(ctx, s, func() ([]string, error) { return svc.listSnapshots(ctx, s) }); err != nil {
		return err
	}
	quota := &quotaWriter{ctx: ctx, file: f, room: folder.room, used: folder.used, limited: s.MaxSpace > 0}
	if err := svc.saveAndVerify(ctx, f, quota, run); err != nil {
		return err
	}
	name := filepath.Join(s.PathPrefix, svc.newFileName(s, run, folder.tag))
	run.File = name
	return place.Do(ctx, detach.TransferTimeout(f.size), func(context.Context) error {
		disk.GiveToOwnerOf(svc.cfg.DataDir, temp.Name()) // the owner of this folder may not be meant to read it
		if err := os.Rename(temp.Name(), name); err != nil {
			return err
		}
		return disk.SyncDir(s.PathPrefix) // the new file must be durable before an old one is deleted
	})
}

// saveAndVerify writes a snapshot to f through quota, and reads it back.
func (svc *Service) saveAndVerify(ctx context.Context, f *detachedFile, quota *quotaWriter, run *fsm.SnapshotRun) error {
	if err := svc.saveScheduled(ctx, quota, run); err != nil {
		return err
	}
	if err := f.sync(); err != nil {
		return fmt.Errorf("writing: %w", err)
	}
	return verifySaved(io.NewSectionReader(f, 0, f.size))
}

// saveScheduled writes a snapshot to quota, and sets run.Index.
func (svc *Service) saveScheduled(ctx context.Context, quota *quotaWriter, run *fsm.SnapshotRun) error {
	image, err := svc.export(ctx, svc.tick)
	if err != nil {
		return err
	}
	run.Index = image.Index
	w := bufio.NewWriterSize(quota, 1<<20)
	if err := errors.Join(image.Write(w), w.Flush()); err != nil {
		return fmt.Errorf("writing: %w", err)
	}
	return nil
}

func verifySaved(f io.ReadSeeker) error {
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	if _, err := snapshot.Inspect(bufio.NewReaderSize(f, 1<<20)); err != nil {
		return fmt.Errorf("verifying the written snapshot: %w", err)
	}
	return nil
}

// scheduleFolder describes the existing files of a schedule.
type scheduleFolder struct {
	tag  string // see scheduleTag
	used uint64 // bytes of the retained files
	room uint64 // bytes available for the next snapshot, if space is limited
}

// prepareFolder creates the folder, deletes the schedule's unfinished files, and measures its
// snapshots. Files without the schedule's tag are never deleted.
func (svc *Service) prepareFolder(ctx context.Context, s fsm.Schedule) (d scheduleFolder, err error) {
	if err := disk.MkdirAll(s.PathPrefix); err != nil {
		return d, err
	}
	d.tag = svc.scheduleTag(s)
	entries, err := os.ReadDir(s.PathPrefix)
	// An abandoned call must not delete the unfinished file of a later snapshot.
	if err := errors.Join(err, ctx.Err()); err != nil {
		return d, err
	}
	left := regexp.MustCompile(`^\.` + d.tag + `-\d+\.tmp$`)
	var names []string
	for _, e := range entries {
		switch {
		case e.Type().IsRegular() && isOwnFile(e.Name(), s, d.tag):
			names = append(names, e.Name())
		case e.Type().IsRegular() && left.MatchString(e.Name()):
			os.Remove(filepath.Join(s.PathPrefix, e.Name()))
		}
	}
	d.computeRoom(s, replaceable(names, svc.cfg.Replica.Applied()))
	return d, nil
}

// computeRoom computes the space that is free beside the snapshots that outlast the next one. names is sorted by
// age, oldest first.
func (d *scheduleFolder) computeRoom(s fsm.Schedule, names []string) {
	for _, name := range names[max(0, len(names)+1-int(s.Retain)):] {
		if st, err := os.Stat(filepath.Join(s.PathPrefix, name)); err == nil {
			d.used += uint64(st.Size())
		}
	}
	d.room = s.MaxSpace - min(s.MaxSpace, d.used)
}

// scheduleTag returns the part of a file name that identifies the schedule and the cluster, so
// several can share a folder.
func (svc *Service) scheduleTag(s fsm.Schedule) string {
	var cluster string
	svc.cfg.Replica.View(func(m *fsm.Machine) { cluster = m.ClusterIdentity().ClusterID })
	sum := sha256.Sum256([]byte(cluster + "\x00" + s.Name))
	return fmt.Sprintf("%x", sum[:6])
}

// quotaWriter fails when the quota is exceeded or ctx ends.
type quotaWriter struct {
	ctx        context.Context
	file       io.Writer
	room, used uint64
	limited    bool
}

// Write implements io.Writer.
func (f *quotaWriter) Write(b []byte) (int, error) {
	if err := f.ctx.Err(); err != nil {
		return 0, err
	}
	if f.limited && uint64(len(b)) > f.room {
		return 0, fmt.Errorf("local_max_space is too small: the retained snapshots use %d bytes, "+
			"and the new one does not fit: raise it, or lower retain", f.used)
	}
	f.room -= min(f.room, uint64(len(b)))
	return f.file.Write(b)
}
