package repair

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/internal/datadir"
	"github.com/tokengrove/grove/cluster/internal/nodeid"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/snapshotstore"
	"github.com/tokengrove/grove/cluster/task"
)

// catchUpCheckInterval is how often a node that has set files aside checks whether it has caught up.
const catchUpCheckInterval = time.Second

// DeleteSetAside deletes the files that the node has set aside, once the cluster has replaced their
// data. It waits until caughtUp reports that the node has all entries that it had acknowledged, and
// all that the leader has committed.
func (svc *Service) DeleteSetAside(ctx context.Context, caughtUp func() bool) {
	dir := svc.cfg.DataDir
	batches, err := datadir.Batches(dir)
	if err == nil && len(batches) > 0 {
		for !caughtUp() {
			task.Sleep(ctx, catchUpCheckInterval)
			if ctx.Err() != nil {
				return
			}
		}
		err = svc.deleteReplaced(batches)
	}
	if err != nil {
		svc.cfg.Logger.Warn("failed to delete the files that were set aside: the next start tries again", "error", err)
	}
}

// deleteReplaced deletes the batches of this cluster. It keeps the batches of a former cluster, and
// those of a superseded directory that may hold writes which the cluster lacks.
func (svc *Service) deleteReplaced(batches []string) (err error) {
	dir := svc.cfg.DataDir
	cluster, incarnation := svc.cfg.Identity.ClusterID(), svc.cfg.Identity.Incarnation()
	for _, batch := range batches {
		of := nodeid.Stored(filepath.Join(dir, batch))
		hasCluster := of.ClusterID != ""
		keep := hasCluster && of.ClusterID != cluster
		superseded := hasCluster && of.Incarnation != incarnation
		if !keep && superseded {
			if doubt := svc.checkLogContains(filepath.Join(dir, batch)); doubt != nil {
				svc.cfg.Logger.Warn("the superseded data may have writes that the cluster lacks", "reason", doubt)
				keep = true
			}
		}
		if keep {
			err = errors.Join(err, svc.keepBatch(batch))
			continue
		}
		svc.cfg.Logger.Info("this node has caught up, and deletes the files that it had set aside",
			"folder", filepath.Join(dir, batch))
		err = errors.Join(err, datadir.DeleteBatch(dir, batch))
	}
	return err
}

// checkLogContains returns an error unless this node has applied all writes of the data in a
// folder. As proof, the node's log must have the folder's last command. The check compares the
// bytes of that entry as well as its index and term, because two histories can use the same term.
func (svc *Service) checkLogContains(folder string) error {
	key := svc.cfg.TLS.DiskKey()
	theirs, last, err := raftlog.LastCommand(folder, key)
	if err != nil {
		return err
	}
	snapshots, err := snapshotstore.Inspect(folder, key, svc.cfg.Logger)
	if err == nil {
		err = errors.Join(snapshots.Damage...)
	}
	var ours raft.Log
	switch {
	case err != nil:
		return err
	case theirs == nil || snapshots.Latest().Index > last:
		return errors.New("its last write is in a snapshot, which cannot be compared")
	case theirs.Index > svc.cfg.Replica.Applied():
		return fmt.Errorf("the cluster's log ends before its entry %d", theirs.Index)
	case svc.cfg.Raft.Store().GetLog(theirs.Index, &ours) != nil:
		return fmt.Errorf("this node has entry %d only in a snapshot, which cannot be compared", theirs.Index)
	case ours.Term != theirs.Term || !bytes.Equal(ours.Data, theirs.Data):
		return fmt.Errorf("its entry %d differs from the cluster's", theirs.Index)
	}
	return nil
}

// batchesOfThisLog returns the batches that this incarnation has set aside, with its present encryption.
func batchesOfThisLog(dir string) ([]string, error) {
	batches, err := datadir.Batches(dir)
	own := nodeid.Stored(dir)
	return slices.DeleteFunc(batches, func(batch string) bool {
		of := nodeid.Stored(filepath.Join(dir, batch))
		sameLog := of.ClusterID == own.ClusterID && of.Incarnation == own.Incarnation
		sameEncryption := of.DiskKeyID == own.DiskKeyID && of.Encrypted == own.Encrypted
		return !sameLog || !sameEncryption
	}), err
}

// keepSetAside prevents the deletion of all files that are set aside now.
func (svc *Service) keepSetAside() error {
	batches, err := datadir.Batches(svc.cfg.DataDir)
	for _, batch := range batches {
		err = errors.Join(err, svc.keepBatch(batch))
	}
	return err
}

func (svc *Service) keepBatch(batch string) error {
	kept, err := datadir.Keep(svc.cfg.DataDir, batch)
	if err == nil {
		svc.cfg.Logger.Warn("no other node has replaced the files that were set aside, so they stay until you delete them",
			"folder", kept)
	}
	return err
}

// FinishSuperseded sets all data aside after datadir.MarkSuperseded. The log must be closed.
func FinishSuperseded(dir string, log hclog.Logger) (marked bool, err error) {
	marked, err = datadir.FinishSuperseded(dir)
	if marked && err == nil {
		log.Warn("set the data of this superseded directory aside until the node has caught up",
			"directory", dir)
	}
	return marked, err
}

// SetDataAside moves the data of a stopped node into a folder of its data directory, and returns that folder.
// The node then starts anew. The directory itself stays, because it may be a mount point.
func SetDataAside(dir string) (kept string, err error) {
	err = withStoppedNode(dir, func(path string) error {
		kept, err = datadir.KeepAll(path)
		return err
	})
	return filepath.Join(dir, filepath.Base(filepath.Dir(kept)), filepath.Base(kept)), err
}
