package backup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/detach"
)

// Like the archive, a schedule recognizes its folder by its own files. An earlier snapshot is no proof,
// because a bare mount point may have some from an earlier outage. The state therefore records the newest one.
//
// Nodes may share a folder, or have one each at the same path. A folder counts as shared once a second node
// has seen its newest snapshot. Until then, each node answers only for its own.

const (
	// The pauses between two looks at a folder, besides those before each snapshot. Requests to S3 cost money.
	folderLookInterval = 5 * time.Second
	bucketLookInterval = 5 * time.Minute
	// folderRecordTimeout bounds the replication of what a look has found.
	folderRecordTimeout = 10 * time.Second
)

// folderLook is what one node has found at the path of a schedule.
type folderLook struct {
	node     string
	leads    bool
	inBucket bool
	found    []uint64 // the log indexes of the schedule's snapshots
	applied  uint64   // the node's log index after the look
}

// folderOf returns the position of the folder that a node must find, or -1.
func folderOf(known []fsm.ScheduleFolder, node string) int {
	return slices.IndexFunc(known, func(f fsm.ScheduleFolder) bool { return f.Shared || f.Node == node })
}

// update returns the folders of a schedule after the look.
func (l folderLook) update(known []fsm.ScheduleFolder) []fsm.ScheduleFolder {
	for _, f := range known {
		if !f.Shared && f.Node != l.node && slices.Contains(l.found, f.Newest) {
			return []fsm.ScheduleFolder{l.share(known[0])}
		}
	}
	var newest uint64
	for _, index := range l.found {
		if index <= l.applied { // a later one is of a lost history
			newest = max(newest, index)
		}
	}
	i := folderOf(known, l.node)
	switch {
	case i < 0 && l.leads && newest != 0:
		return append(slices.Clone(known), fsm.ScheduleFolder{Node: l.node, Shared: l.inBucket, Newest: newest})
	case i < 0 || known[i].Shared && !l.leads:
		return known
	}
	f := known[i]
	// A snapshot may have replaced the newest one without being recorded. Those since the loss prove nothing, and
	// a follower may see one that the leader has just saved in the wrong folder.
	isProof := func(index uint64) bool {
		return index == f.Newest ||
			l.leads && index > max(f.Newest, f.Returned) && (f.MissingSince == 0 || index <= f.MissingSince)
	}
	switch found := slices.ContainsFunc(l.found, isProof); {
	case found && f.MissingSince != 0:
		f.Newest, f.MissingSince, f.Returned = max(f.Newest, newest), 0, l.applied
	case found:
		f.Newest = max(f.Newest, newest)
	case f.MissingSince == 0:
		f.MissingSince = l.applied
	}
	if f != known[i] {
		f.Node, known = l.node, slices.Clone(known)
		known[i] = f
	}
	return known
}

// share returns the record of a path that has turned out to be shared. Its folder is the schedule's first one.
// A later leader may have taken the bare mount point for a folder of its own.
func (l folderLook) share(first fsm.ScheduleFolder) fsm.ScheduleFolder {
	if first.Shared = true; first.MissingSince == 0 && !slices.Contains(l.found, first.Newest) {
		first.Node, first.MissingSince = l.node, first.Newest
	}
	return first
}

// knownFolders returns the folders of a schedule. One that an earlier release has stored has only its last result.
func (svc *Service) knownFolders(s fsm.Schedule) []fsm.ScheduleFolder {
	name := path.Base(s.Good.File)
	file := filepath.Join(s.PathPrefix, name)
	if s.S3 != nil {
		file = "s3://" + s.S3.Bucket + "/" + bucketFolder(s) + name
	}
	if s.FolderRevision != 0 || file != s.Good.File || !isOwnFile(name, s, svc.scheduleTag(s)) {
		return s.Folders()
	}
	return []fsm.ScheduleFolder{{Node: s.Good.Node, Shared: s.S3 != nil, Newest: s.Good.Index}}
}

// checkFolder compares the snapshots that list returns with the folders of a schedule, and replicates a change.
// It also marks those with lost writes.
func (svc *Service) checkFolder(ctx context.Context, s fsm.Schedule, list func() ([]string, error)) error {
	for svc.recognizesFolders() {
		present, ok := svc.schedule(s.Name)
		if !ok || !sameFolder(present, s) || present.FilePrefix != s.FilePrefix {
			break
		}
		names, err := list()
		if err != nil {
			return err
		}
		if err := svc.keepLostSnapshots(ctx, s, names); err != nil { // the retention reports it, and deletes nothing
			svc.cfg.Logger.Debug("failed to mark snapshots with lost writes", "name", s.Name, "error", err)
		}
		look := folderLook{
			node: svc.cfg.Raft.ID(), leads: svc.leads(), inBucket: s.S3 != nil, applied: svc.cfg.Replica.Applied(),
		}
		for _, name := range names {
			if !isMarker(name) {
				look.found = append(look.found, indexInName(name))
			}
		}
		folders := look.update(svc.knownFolders(present))
		if slices.Equal(folders, present.Folders()) {
			break
		}
		if stale, err := svc.recordFolders(ctx, present, folders); !stale || err != nil {
			return err
		}
	}
	return nil
}

