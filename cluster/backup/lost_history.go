package backup

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/s3"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/detach"
)

// A cluster that starts from an old disk uses the log indexes of its lost writes again. A snapshot may be the only
// copy of those writes, and its index soon looks like any other. But the snapshots of earlier leaders all lie within
// the log that the present leader has inherited. A later one that this leader has not saved is of another history.
//
// The next leader inherits a longer log, so a marker beside the snapshot records the finding. Unlike the
// replicated state, the marker also survives the next start from an old disk.

const (
	keepSuffix = ".keep"
	markerText = "The snapshot of this name may have writes that its cluster has lost.\n" +
		"Its schedule does not delete it while this file exists.\n"
)

func isMarker(name string) bool { return strings.HasSuffix(name, keepSuffix) }

// unmarked returns the snapshots in a listing that have no marker.
func unmarked(names []string) []string {
	marked := map[string]bool{}
	for _, name := range names {
		if isMarker(name) {
			marked[name], marked[strings.TrimSuffix(name, keepSuffix)] = true, true
		}
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return marked[name] })
}

// keepLostSnapshots marks the snapshots in a listing that are not of the cluster's history, if this node leads.
func (svc *Service) keepLostSnapshots(ctx context.Context, s fsm.Schedule, names []string) error {
	if !svc.leads() {
		return nil
	}
	lost := svc.ofOtherHistory(unmarked(names))
	if len(lost) == 0 {
		return nil
	}
	// The retention may have deleted a snapshot of this node since the listing, or another node may lead by now.
	present, err := svc.listSnapshots(ctx, s)
	if err != nil {
		return err
	}
	if _, err := svc.cfg.ConfirmLeadership(ctx); err != nil {
		return err
	}
	for _, name := range svc.ofOtherHistory(lost) {
		if !slices.Contains(present, name) {
			continue
		}
		if err := svc.writeMarker(ctx, s, name+keepSuffix); err != nil {
			return err
		}
		svc.cfg.Logger.Warn("a snapshot may have writes that the cluster has lost: it stays until you delete it",
			"name", s.Name, "path_prefix", s.PathPrefix, "file", name)
	}
	return nil
}

// ofOtherHistory returns the snapshots that neither this node nor an earlier leader can have saved.
func (svc *Service) ofOtherHistory(names []string) []string {
	inherited := svc.inheritedIndex()
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, own := svc.saved.Load(name)
		return own || indexInName(name) <= inherited
	})
}

// inheritedIndex returns the last log index before the present term. It is a later one once the log is compacted.
func (svc *Service) inheritedIndex() uint64 {
	end, term := svc.cfg.Raft.LastIndex(), svc.cfg.Raft.CurrentTerm()
	return uint64(sort.Search(int(end), func(before int) bool {
		var l raft.Log
		return svc.cfg.Raft.Store().GetLog(uint64(before)+1, &l) == nil && l.Term >= term
	}))
}

func (svc *Service) writeMarker(ctx context.Context, s fsm.Schedule, name string) error {
	if s.S3 != nil {
		return svc.inBucket(ctx, s, []string{name}, func(b *s3.Bucket, ctx context.Context, key string) error {
			return b.Upload(ctx, key, io.NewSectionReader(strings.NewReader(markerText), 0, int64(len(markerText))))
		})
	}
	return svc.calls.At(s.PathPrefix).Do(ctx, detach.CallTimeout, func(context.Context) error {
		if err := os.WriteFile(filepath.Join(s.PathPrefix, name), []byte(markerText), 0o600); err != nil {
			return err
		}
		return disk.SyncDir(s.PathPrefix)
	})
}