// recordFolders replicates the folders of s. If s is stale, the local replica has the later one afterwards.
func (svc *Service) recordFolders(ctx context.Context, s fsm.Schedule, folders []fsm.ScheduleFolder) (stale bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, folderRecordTimeout)
	defer cancel()
	r, err := svc.cfg.Node.Propose(ctx, &fsm.RecordFolders{Name: s.Name, Revision: s.FolderRevision, Folders: folders})
	if err != nil {
		return false, err
	} else if r.Stale {
		return true, svc.cfg.Node.Barrier(ctx)
	}
	before := s.FolderProblem()
	if s.FolderList = &folders; before == "" && s.FolderProblem() != "" {
		svc.cfg.Logger.Error("a schedule does not recognize its folder: mount it, or write the schedule again to "+
			"accept the new one", "name", s.Name, "error", s.FolderProblem())
	}
	return false, cmp.Or(r.Err(), svc.cfg.Node.WaitIndex(ctx, r.Index))
}

// noteSnapshot records that the folder of a schedule has a new file. After an error, the next look does that.
func (svc *Service) noteSnapshot(ctx context.Context, s fsm.Schedule, file string) {
	if err := svc.checkFolder(ctx, s, func() ([]string, error) { return []string{path.Base(file)}, nil }); err != nil {
		svc.cfg.Logger.Debug("failed to record the folder of a schedule", "name", s.Name, "error", err)
	}
}

// WatchFolders looks at the folders of the schedules on this node, until ctx ends. A schedule with a long interval
// would otherwise notice late that its folder is gone or back, and no follower would show that it is shared.
func (svc *Service) WatchFolders(ctx context.Context) {
	type lastLook struct {
		at       time.Time
		revision uint64
	}
	var looks map[string]lastLook
	for ; ctx.Err() == nil; task.Sleep(ctx, task.UntilTick(scheduleCheckInterval)) {
		previous := looks
		looks = map[string]lastLook{}
		for _, s := range svc.schedules() {
			own, interval := folderOf(s.Folders(), svc.cfg.Raft.ID()), folderLookInterval
			if s.S3 != nil {
				interval = bucketLookInterval
			}
			if shared := s.S3 != nil || own >= 0 && s.Folders()[own].Shared; shared && !svc.leads() {
				continue
			}
			last := previous[s.Name]
			if time.Since(last.at) >= interval || own < 0 && last.revision != s.FolderRevision {
				err := svc.checkFolder(ctx, s, func() ([]string, error) { return svc.listSnapshots(ctx, s) })
				if err != nil { // the next snapshot reports a folder that fails
					svc.cfg.Logger.Debug("failed to look at the folder of a schedule", "name", s.Name, "error", err)
				}
				last = lastLook{time.Now(), s.FolderRevision}
			}
			looks[s.Name] = last
		}
	}
}

// listSnapshots returns the names of the snapshots of a schedule, and of their markers. A missing folder has none.
func (svc *Service) listSnapshots(ctx context.Context, s fsm.Schedule) ([]string, error) {
	if s.S3 != nil {
		bucket, err := svc.connect(ctx, s)
		if err != nil {
			return nil, err
		}
		defer bucket.Close()
		return svc.listObjects(ctx, s, bucket)
	}
	tag := svc.scheduleTag(s)
	return detach.Call(ctx, svc.calls.At(s.PathPrefix), detach.CallTimeout, func(context.Context) (names []string, _ error) {
		entries, err := os.ReadDir(s.PathPrefix)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
			return nil, nil
		}
		for _, e := range entries {
			if e.Type().IsRegular() && isOwnFile(e.Name(), s, tag) {
				names = append(names, e.Name())
			}
		}
		return names, err
	})
}

// sameFolder reports whether two schedules name one folder.
func sameFolder(a, b fsm.Schedule) bool {
	return fsm.ArchiveLocation{PathPrefix: a.PathPrefix, S3: a.S3}.SamePlace(
		fsm.ArchiveLocation{PathPrefix: b.PathPrefix, S3: b.S3})
}

// bucketFolder returns the start of the keys of a schedule in S3.
func bucketFolder(s fsm.Schedule) string {
	return strings.TrimLeft(strings.TrimRight(s.PathPrefix, "/")+"/", "/")
}

func (svc *Service) recognizesFolders() (ok bool) {
	svc.cfg.Replica.View(func(m *fsm.Machine) { ok = m.ClusterVersion() >= fsm.ScheduleFoldersVersion })
	return ok
}

func (svc *Service) leads() bool {
	r := svc.cfg.Raft.Get()
	return r != nil && r.State() == raft.Leader
}
